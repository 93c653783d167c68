import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type DatastoreKind, isBlocking, type Policy, type PolicyKind, type Rule } from "@bulrush/model";
import { fieldsOf, applyState, createTracker } from "../testing/harness.ts";

interface Outcome {
  readonly policy: Policy | undefined;
  readonly fields: readonly string[];
  readonly isFallback: boolean;
}

function run(kind: PolicyKind & DatastoreKind, spec: unknown): Outcome {
  const isGlobal = kind.includes("Global") || kind.includes("Cluster");
  const namespace = isGlobal ? "" : "ns";
  const change = applyState(createTracker(kind), kind, "p", { namespace, spec });
  const [update] = change.updates;
  if (update) assert.deepEqual(update.key, { type: "Policy", kind, namespace, name: "p" });
  const fields = fieldsOf(change.issues.filter(isBlocking));
  return { policy: update?.value as Policy | undefined, fields, isFallback: change.effect === "failing closed" };
}

const NS = "projectcalico.org/namespace == 'ns'";

// Regression test for projectcalico/calico#1338 and projectcalico/calico#2797
test("accepts actions and policy types case-insensitively", () => {
  const result = run("GlobalNetworkPolicy", {
    types: ["ingress", "EGRESS"],
    ingress: [{ action: "allow", protocol: "tcp" }, { action: "LOG" }, { action: "deny" }],
    egress: [{ action: "pass" }, { action: "Deny" }],
  });
  assert.deepEqual([result.fields, result.isFallback], [[], false]);
  assert.deepEqual(result.policy, {
    tier: "default",
    selector: "",
    types: ["ingress", "egress"],
    inbound_rules: [{ action: "allow", protocol: "tcp" }, { action: "log" }, { action: "deny" }],
    outbound_rules: [{ action: "next-tier" }, { action: "deny" }],
  });
  assert.deepEqual(run("GlobalNetworkPolicy", { ingress: [{ action: "alow" }] }).fields, ["spec.ingress[0].action"]);
});

test("converts a namespaced policy", () => {
  const { policy, fields, isFallback } = run("NetworkPolicy", {
    order: 5,
    selector: "a == 'b'",
    types: ["Ingress", "Egress"],
    ingress: [
      {
        action: "Pass",
        ipVersion: 4,
        protocol: "TCP",
        source: { nets: ["1.2.3.4/24", "5.6.7.8"], notNets: ["1.2.3.4"], selector: "x == 'y'", notPorts: ["8:9"] },
        destination: { ports: [80, "90:91", "http", "7"], services: { name: "svc" } },
        metadata: { annotations: { z: "1", a: "2" } },
      },
      { action: "Allow", http: { methods: ["GET"], paths: [{ exact: "/a" }, { prefix: "/b" }] } },
    ],
    egress: [
      { action: "Log", notProtocol: 17 },
      { action: "Allow", protocol: "ICMP", icmp: { type: 8, code: 0 } },
    ],
    performanceHints: ["AssumeNeededOnEveryNode"],
  });
  assert.deepEqual([fields, isFallback], [[], false]);
  assert.deepEqual(policy, {
    namespace: "ns",
    tier: "default",
    order: 5,
    selector: `(a == 'b') && ${NS}`,
    types: ["ingress", "egress"],
    inbound_rules: [
      {
        action: "next-tier",
        ip_version: 4,
        protocol: "tcp",
        src_nets: ["1.2.3.0/24", "5.6.7.8/32"],
        "!src_nets": ["1.2.3.4/32"],
        src_selector: `(${NS}) && (x == 'y')`,
        orig_src_selector: "x == 'y'",
        "!src_ports": ["8:9"],
        dst_ports: [80, "90:91", "http", 7],
        dst_service: "svc",
        dst_service_ns: "ns",
        metadata: {
          annotations: new Map([
            ["a", "2"],
            ["z", "1"],
          ]),
        },
      },
      { action: "allow", http: { methods: ["GET"], paths: [{ exact: "/a" }, { prefix: "/b" }] } },
    ],
    outbound_rules: [
      { action: "log", "!protocol": 17 },
      { action: "allow", protocol: "icmp", icmp_type: 8, icmp_code: 0 },
    ],
    performance_hints: ["AssumeNeededOnEveryNode"],
  });
});

test("converts a global policy with its flags", () => {
  const { policy } = run("GlobalNetworkPolicy", {
    tier: "t",
    namespaceSelector: "a == 'b'",
    doNotTrack: true,
    applyOnForward: true,
    ingress: [{ action: "Deny", source: { notSelector: "has(x)" } }],
  });
  assert.deepEqual(policy, {
    tier: "t",
    selector: 'pcns.a == "b"',
    types: ["ingress"],
    inbound_rules: [{ action: "deny", "!src_selector": "has(x)", orig_not_src_selector: "has(x)" }],
    outbound_rules: [],
    untracked: true,
    apply_on_forward: true,
  });
});

test("derives the policy types from the rules if they are not set", () => {
  const typesOf = (spec: object): readonly string[] | undefined => run("NetworkPolicy", spec).policy?.types;
  assert.deepEqual(typesOf({}), ["ingress"]);
  assert.deepEqual(typesOf({ egress: [{ action: "Deny" }] }), ["egress"]);
  assert.deepEqual(typesOf({ egress: [{ action: "Deny" }], ingress: [{ action: "Deny" }] }), ["ingress", "egress"]);
  assert.deepEqual(typesOf({ types: ["Egress", "Ingress"] }), ["egress", "ingress"]);
});

test("keeps the staged action and omits a policy staged for deletion", () => {
  assert.equal(run("StagedNetworkPolicy", { stagedAction: "Learn" }).policy?.staged_action, "Learn");
  assert.equal(run("StagedNetworkPolicy", {}).policy?.staged_action, undefined);
  for (const kind of ["StagedNetworkPolicy", "StagedGlobalNetworkPolicy", "StagedKubernetesNetworkPolicy"] as const)
    assert.equal(run(kind, { stagedAction: "Delete" }).policy, undefined);
});

test("converts a staged Kubernetes policy", () => {
  const { policy } = run("StagedKubernetesNetworkPolicy", {
    stagedAction: "Set",
    podSelector: {},
    policyTypes: ["Ingress"],
    ingress: [{ ports: [{ port: 80 }] }],
  });
  assert.deepEqual(policy, {
    namespace: "ns",
    tier: "default",
    order: 1000,
    selector: `(projectcalico.org/orchestrator == 'k8s') && ${NS}`,
    types: ["ingress"],
    inbound_rules: [{ action: "allow", protocol: "tcp", dst_ports: [80] }],
    outbound_rules: [],
    staged_action: "Set",
  });
});

const DENY: Rule = { action: "deny" };
const TCP_80 = { protocol: "TCP", destination: { ports: [80] } };
const DENY_TCP_80: Rule = { action: "deny", protocol: "tcp", dst_ports: [80] };

/** Test cases as [invalid ingress rule, reported field, expected fail-closed rules]. */
const INVALID_RULES: readonly (readonly [rule: object, field: string, want: readonly Rule[]])[] = [
  [{ action: "Allow", source: { selector: "a ==" } }, "source.selector", []],
  [{ action: "Allow", source: { nets: ["10.256.0.0/16", "1.2.3.4/24"] } }, "source.nets[0]", []],
  [{ action: "Allow", source: { notNets: ["1.2.3.4/33"] } }, "source.notNets[0]", []],
  [{ action: "Allow", sorce: { nets: ["10.0.0.0/8"] } }, "sorce", []],
  [{ action: "Allow", destination: { prots: [80] } }, "destination.prots", []],
  [{ action: "Allow", protocol: "TPC" }, "protocol", []],
  [{ action: "Log", source: { selector: "a ==" } }, "source.selector", []],
  [{ action: "Deny", source: { selector: "a ==" }, ...TCP_80 }, "source.selector", [DENY_TCP_80]],
  [{ action: "Deny", source: { nets: ["x"] }, ...TCP_80 }, "source.nets[0]", [DENY_TCP_80]],
  [{ action: "Deny", source: { notSelector: "(" }, ...TCP_80 }, "source.notSelector", [DENY_TCP_80]],
  [{ action: "Deny", source: "me", ...TCP_80 }, "source", [DENY_TCP_80]],
  [{ action: "Deny", protocol: "TPC", destination: { ports: [80] } }, "protocol", [DENY]],
  [
    { action: "Deny", protocol: "TCP", destination: { ports: [0] } },
    "destination.ports[0]",
    [{ ...DENY, protocol: "tcp" }],
  ],
  [{ action: "Deny", destination: { ports: [80] } }, "destination.ports[0]", [DENY]],
  [{ action: "Deny", protocol: "ICMP", icmp: { type: 255 } }, "icmp.type", [{ ...DENY, protocol: "icmp" }]],
  [{ action: "Deny", protocol: "ICMP", icmp: { code: 1 } }, "icmp.code", [{ ...DENY, protocol: "icmp" }]],
  [{ action: "Pass", source: { selector: "a ==" }, ...TCP_80 }, "source.selector", [DENY_TCP_80]],
  [{ action: "Permit", ...TCP_80 }, "action", [DENY_TCP_80]],
  [{ ...TCP_80 }, "action", [DENY_TCP_80]],
  [{ action: "Deny", source: { selector: "global()" } }, "source.selector", [DENY]],
  // An invalid namespaceSelector could have meant any namespace, so the deny rule must not be limited to the policy's
  // namespace.
  [{ action: "Deny", source: { namespaceSelector: "a ==", selector: "has(b)" } }, "source.namespaceSelector", [DENY]],
  [{ action: "Deny", source: { serviceAccounts: { names: ["a'b"] } } }, "source.serviceAccounts.names[0]", [DENY]],
  // A service match without a name would match all traffic.
  [{ action: "Allow", source: { services: {} } }, "source.services.name", []],
  [{ action: "Allow", source: { services: { name: "" } } }, "source.services.name", []],
  [{ action: "Deny", source: { services: { name: "A b" } } }, "source.services.name", [DENY]],
  [{ action: "Deny", source: { services: { name: "a", namespace: "x/y" } } }, "source.services.namespace", [DENY]],
  // Negating the entire address space would make the deny rule match nothing.
  [{ action: "Deny", source: { notNets: ["0.0.0.0/0"] } }, "source.notNets[0]", [DENY]],
  [{ action: "Allow", source: { notNets: ["::/0"] } }, "source.notNets[0]", []],
  [{ action: "Allow", notICMP: { type: 8 } }, "notICMP", []],
  [{ action: "Deny", protocol: "TCP", icmp: { type: 8 } }, "icmp", [{ ...DENY, protocol: "tcp" }]],
  [{ action: "Allow", http: { paths: [{}] } }, "http.paths[0]", []],
  [{ action: "Pass", http: { methods: ["GET"] }, ...TCP_80 }, "http", [DENY_TCP_80]],
  [{ action: "Allow", protocol: "UDP", http: { methods: ["GET"] } }, "http", []],
];

for (const [rule, field, want] of INVALID_RULES) {
  test(`fails closed on the rule ${JSON.stringify(rule)}`, () => {
    const { policy, fields, isFallback } = run("NetworkPolicy", { selector: "a == 'b'", ingress: [rule] });
    assert.deepEqual(fields, [`spec.ingress[0].${field}`]);
    assert.ok(isFallback);
    assert.deepEqual(policy?.inbound_rules, want);
    assert.equal(policy.selector, `(a == 'b') && ${NS}`);
  });
}

test("fails closed on an HTTP match in an egress rule", () => {
  const { policy, fields } = run("NetworkPolicy", { egress: [{ action: "Allow", http: { methods: ["GET"] } }] });
  assert.deepEqual([fields, policy?.outbound_rules], [["spec.egress[0].http"], []]);
});

test("fails closed on a service match without a namespace in a global policy", () => {
  const source = { services: { name: "svc" } };
  const { policy, fields } = run("GlobalNetworkPolicy", {
    ingress: [
      { action: "Deny", source },
      { action: "Allow", source },
    ],
  });
  assert.deepEqual(fields, ["spec.ingress[0].source.services.namespace", "spec.ingress[1].source.services.namespace"]);
  assert.deepEqual(policy?.inbound_rules, [DENY]);
});

const ALLOW = { action: "Allow" };
const RULES = { types: ["Ingress"], ingress: [ALLOW, { action: "Pass", ...TCP_80 }, { action: "Deny", ...TCP_80 }] };

test("removes only the invalid selector of a policy, and allows nothing", () => {
  for (const [kind, spec, want] of [
    ["NetworkPolicy", { selector: "a ==" }, NS],
    ["NetworkPolicy", { selector: "global()" }, NS],
    ["NetworkPolicy", { selector: "has(x)", serviceAccountSelector: "(" }, `(has(x)) && ${NS}`],
    ["GlobalNetworkPolicy", { selector: "has(x)", namespaceSelector: "(" }, "has(x)"],
    ["GlobalNetworkPolicy", { selector: 7, namespaceSelector: "has(x)" }, "has(pcns.x)"],
  ] as const) {
    const { policy, isFallback } = run(kind, { ...RULES, ...spec });
    assert.ok(isFallback);
    assert.equal(policy?.selector, want);
    assert.deepEqual(policy.types, ["ingress"]);
    assert.deepEqual(policy.inbound_rules, [DENY_TCP_80, DENY_TCP_80]);
  }
});

test("moves a policy with an invalid tier before every tier and appends a deny rule", () => {
  const { policy, fields } = run("NetworkPolicy", { ...RULES, selector: "a == 'b'", order: 7, tier: -1 });
  assert.deepEqual(fields, ["spec.tier"]);
  assert.deepEqual([policy?.tier, policy?.selector, policy?.types], ["_invalid", `(a == 'b') && ${NS}`, ["ingress"]]);
  assert.ok((policy?.order ?? 0) < -1e300);
  assert.deepEqual(policy?.inbound_rules, [DENY_TCP_80, DENY_TCP_80, DENY]);
});

test("evaluates a policy with an invalid order first", () => {
  const { policy } = run("NetworkPolicy", { ...RULES, order: "ten" });
  assert.ok((policy?.order ?? 0) < -1e300);
  assert.deepEqual(policy?.inbound_rules, [DENY_TCP_80, DENY_TCP_80]);
});

test("applies to both directions if the policy types are invalid", () => {
  const { policy } = run("NetworkPolicy", { ...RULES, types: ["Inbound"] });
  assert.deepEqual(policy?.types, ["ingress", "egress"]);
  assert.deepEqual(policy?.inbound_rules, [DENY_TCP_80, DENY_TCP_80]);
});

test("denies all traffic if the rule list is malformed or misspelled", () => {
  const list = run("NetworkPolicy", { types: ["Ingress"], ingress: { action: "Deny" } });
  assert.deepEqual(list.policy?.inbound_rules, [DENY]);
  const unknown = run("NetworkPolicy", { ingres: [{ action: "Deny" }], selector: "has(x)" });
  assert.deepEqual(unknown.fields, ["spec.ingres"]);
  assert.deepEqual(
    [unknown.policy?.inbound_rules, unknown.policy?.outbound_rules, unknown.policy?.types, unknown.policy?.selector],
    [[DENY], [], ["ingress"], `(has(x)) && ${NS}`],
  );
  const malformed = run("GlobalNetworkPolicy", "all");
  assert.deepEqual([malformed.policy?.inbound_rules, malformed.policy?.outbound_rules], [[DENY], [DENY]]);
});

test("drops invalid performance hints without changing the rules", () => {
  const { policy, isFallback } = run("NetworkPolicy", { ingress: [ALLOW], performanceHints: "fast" });
  assert.ok(isFallback);
  assert.deepEqual(policy?.inbound_rules, [{ action: "allow" }]);
});

test("produces a valid v1 policy for arbitrary input", () => {
  const scalar = fc.constantFrom<unknown>(
    "Allow",
    "Deny",
    "Pass",
    "a == 'b'",
    "a ==",
    "10.0.0.0/8",
    "1.2.3.4/33",
    "TCP",
    80,
    -1,
    "80:90",
    null,
    true,
    "Ingress",
  );
  const value = fc.oneof(scalar, fc.array(scalar, { maxLength: 2 }), fc.constant({}), fc.constant({ names: ["x y"] }));
  const side = fc.dictionary(
    fc.constantFrom("nets", "notNets", "selector", "notSelector", "namespaceSelector", "ports", "serviceAccounts", "x"),
    value,
    { maxKeys: 4 },
  );
  const rule = fc.record(
    {
      action: fc.constantFrom("Allow", "Deny", "Pass", "Log", "Permit"),
      protocol: value,
      source: fc.oneof(side, value),
      destination: fc.oneof(side, value),
      icmp: value,
      ipVersion: value,
    },
    { requiredKeys: [] },
  );
  const spec = fc.record(
    {
      tier: value,
      order: value,
      selector: value,
      namespaceSelector: value,
      types: value,
      ingress: fc.oneof(fc.array(rule, { maxLength: 3 }), value),
      egress: fc.oneof(fc.array(rule, { maxLength: 3 }), value),
      doNotTrack: value,
      applyOnForward: value,
    },
    { requiredKeys: [] },
  );
  fc.assert(
    fc.property(fc.constantFrom("NetworkPolicy" as const, "GlobalNetworkPolicy" as const), spec, (kind, input) => {
      assert.ok(run(kind, input).policy);
    }),
    { numRuns: 500 },
  );
});
