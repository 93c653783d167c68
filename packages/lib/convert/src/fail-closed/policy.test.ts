import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyDefaults,
  CALICO_V3,
  LAST_TIER,
  type Policy,
  type Resource,
  UNKNOWN_ORDER,
  UNKNOWN_TIER,
  type Update,
} from "@bulrush/model";
import { createWireValidator } from "../boundary/wire.ts";
import { convertResources } from "../store/convert-resources.ts";
import { withoutRules } from "./recovery.ts";

const SPEC = { tier: "security", order: 100, selector: "role == 'edge'", ingress: [{ action: "Allow" }] };
const TCP = { action: "Allow", protocol: "TCP" };
const DENY = { action: "deny" };

function convert(spec: object, overrides: Partial<Resource> = {}): Update {
  const resource = { apiVersion: CALICO_V3, kind: "GlobalNetworkPolicy", metadata: { name: "p" }, spec, ...overrides };
  const update = convertResources([applyDefaults(resource)]).updates.find(({ key }) => key.type === "Policy");
  assert.ok(update);
  return update;
}

const policyOf = (spec: object, overrides?: Partial<Resource>): Policy => convert(spec, overrides).value as Policy;

const FAULTS: readonly (readonly [v3: object, v1: object])[] = [
  [{ tier: "no such name" }, { tier: "no such name" }],
  [{ order: "ten" }, { order: "ten" }],
  [{ selector: "(" }, { selector: "(" }],
  [{ types: ["Inbound"] }, { types: ["inbound"] }],
  [{ applyOnForward: "yes" }, { apply_on_forward: "yes" }],
  [
    { doNotTrack: true, preDNAT: true },
    { untracked: true, pre_dnat: true },
  ],
  [{ ingress: "none" }, { inbound_rules: "none" }],
];

for (const [v3, v1] of FAULTS) {
  test(`both trust boundaries produce the same fallback for ${JSON.stringify(v3)}`, () => {
    const valid = convert(SPEC);
    const [received] = createWireValidator(() => {})([{ ...valid, value: { ...(valid.value as Policy), ...v1 } }]);
    assert.deepEqual(received?.value, policyOf({ ...SPEC, ...v3 }));
  });
}

for (const fault of [{ applyOnForward: "yes" }, { types: 1 }, { namespaceSelector: "(" }, { ingres: [] }]) {
  test(`keeps the valid selector, tier and order despite ${JSON.stringify(fault)}`, () => {
    const { selector, tier, order, inbound_rules } = policyOf({
      ...SPEC,
      ingress: [{ action: "Allow" }, { action: "Deny" }],
      ...fault,
    });
    assert.deepEqual([selector, tier, order], [SPEC.selector, SPEC.tier, SPEC.order]);
    assert.ok(inbound_rules.every(({ action }) => action === "deny"));
  });
}

test("enforces the direction of a malformed rule list when the types were defaulted", () => {
  const { types, outbound_rules } = policyOf({ ...SPEC, egress: { action: "Deny" } });
  assert.deepEqual([types, outbound_rules], [["ingress", "egress"], [DENY]]);
});

test("does not narrow a deny rule to its own namespace when namespaceSelector is misspelled", () => {
  const ingress = [{ action: "Deny", source: { namespaceSelecter: "all()", selector: "has(bad)" } }];
  const policy = policyOf({ ingress }, { kind: "NetworkPolicy", metadata: { name: "p", namespace: "shop" } });
  assert.deepEqual(policy.inbound_rules, [DENY]);
});

test("does not widen a valid rule that shares a YAML anchor with an invalid one", () => {
  const destination = { ports: [80] };
  const ingress = [
    { action: "Allow", protocol: "TCP", destination },
    { action: "Deny", destination },
  ];
  assert.deepEqual(policyOf({ ingress }).inbound_rules, [{ action: "allow", protocol: "tcp", dst_ports: [80] }, DENY]);
});

test("fails closed when there are too many errors for validation to locate them", () => {
  const junk = Array.from({ length: 50_001 }, () => 1);
  const policy = policyOf({ ...SPEC, ingress: [{ action: "Deny", source: { nets: junk } }], types: junk });
  assert.deepEqual([policy.selector, policy.inbound_rules], [SPEC.selector, [DENY]]);
});

test("keeps the selector when a namespace label is too long to be prefixed", () => {
  const ingress = [{ action: "Allow", source: { namespaceSelector: `has(${"a".repeat(512)})` } }];
  const [received] = createWireValidator(() => {})([convert({ ...SPEC, ingress })]);
  assert.equal((received?.value as Policy | undefined)?.selector, SPEC.selector);
});

for (const typo of [{ priority: 1 }, { tierName: "security", order: 500 }]) {
  test(`evaluates a policy with ${JSON.stringify(typo)} before the other policies of its tier`, () => {
    assert.equal(policyOf({ ...typo, ingress: [{ action: "Deny" }] }).order, -Number.MAX_VALUE);
  });
}

test("does not narrow a deny rule to its own namespace when namespaceSelector is misindented", () => {
  const ingress = [{ action: "Deny", namespaceSelector: "all()", source: { selector: "has(bad)" } }];
  const policy = policyOf({ ingress }, { kind: "NetworkPolicy", metadata: { name: "p", namespace: "shop" } });
  assert.deepEqual(policy.inbound_rules, [DENY]);
});

test("allows nothing when the selector is indented under metadata", () => {
  const metadata = { name: "p", selector: "has(web)" };
  const { selector, inbound_rules } = policyOf({ ingress: [TCP] }, { metadata });
  assert.deepEqual([selector, inbound_rules], ["has(web)", []]);
});

test("keeps the selector of a policy whose rule raises an exception", () => {
  const rule = {
    get action(): never {
      throw new Error("Unexpected");
    },
  };
  const policy = policyOf({ ...SPEC, ingress: [rule] });
  assert.deepEqual([policy.selector, policy.inbound_rules], [SPEC.selector, [DENY]]);
});

test("denies both directions, before every tier, when the spec is not an object", () => {
  const { tier, order, inbound_rules, outbound_rules } = policyOf([SPEC, SPEC]);
  assert.deepEqual([tier, order, inbound_rules, outbound_rules], [UNKNOWN_TIER, UNKNOWN_ORDER, [DENY], [DENY]]);
});

const ALLOW_TCP = { ...SPEC, ingress: [TCP] };
const { selector: SELECTOR, ...UNSELECTED } = ALLOW_TCP;

/** Test cases as [invalid spec, tier of its fallback, selector of its fallback]. */
for (const [spec, tier, selector] of [
  [{ ...ALLOW_TCP, description: "text" }, "security", SELECTOR],
  [{ ...ALLOW_TCP, order: "ten" }, "security", SELECTOR],
  [{ ...UNSELECTED, selecter: SELECTOR }, "security", SELECTOR],
  [[ALLOW_TCP], "security", SELECTOR],
  [{ ...UNSELECTED, podSelector: SELECTOR }, LAST_TIER, ""],
  [{ ...UNSELECTED, selector: "role = 'edge'" }, LAST_TIER, ""],
  [{ ...ALLOW_TCP, tier: 5 }, LAST_TIER, SELECTOR],
  [{ ...SPEC, description: "text" }, "security", "!all()"],
  // The misindented condition belongs to the rule, so the policy would have isolated its endpoints.
  [{ ...SPEC, protocol: "TCP" }, "security", SELECTOR],
] as const) {
  test(`the fallback of the allow-only policy ${JSON.stringify(spec)} has no rules and is in the tier ${tier}`, () => {
    const policy = policyOf(spec);
    assert.partialDeepStrictEqual(policy, { tier, selector, types: ["ingress"] });
    assert.deepEqual([policy.inbound_rules, policy.outbound_rules, policy.types?.length], [[], [], 1]);
    assert.notEqual(policy.order, UNKNOWN_ORDER);
  });
}

test("a policy that is too large denies only in the directions that had a deny or pass rule", () => {
  const spec = { ...ALLOW_TCP, egress: [TCP, { action: "Pass" }] };
  const policy = { apiVersion: CALICO_V3, kind: "GlobalNetworkPolicy", metadata: { name: "p" }, spec };
  assert.deepEqual(withoutRules("GlobalNetworkPolicy", policy)?.spec, {
    ...spec,
    types: ["Ingress", "Egress"],
    ingress: [],
    egress: [{ action: "Deny" }],
  });
});

test("a condition without a value makes an allow rule match nothing, and a deny or pass rule deny", () => {
  const fields = ["domains", "nets", "selector", "namespaceSelector", "services", "serviceAccounts", "ports"];
  const sides = [...fields.map((field) => ({ [field]: null })), { serviceAccounts: { names: null } }];
  for (const destination of sides) {
    const rulesFor = (action: string) =>
      policyOf({ egress: [{ action, protocol: "TCP", destination }, { action: "Log" }] }).outbound_rules;
    assert.deepEqual(rulesFor("Allow"), [{ action: "log" }], JSON.stringify(destination));
    for (const action of ["Deny", "Pass"])
      assert.partialDeepStrictEqual(rulesFor(action), [{ action: "deny", protocol: "tcp" }, { action: "log" }]);
  }
});

test("a field without a value is absent if another limits the same peer", () => {
  const destination = { nets: ["192.0.2.0/24"], selector: null, domains: null, notNets: null, notPorts: null };
  assert.deepEqual(policyOf({ egress: [{ action: "Allow", destination }] }).outbound_rules, [
    { action: "allow", dst_nets: ["192.0.2.0/24"] },
  ]);
});
