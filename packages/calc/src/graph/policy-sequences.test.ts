import assert from "node:assert/strict";
import type { Rule } from "@bulrush/model";
import {
  EP1,
  EP1_NETS,
  EP2,
  EP2_NETS,
  HEP1,
  hostEndpoint,
  labelMap,
  networkSet,
  policy,
  POLICY_1,
  profileLabels,
  profileRules,
  SET_A,
  SET_B,
  setId,
  tier,
  workload,
} from "../testing/fixtures.ts";
import { sequence } from "../testing/sequence.ts";

const BOTH_NETS = [...new Set([...EP1_NETS, ...EP2_NETS])];
const GNP = (name: string): string => `GlobalNetworkPolicy/${name}`;
const EP1_ID = "orch/web/ep1";
const EP2_ID = "orch/db/ep2";
const POL1_TIERS = ["default: pol-1 | pol-1 ()"];
const EP1_PROFILES = ["profile-1", "profile-2", "profile-absent"];
const EP2_PROFILES = ["profile-2", "profile-3"];
const EMPTY_STATE = { ipSets: {}, policies: [], profiles: [], workloadTiers: {}, hostTiers: {} };

const withLocalPolicy = {
  name: "policy and endpoint 1",
  kvs: [POLICY_1, EP1, profileRules("profile-1"), profileRules("profile-2")],
  expect: {
    ipSets: { [SET_A]: EP1_NETS, [SET_B]: EP1_NETS },
    policies: [GNP("pol-1")],
    profiles: EP1_PROFILES,
    workloadTiers: { [EP1_ID]: POL1_TIERS },
    also: (actual: { readonly profiles: Readonly<Record<string, { readonly inbound_rules: readonly unknown[] }>> }) => {
      const actions = (rules: readonly unknown[] | undefined): unknown =>
        rules?.map((rule) => (rule as { readonly action: string }).action);
      assert.deepEqual(actions(actual.profiles["profile-1"]?.inbound_rules), []);
      assert.deepEqual(
        actions(actual.profiles["profile-absent"]?.inbound_rules),
        ["deny"],
        "an unknown profile denies",
      );
    },
  },
};
const withEndpoint2 = {
  name: "policy and endpoint 2",
  kvs: [POLICY_1, EP2],
  expect: {
    ipSets: { [SET_A]: EP2_NETS, [SET_B]: [] },
    policies: [GNP("pol-1")],
    profiles: EP2_PROFILES,
    workloadTiers: { [EP2_ID]: POL1_TIERS },
  },
};
const withBoth = {
  name: "policy and both endpoints",
  kvs: [POLICY_1, EP1, EP2],
  expect: {
    ipSets: { [SET_A]: BOTH_NETS, [SET_B]: EP1_NETS },
    policies: [GNP("pol-1")],
    profiles: [...new Set([...EP1_PROFILES, ...EP2_PROFILES])],
    workloadTiers: { [EP1_ID]: POL1_TIERS, [EP2_ID]: POL1_TIERS },
  },
};
const MOVED_NETS = ["10.0.1.1/32", "10.0.1.2/32", "fd10:2::1/128", "fd10:2::2/128"];
const moved1 = workload("web/ep1", {
  ...(EP1.value as object),
  ipv4_nets: MOVED_NETS.slice(0, 2),
  ipv6_nets: MOVED_NETS.slice(2),
});

sequence("a policy is active only while it selects a local endpoint", [
  { name: "policy alone", kvs: [POLICY_1], expect: EMPTY_STATE },
  withLocalPolicy,
  withEndpoint2,
  withBoth,
]);

sequence("IP sets keep shared addresses when one endpoint changes its addresses", [
  withBoth,
  {
    name: "endpoint 1 moved",
    kvs: [POLICY_1, moved1, EP2],
    expect: { ipSets: { [SET_A]: [...EP2_NETS, ...MOVED_NETS], [SET_B]: MOVED_NETS } },
  },
]);

const pol1In = (tierName: string): ReturnType<typeof policy> =>
  policy("pol-1", { ...(POLICY_1.value as object), tier: tierName });

sequence("a policy that moves between tiers is listed only in its current tier", [
  {
    name: "tier-1",
    kvs: [tier("tier-1", { order: 20 }), pol1In("tier-1"), EP1],
    expect: { workloadTiers: { [EP1_ID]: ["tier-1: pol-1 | pol-1 (Deny)"] } },
  },
  {
    name: "tier-2",
    kvs: [tier("tier-1", { order: 20 }), tier("tier-2", { order: 30, defaultAction: "Pass" }), pol1In("tier-2"), EP1],
    expect: { workloadTiers: { [EP1_ID]: ["tier-2: pol-1 | pol-1 (Pass)"] } },
  },
  {
    name: "tier-2 without its resource",
    kvs: [pol1In("tier-2"), EP1],
    expect: { workloadTiers: { [EP1_ID]: ["tier-2: pol-1 | pol-1 ()"] } },
  },
]);

const ordered = (orders: readonly (number | undefined)[]): ReturnType<typeof policy>[] =>
  orders.map((order, i) =>
    policy(`pol-${i + 1}`, { tier: "tier-1", selector: "a == 'a'", ...(order === undefined ? {} : { order }) }),
  );
const tier1 = tier("tier-1", { order: 1 });

for (const [variant, tiers, defaultAction] of [
  ["with", [tier1], "Deny"],
  ["without", [], ""],
] as const)
  sequence(
    `policies are listed by order, then by name, ${variant} a tier resource`,
    (
      [
        [[10, 20, 30], "pol-1,pol-2,pol-3"],
        [[30, 20, 10], "pol-3,pol-2,pol-1"],
        [[10, 10, 10], "pol-1,pol-2,pol-3"],
        [[undefined, 10, 1], "pol-3,pol-2,pol-1"],
      ] as const
    ).map(([orders, names]) => ({
      name: orders.join(),
      kvs: [...tiers, ...ordered(orders), EP1],
      expect: { workloadTiers: { [EP1_ID]: [`tier-1: ${names} | ${names} (${defaultAction})`] } },
    })),
  );

sequence("tiers sort by order and then name, with unordered and then missing tiers last", [
  {
    name: "six tiers",
    kvs: [
      ...["t-none", "t-b", "t-a", "t-20", "t-10", "t-gone"].map((name) =>
        policy(`p-${name}`, { tier: name, selector: "all()" }),
      ),
      tier("t-b"),
      tier("t-a"),
      tier("t-20", { order: 20 }),
      tier("t-10", { order: 10 }),
      EP1,
    ],
    expect: {
      workloadTiers: {
        [EP1_ID]: ["t-10", "t-20", "t-a", "t-b", "t-gone", "t-none"].map(
          (name) => `${name}: p-${name} | p-${name} (${name === "t-gone" || name === "t-none" ? "" : "Deny"})`,
        ),
      },
    },
  },
  {
    name: "a deleted tier loses its default action",
    kvs: [
      policy("p1", { tier: "t-10" }),
      policy("p2", { tier: "t-20" }),
      tier("t-20", { order: 20, defaultAction: "Pass" }),
      EP1,
    ],
    expect: { workloadTiers: { [EP1_ID]: ["t-20: p2 | p2 (Pass)", "t-10: p1 | p1 ()"] } },
  },
]);

sequence("a policy applies in the directions of its types, or in both if it has no types", [
  {
    name: "ingress",
    kvs: [policy("pol-1", { ...(POLICY_1.value as object), types: ["ingress"] }), EP1],
    expect: { workloadTiers: { [EP1_ID]: ["default: pol-1 |  ()"] } },
  },
  {
    name: "capitalized Egress",
    kvs: [policy("pol-1", { ...(POLICY_1.value as object), types: ["Egress"] }), EP1],
    expect: { workloadTiers: { [EP1_ID]: ["default:  | pol-1 ()"] } },
  },
  {
    name: "none",
    kvs: [policy("pol-1", { ...(POLICY_1.value as object), types: [] }), EP1],
    expect: { workloadTiers: { [EP1_ID]: POL1_TIERS } },
  },
]);

const hostPolicy = (name: string, value: object): ReturnType<typeof policy> =>
  policy(name, { selector: "a == 'a'", order: 20, ...value });
const noTiers = { normal: [], forward: [], untracked: [], preDnat: [] };

sequence("a host endpoint separates normal, untracked, pre-DNAT and forward policies", [
  {
    name: "normal",
    kvs: [POLICY_1, HEP1],
    expect: {
      ipSets: { [SET_A]: EP1_NETS, [SET_B]: EP1_NETS },
      profiles: EP1_PROFILES,
      hostTiers: { ep1: { ...noTiers, normal: POL1_TIERS } },
      workloadTiers: {},
    },
  },
  {
    name: "doNotTrack",
    kvs: [hostPolicy("pol-1", { untracked: true, apply_on_forward: true }), HEP1],
    expect: { hostTiers: { ep1: { ...noTiers, untracked: ["default: pol-1 | pol-1 (Pass)"] } } },
  },
  {
    name: "doNotTrack policy and normal policy",
    kvs: [hostPolicy("pol-1", { untracked: true, apply_on_forward: true }), hostPolicy("pol-2", {}), HEP1],
    expect: {
      hostTiers: {
        ep1: { ...noTiers, normal: ["default: pol-2 | pol-2 ()"], untracked: ["default: pol-1 | pol-1 (Pass)"] },
      },
    },
  },
  {
    name: "preDNAT: ingress only",
    kvs: [hostPolicy("pol-1", { pre_dnat: true, apply_on_forward: true }), tier("default", { order: 1 }), HEP1],
    expect: { hostTiers: { ep1: { ...noTiers, preDnat: ["default: pol-1 |  (Pass)"] } } },
  },
  {
    name: "applyOnForward: normal and forward",
    kvs: [hostPolicy("pol-1", { apply_on_forward: true }), hostPolicy("pol-2", {}), tier("default"), HEP1],
    expect: {
      hostTiers: {
        ep1: {
          ...noTiers,
          normal: ["default: pol-1,pol-2 | pol-1,pol-2 (Deny)"],
          forward: ["default: pol-1 | pol-1 (Deny)"],
        },
      },
    },
  },
  {
    name: "a workload lists only normal policies",
    kvs: [
      hostPolicy("pol-1", { untracked: true, apply_on_forward: true }),
      hostPolicy("pol-2", { pre_dnat: true, apply_on_forward: true }),
      hostPolicy("pol-3", { apply_on_forward: true }),
      EP1,
    ],
    expect: { workloadTiers: { [EP1_ID]: ["default: pol-3 | pol-3 ()"] }, hostTiers: {} },
  },
]);

sequence("has() matches a host endpoint label with an empty value", [
  {
    name: "label present, empty",
    kvs: [policy("pol-1", { selector: "has(x)" }), hostEndpoint("h", { labels: labelMap({ x: "" }) })],
    expect: { hostTiers: { h: { ...noTiers, normal: POL1_TIERS } } },
  },
]);

const NETS_1 = [
  "198.51.100.0/24",
  "198.51.100.0/24",
  "203.0.113.0/24",
  "10.0.0.1/32",
  "fd20:30::/32",
  "fd20:30:0::0/32",
];

sequence("network sets contribute masked, deduplicated CIDRs until the last source is removed", [
  {
    name: "one set",
    kvs: [POLICY_1, HEP1, networkSet("n1", NETS_1, { a: "b" })],
    expect: {
      ipSets: { [SET_A]: [...EP1_NETS, "198.51.100.0/24", "203.0.113.0/24", "fd20:30::/32"], [SET_B]: EP1_NETS },
    },
  },
  {
    name: "with label b",
    kvs: [POLICY_1, HEP1, networkSet("n1", NETS_1, { a: "b", b: "b" })],
    expect: {
      ipSets: {
        [SET_A]: [...EP1_NETS, "198.51.100.0/24", "203.0.113.0/24", "fd20:30::/32"],
        [SET_B]: [...EP1_NETS, "198.51.100.0/24", "203.0.113.0/24", "fd20:30::/32"],
      },
    },
  },
  {
    name: "two sets share a network",
    kvs: [
      POLICY_1,
      HEP1,
      networkSet("n1", NETS_1, { b: "b" }),
      networkSet("n2", ["198.51.100.0/24", "192.0.2.0/24"], {}),
    ],
    expect: {
      ipSets: {
        [SET_A]: [...EP1_NETS, "198.51.100.0/24", "203.0.113.0/24", "fd20:30::/32", "192.0.2.0/24"],
        [SET_B]: [...EP1_NETS, "198.51.100.0/24", "203.0.113.0/24", "fd20:30::/32"],
      },
    },
  },
  {
    name: "only the second set remains",
    kvs: [POLICY_1, HEP1, networkSet("n2", ["198.51.100.0/24", "192.0.2.0/24"], {})],
    expect: { ipSets: { [SET_A]: [...EP1_NETS, "198.51.100.0/24", "192.0.2.0/24"], [SET_B]: EP1_NETS } },
  },
  {
    name: "host bits, a duplicate CIDR and /0",
    kvs: [
      POLICY_1,
      HEP1,
      networkSet("n3", ["192.168.4.10/16", "192.168.20.1/16"], {}),
      networkSet("n4", ["0.0.0.0/0", "::/0"], { b: "b" }),
    ],
    expect: {
      ipSets: {
        [SET_A]: ["0.0.0.0/1", "128.0.0.0/1", "::/1", "8000::/1"],
        [SET_B]: ["0.0.0.0/1", "128.0.0.0/1", "::/1", "8000::/1"],
      },
    },
  },
]);

const withNets = (...nets: readonly string[]): readonly ReturnType<typeof policy>[] => [
  POLICY_1,
  EP1,
  networkSet("n1", nets, {}),
];

sequence("a broader IP set member suppresses the members that it covers until it is removed", [
  {
    name: "/16",
    kvs: withNets("10.65.0.0/16"),
    expect: { ipSets: { [SET_A]: [...EP1_NETS, "10.65.0.0/16"], [SET_B]: EP1_NETS } },
  },
  {
    name: "/16, /24 and /32",
    kvs: withNets("10.65.0.0/16", "10.65.1.0/24", "10.65.1.5/32"),
    expect: { ipSets: { [SET_A]: [...EP1_NETS, "10.65.0.0/16"], [SET_B]: EP1_NETS } },
  },
  {
    name: "/16 and /32",
    kvs: withNets("10.65.0.0/16", "10.65.1.5/32"),
    expect: { ipSets: { [SET_A]: [...EP1_NETS, "10.65.0.0/16"], [SET_B]: EP1_NETS } },
  },
  {
    name: "/24 and /32",
    kvs: withNets("10.65.1.0/24", "10.65.1.5/32"),
    expect: { ipSets: { [SET_A]: [...EP1_NETS, "10.65.1.0/24"], [SET_B]: EP1_NETS } },
  },
]);

const negatedRules = (selector: string): Rule[] => [{ "!src_selector": selector }];

sequence("an active profile creates IP sets for its positive and negated selectors", [
  {
    name: "a profile with a selector",
    kvs: [EP1, profileRules("profile-1", [{ src_selector: "all()" }], [{ src_selector: "b == 'b'" }])],
    expect: { ipSets: { [SET_A]: EP1_NETS, [SET_B]: EP1_NETS }, policies: [] },
  },
  {
    name: "negated",
    kvs: [EP1, profileRules("profile-1", negatedRules("all()"), negatedRules("b == 'b'"))],
    expect: { ipSets: { [SET_A]: EP1_NETS, [setId.selector("b == 'b'")]: EP1_NETS } },
  },
  {
    name: "endpoint without profiles",
    kvs: [
      workload("web/ep1", { ...(EP1.value as object), profile_ids: [] }),
      profileRules("profile-1", negatedRules("all()")),
    ],
    expect: { ipSets: {}, profiles: [] },
  },
]);

const tagPolicy = policy("pol-1", { selector: "all()", inbound_rules: [{ src_selector: "team == 'search'" }] });
const TAG_SET = setId.selector("team == 'search'");

sequence("IP set selectors match labels inherited from profiles", [
  {
    name: "an empty inherited value does not match",
    kvs: [tagPolicy, EP1, profileLabels("profile-1", { team: "" })],
    expect: { ipSets: { [TAG_SET]: [] } },
  },
  {
    name: "inherited by both",
    kvs: [tagPolicy, EP1, EP2, profileLabels("profile-2", { team: "search" })],
    expect: { ipSets: { [TAG_SET]: BOTH_NETS } },
  },
  {
    name: "the first profile with the label takes precedence",
    kvs: [
      tagPolicy,
      EP1,
      EP2,
      profileLabels("profile-1", { team: "other" }),
      profileLabels("profile-2", { team: "search" }),
    ],
    expect: { ipSets: { [TAG_SET]: EP2_NETS } },
  },
]);

sequence("policies select endpoints by inherited labels", [
  {
    name: "by a profile of endpoint 1",
    kvs: [policy("pol-1", { selector: "team == 'x'" }), EP1, EP2, profileLabels("profile-1", { team: "x" })],
    expect: { workloadTiers: { [EP1_ID]: POL1_TIERS, [EP2_ID]: [] } },
  },
  {
    name: "by a profile of both",
    kvs: [policy("pol-1", { selector: "team == 'x'" }), EP1, EP2, profileLabels("profile-2", { team: "x" })],
    expect: { workloadTiers: { [EP1_ID]: POL1_TIERS, [EP2_ID]: POL1_TIERS } },
  },
  {
    name: "profile removed",
    kvs: [policy("pol-1", { selector: "team == 'x'" }), EP1, EP2],
    expect: { workloadTiers: { [EP1_ID]: [], [EP2_ID]: [] }, policies: [] },
  },
]);

const hinted = policy("pol-1", { ...(POLICY_1.value as object), performance_hints: ["AssumeNeededOnEveryNode"] });

sequence("AssumeNeededOnEveryNode activates a policy that selects no local endpoint", [
  { name: "hint", kvs: [hinted], expect: { policies: [GNP("pol-1")], ipSets: { [SET_A]: [], [SET_B]: [] } } },
  { name: "no hint", kvs: [POLICY_1], expect: { policies: [], ipSets: {} } },
  {
    name: "hint and endpoint",
    kvs: [hinted, EP1],
    expect: { policies: [GNP("pol-1")], workloadTiers: { [EP1_ID]: POL1_TIERS } },
  },
]);

const staged = (name: string, value: object = {}): ReturnType<typeof policy> =>
  policy(name, { selector: "a == 'a'", ...value }, "StagedGlobalNetworkPolicy");

sequence("staged policies are listed under their own kind unless their staged action is Delete", [
  {
    name: "staged and enforced policies with the same name",
    kvs: [POLICY_1, staged("pol-1"), EP1],
    expect: {
      policies: [GNP("pol-1"), "StagedGlobalNetworkPolicy/pol-1"],
      workloadTiers: {
        [EP1_ID]: ["default: pol-1,StagedGlobalNetworkPolicy/pol-1 | pol-1,StagedGlobalNetworkPolicy/pol-1 ()"],
      },
    },
  },
  {
    name: "removal",
    kvs: [POLICY_1, staged("pol-1", { staged_action: "Delete" }), EP1],
    expect: { policies: [GNP("pol-1")], workloadTiers: { [EP1_ID]: POL1_TIERS } },
  },
  {
    name: "an enforced policy ignores the staged action",
    kvs: [policy("pol-1", { ...(POLICY_1.value as object), staged_action: "Delete" }), EP1],
    expect: { policies: [GNP("pol-1")], workloadTiers: { [EP1_ID]: POL1_TIERS } },
  },
]);

sequence("policies with the same name but different kinds or namespaces are distinct", [
  {
    name: "three policies",
    kvs: [
      policy("p", {}, "NetworkPolicy", "n1"),
      policy("p", {}, "NetworkPolicy", "n2"),
      policy("p", {}, "KubernetesNetworkPolicy", "n1"),
      EP1,
    ],
    expect: {
      workloadTiers: {
        // Policies with equal order are sorted by name, namespace and kind.
        [EP1_ID]: [
          "default: KubernetesNetworkPolicy/n1/p,NetworkPolicy/n1/p,NetworkPolicy/n2/p | KubernetesNetworkPolicy/n1/p,NetworkPolicy/n1/p,NetworkPolicy/n2/p ()",
        ],
      },
    },
  },
]);
