import assert from "node:assert/strict";
import { test } from "node:test";
import {
  labelMap,
  networkSet,
  policy,
  profileRules,
  slice,
  tier,
  workload,
  GraphHarness,
  type State,
} from "@bulrush/calc/testing";
import type { Rule } from "@bulrush/model";
import type { FlowError } from "../errors.ts";
import { explainFlow } from "./explain-flow.ts";
import type { Flow, FlowVerdict } from "./flow.ts";

const ALLOW: Rule = { action: "allow" };
const DENY: Rule = { action: "deny" };
const PASS: Rule = { action: "next-tier" };
const OPEN = profileRules("open", [ALLOW], [ALLOW]);

/** Returns a client and a server workload whose profile allows all traffic. */
function pods(extra: object = {}): State {
  return [
    OPEN,
    workload("client", {
      profile_ids: ["open"],
      labels: labelMap({ app: "client" }),
      ipv4_nets: ["10.0.0.1/32"],
      ipv6_nets: ["fd00::1/128"],
    }),
    workload("server", {
      profile_ids: ["open"],
      labels: labelMap({ app: "server" }),
      ipv4_nets: ["10.0.0.2/32"],
      ipv6_nets: ["fd00::2/128"],
      ports: [{ name: "web", protocol: "tcp", port: 80 }],
      ...extra,
    }),
  ];
}

function explain(state: State, flow: Partial<Flow> = {}): FlowVerdict {
  const rig = new GraphHarness("*");
  rig.setState(state);
  rig.inSync();
  rig.flush();
  const defaults: Flow = {
    source: { workload: "client" },
    destination: { workload: "server" },
    protocol: "tcp",
    port: 80,
  };
  return explainFlow(rig.state, { ...defaults, ...flow }, { describeIpSet: (id) => rig.graph.describeIpSet(id) });
}

const onServer = (name: string, rules: readonly Rule[], value: object = {}): ReturnType<typeof policy> =>
  policy(name, { selector: "app == 'server'", types: ["ingress"], inbound_rules: rules, ...value });

test("explainFlow() follows tiers, policies and rules in order", () => {
  const cases: readonly [string, State, FlowVerdict["verdict"], string, string, number | null][] = [
    ["the profile applies without a policy", [], "allow", "", "profile/open", 0],
    ["an allow rule matches", [onServer("p", [ALLOW])], "allow", "default", "GlobalNetworkPolicy/p", 0],
    ["the tier denies when no rule matches", [onServer("p", [])], "deny", "default", "", null],
    [
      "evaluation continues after a log rule",
      [onServer("p", [{ action: "log" }, DENY])],
      "deny",
      "default",
      "GlobalNetworkPolicy/p",
      1,
    ],
    ["the first match decides", [onServer("p", [DENY, ALLOW])], "deny", "default", "GlobalNetworkPolicy/p", 0],
    [
      "the policy with the lower order applies first",
      [onServer("a", [DENY], { order: 2 }), onServer("b", [ALLOW], { order: 1 })],
      "allow",
      "default",
      "GlobalNetworkPolicy/b",
      0,
    ],
    [
      "pass in the last tier continues with the profiles",
      [onServer("p", [PASS, DENY])],
      "allow",
      "",
      "profile/open",
      0,
    ],
    [
      "pass continues with the next tier",
      [
        onServer("a", [PASS], { tier: "t1" }),
        onServer("b", [DENY], { tier: "t1" }),
        onServer("c", [ALLOW], { tier: "t2" }),
        tier("t1", { order: 1 }),
        tier("t2", { order: 2 }),
      ],
      "allow",
      "t2",
      "GlobalNetworkPolicy/c",
      0,
    ],
    [
      "a tier with default action Pass",
      [onServer("a", [], { tier: "t1" }), tier("t1", { order: 1, defaultAction: "Pass" })],
      "allow",
      "",
      "profile/open",
      0,
    ],
    [
      "a tier without policies for the direction",
      [onServer("a", [], { types: ["egress"] })],
      "allow",
      "",
      "profile/open",
      0,
    ],
    [
      "a staged policy has no effect",
      [policy("p", { selector: "all()", inbound_rules: [DENY] }, "StagedGlobalNetworkPolicy")],
      "allow",
      "",
      "profile/open",
      0,
    ],
  ];
  for (const [title, policies, verdict, tierName, policyName, rule] of cases) {
    const { ingress } = explain([...pods(), ...policies]);
    assert.ok(ingress !== undefined, title);
    const { steps, why, ...decision } = ingress;
    assert.deepEqual(decision, { verdict, tier: tierName, policy: policyName, rule }, title);
    assert.ok(steps.length > 0 && why !== "", title);
    assert.equal(steps.at(-1)?.action, verdict, title);
  }
});

test("explainFlow() denies when a profile is missing or no profile decides", () => {
  const missing = explain(pods({ profile_ids: ["missing", "open"] }));
  assert.deepEqual([missing.ingress?.verdict, missing.ingress?.policy], ["deny", "profile/missing"]);
  const silent = explain([...pods({ profile_ids: ["silent", "open"] }), profileRules("silent", [PASS, DENY])]);
  assert.deepEqual([silent.ingress?.verdict, silent.ingress?.policy], ["allow", "profile/open"], "pass: next profile");
  const none = explain(pods({ profile_ids: [] }));
  assert.deepEqual([none.ingress?.verdict, none.ingress?.policy], ["deny", ""]);
});

test("explainFlow() evaluates egress and ingress only for known endpoints", () => {
  const denyEgress = policy("p", { selector: "app == 'client'", types: ["egress"] });
  const both = explain([...pods(), denyEgress]);
  assert.deepEqual([both.verdict, both.egress?.verdict, both.ingress?.verdict], ["deny", "deny", "allow"]);
  const outbound = explain([...pods(), denyEgress], { destination: { address: "8.8.8.8" } });
  assert.deepEqual([outbound.verdict, outbound.egress?.verdict, outbound.ingress], ["deny", "deny", undefined]);
  const inbound = explain([...pods(), denyEgress], { source: { address: "8.8.8.8" } });
  assert.deepEqual([inbound.verdict, inbound.egress, inbound.ingress?.verdict], ["allow", undefined, "allow"]);
  const known = explain([...pods(), denyEgress], { source: { address: "10.0.0.1" } });
  assert.equal(known.egress?.verdict, "deny", "an address resolves to its endpoint");
});

test("explainFlow() denies traffic to an endpoint that is inactive or has no address", () => {
  assert.equal(explain(pods({ state: "inactive" })).ingress?.verdict, "deny");
  assert.match(explain(pods({ ipv4_nets: [], ipv6_nets: [] })).ingress?.why ?? "", /no IPv4 address/);
});

test("explainFlow() defaults to IPv4 for dual-stack endpoints", () => {
  assert.equal(explain(pods()).ipVersion, 4);
  assert.equal(explain(pods(), { ipVersion: 6 }).ipVersion, 6);
  assert.equal(explain(pods(), { destination: { address: "fd00::2" } }).ipVersion, 6);
  assert.equal(explain(pods({ ipv4_nets: [] })).ipVersion, 6);
});

test("explainFlow() evaluates each match condition of a rule", () => {
  const set = [networkSet("n", ["10.0.0.0/24", "fd00::/64"], { role: "lan" })];
  const cases: readonly [string, Rule, Partial<Flow>, boolean][] = [
    ["protocol", { protocol: "tcp" }, {}, true],
    ["protocol by number", { protocol: 6 }, {}, true],
    ["other protocol", { protocol: "udp" }, {}, false],
    ["uppercase flow protocol", { protocol: "sctp" }, { protocol: "SCTP" }, true],
    ["negated protocol", { "!protocol": "tcp" }, {}, false],
    ["negated other protocol", { "!protocol": 17 }, {}, true],
    ["port", { protocol: "tcp", dst_ports: [79, 80] }, {}, true],
    ["port range", { protocol: "tcp", dst_ports: ["70:80"] }, {}, true],
    ["outside of the range", { protocol: "tcp", dst_ports: ["81:90"] }, {}, false],
    ["negated port", { protocol: "tcp", "!dst_ports": [80] }, {}, false],
    ["negated other port", { protocol: "tcp", "!dst_ports": [81] }, {}, true],
    ["source port", { protocol: "tcp", src_ports: [1234] }, { sourcePort: 1234 }, true],
    ["source port unspecified", { protocol: "tcp", src_ports: [1234] }, {}, false],
    ["negated source port, unspecified in the flow", { protocol: "tcp", "!src_ports": [1234] }, {}, true],
    ["named port", { protocol: "tcp", dst_ports: ["web"] }, {}, true],
    ["named or numeric port", { protocol: "tcp", dst_ports: ["other", 80] }, {}, true],
    ["unknown named port", { protocol: "tcp", dst_ports: ["other"] }, {}, false],
    ["negated named port", { protocol: "tcp", "!dst_ports": ["web"] }, {}, false],
    ["named port of another endpoint", { dst_selector: "app == 'client'", dst_ports: ["web"] }, {}, false],
    ["source net", { src_nets: ["11.0.0.0/8", "10.0.0.0/24"] }, {}, true],
    ["other source net", { src_nets: ["11.0.0.0/8"] }, {}, false],
    ["negated source net", { "!src_nets": ["10.0.0.0/24"] }, {}, false],
    ["negated other net", { "!dst_nets": ["11.0.0.0/8"] }, {}, true],
    ["selector", { src_selector: "app == 'client'" }, {}, true],
    ["other selector", { src_selector: "app == 'server'" }, {}, false],
    ["negated selector", { "!src_selector": "app == 'client'" }, {}, false],
    ["selector and negated selector", { src_selector: "has(app)", "!src_selector": "app == 'client'" }, {}, false],
    ["network set", { src_selector: "role == 'lan'" }, {}, true],
    ["destination selector", { dst_selector: "app == 'server'" }, {}, true],
    ["IP version", { ip_version: 4 }, {}, true],
    ["other IP version", { ip_version: 6 }, {}, false],
    ["nets of the other family only", { src_nets: ["fd00::/64"] }, {}, false],
    ["nets of both families", { src_nets: ["fd00::/64", "10.0.0.0/24"] }, { ipVersion: 6 }, true],
    ["excluded nets of the other family only", { "!src_nets": ["fd00::/64"] }, {}, false],
    ["whole family excluded", { "!src_nets": ["0.0.0.0/0"] }, {}, false],
    ["icmp", { protocol: "icmp", icmp_type: 8 }, { protocol: "icmp", icmp: { type: 8 } }, true],
    ["icmp code", { protocol: "icmp", icmp_type: 8, icmp_code: 1 }, { protocol: "icmp", icmp: { type: 8 } }, false],
    ["negated ICMP type", { protocol: "icmp", "!icmp_type": 8 }, { protocol: "icmp", icmp: { type: 8 } }, false],
    ["ICMP type with a TCP flow", { icmp_type: 8 }, { protocol: "tcp", icmp: { type: 8 } }, false],
    ["negated ICMP type with a TCP flow", { "!icmp_type": 8 }, { protocol: "tcp" }, true],
    ["ICMPv6 type over IPv4", { protocol: 58, icmp_type: 128 }, { protocol: 58, icmp: { type: 128 } }, false],
    ["negated ICMPv6 type over IPv4", { protocol: 58, "!icmp_type": 128 }, { protocol: 58, icmp: { type: 128 } }, true],
    [
      "ICMPv6 type over IPv6",
      { protocol: 58, icmp_type: 128 },
      { protocol: 58, icmp: { type: 128 }, ipVersion: 6 },
      true,
    ],
    ["negated port with an ICMP flow", { "!dst_ports": [80] }, { protocol: "icmp" }, false],
    ["icmp is IPv4", { protocol: "icmp" }, { protocol: "icmp", ipVersion: 6 }, false],
    ["icmp over IPv6 is icmpv6", { protocol: "icmpv6" }, { protocol: "icmp", ipVersion: 6 }, true],
    ["service", { dst_service: "svc", dst_service_ns: "default" }, {}, true],
    ["service, other port", { dst_service: "svc", dst_service_ns: "default" }, { port: 81 }, false],
    ["source service", { src_service: "clients", src_service_ns: "default" }, {}, true],
    ["unknown service", { src_service: "no", src_service_ns: "default" }, {}, false],
  ];
  for (const [title, conditions, flow, matches] of cases) {
    const slices = [slice("s", "svc", ["10.0.0.2"]), slice("c", "clients", ["10.0.0.1"])];
    const { ingress } = explain(
      [...pods(), ...set, ...slices, onServer("p", [{ ...conditions, action: "allow" }])],
      flow,
    );
    assert.equal(ingress?.verdict, matches ? "allow" : "deny", `${title}: ${ingress?.steps[0]?.why}`);
    if (!matches) assert.notEqual(ingress?.steps[0]?.why, "", title);
  }
});

test("explainFlow() describes an IP set by its selector", () => {
  const { ingress } = explain([...pods(), onServer("p", [{ src_selector: "app == 'nobody'" }])]);
  assert.equal(ingress?.steps[0]?.why, 'source 10.0.0.1 is not in the set of app == "nobody"');
});

test("explainFlow() rejects a malformed flow or an unknown endpoint", () => {
  const codeOf = (flow: Partial<Flow>): string => {
    try {
      explain(pods(), flow);
    } catch (error) {
      return (error as FlowError).code;
    }
    return "none";
  };
  assert.equal(codeOf({ source: { workload: "nobody" } }), "FLOW_ENDPOINT_UNKNOWN");
  assert.equal(codeOf({ source: { address: "10.0.0" } }), "FLOW_INVALID");
  assert.equal(codeOf({ protocol: "ttcp" }), "FLOW_INVALID");
  assert.equal(codeOf({ protocol: 256 }), "FLOW_INVALID");
  assert.equal(codeOf({ port: 65536 }), "FLOW_INVALID");
  assert.equal(codeOf({ source: { address: "10.0.0.1" }, ipVersion: 6 }), "FLOW_INVALID");
});

test("a graph of all hosts distinguishes same-named endpoints on different hosts", () => {
  const rig = new GraphHarness("*");
  rig.setState([
    workload("w", { ipv4_nets: ["10.0.0.1/32"] }, "host-a"),
    workload("w", { ipv4_nets: ["10.0.0.2/32"] }, "host-b"),
  ]);
  rig.inSync();
  rig.flush();
  assert.deepEqual([...rig.state.workloadEndpoints.keys()], ["host-a/orch/w/ep", "host-b/orch/w/ep"]);
});

test("explainFlow() lists up to five policies when a tier denies by default", () => {
  const names = ["a", "b", "c", "d", "e", "f", "g"];
  const { ingress } = explain([...pods(), ...names.map((name) => onServer(name, []))]);
  const listed = names
    .slice(0, 5)
    .map((name) => `GlobalNetworkPolicy/${name}`)
    .join(", ");
  assert.equal(
    ingress?.why,
    `no rule in tier default matched, and the tier has policies that apply to the endpoint (${listed} and 2 more): the tier denies by default`,
  );
});

test("explainFlow() allows a workload to reach itself regardless of policy", () => {
  const hairpin = explain([...pods(), onServer("p", [])], { source: { workload: "server" } });
  assert.equal(hairpin.verdict, "allow");
  for (const side of [hairpin.egress, hairpin.ingress])
    assert.deepEqual(
      [side?.verdict, side?.policy, side?.why],
      ["allow", "", "traffic from a workload to itself, including through a service, is always allowed"],
    );
  assert.equal(explain([...pods(), onServer("p", [])]).verdict, "deny");
});

test("explainFlow() reaches a domain name over IPv6 only if the source has no IPv4 address", () => {
  const flow = { source: { workload: "server" }, destination: { domain: "example.com" } };
  const { verdict, ipVersion } = explain(pods({ ipv4_nets: [] }), flow);
  assert.deepEqual({ verdict, ipVersion }, { verdict: "allow", ipVersion: 6 });
  assert.equal(explain(pods(), flow).ipVersion, 4);
});
