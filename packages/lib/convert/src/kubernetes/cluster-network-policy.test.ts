import assert from "node:assert/strict";
import { test } from "node:test";
import type { GlobalNetworkPolicyResource, GlobalNetworkPolicySpec, RuleSpec } from "@bulrush/model";
import { fieldsOf, toV3 } from "../testing/harness.ts";

const PODS = "projectcalico.org/orchestrator == 'k8s'";
const DENY_ALL = { action: "Deny", source: {}, destination: {} };

function convert(spec: object): { spec: GlobalNetworkPolicySpec | undefined; fields: readonly string[] } {
  const { resource, issues } = toV3<GlobalNetworkPolicyResource>({
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "cnp" },
    spec: { tier: "Admin", priority: 10, subject: { namespaces: {} }, ...spec },
  });
  return { spec: resource?.spec, fields: fieldsOf(issues) };
}

function ingressOf(rule: object): { rules: readonly RuleSpec[]; fields: readonly string[] } {
  const { spec, fields } = convert({ ingress: [{ from: [{ namespaces: {} }], ...rule }] });
  assert.ok(spec);
  return { rules: spec.ingress ?? [], fields };
}

test("maps tier, priority and subject", () => {
  assert.deepEqual(convert({ subject: { namespaces: { matchLabels: { a: "b" } } } }).spec, {
    tier: "kube-admin",
    order: 10,
    namespaceSelector: "a == 'b'",
    selector: PODS,
    types: [],
    ingress: [],
    egress: [],
  });
  const subject = { pods: { namespaceSelector: {}, podSelector: { matchLabels: { a: "b" } } } };
  const { spec } = convert({ tier: "Baseline", subject });
  assert.deepEqual(
    [spec?.tier, spec?.namespaceSelector, spec?.selector],
    ["kube-baseline", "all()", `${PODS} && a == 'b'`],
  );
});

test("denies in the Admin tier if the tier is unknown", () => {
  const { spec, fields } = convert({ tier: "bogus", ingress: [{ action: "Deny", from: [{ namespaces: {} }] }] });
  assert.deepEqual([spec?.tier, spec?.ingress?.at(-1)?.action, fields], ["kube-admin", "Deny", ["spec.tier"]]);
});

test("selects all pods without a subject, but keeps a valid subject next to an unknown field", () => {
  assert.equal(convert({ subject: {} }).spec?.namespaceSelector, "all()");
  const subject = { namespaces: { matchLabels: { team: "a" } }, surprise: 1 };
  assert.equal(convert({ subject }).spec?.namespaceSelector, "team == 'a'");
});

test("converts a namespaces peer to the pods in those namespaces", () => {
  const { rules } = ingressOf({ action: "Accept", name: "r" });
  const source = { selector: PODS, namespaceSelector: "all()" };
  assert.deepEqual(rules, [{ action: "Allow", source, destination: {}, metadata: { annotations: { name: "r" } } }]);
});

test("merges ports by protocol and matches named ports on any protocol", () => {
  const protocols = [
    { tcp: { destinationPort: { number: 2 } } },
    { tcp: { destinationPort: { range: { start: 3, end: 5 } } } },
    { destinationNamedPort: "http" },
    { udp: {} },
  ];
  const { rules } = ingressOf({ action: "Pass", protocols });
  assert.deepEqual(
    rules.map((rule) => [rule.action, rule.protocol, rule.destination?.ports]),
    [
      ["Pass", undefined, ["http"]],
      ["Pass", "TCP", ["2:5"]],
      ["Pass", "UDP", undefined],
    ],
  );
});

test("converts network peers in egress rules", () => {
  const { spec, fields } = convert({ egress: [{ action: "Accept", to: [{ networks: ["0.0.0.0/0"] }] }] });
  assert.deepEqual(fields, []);
  assert.deepEqual(spec?.egress, [{ action: "Allow", destination: { nets: ["0.0.0.0/0"] } }]);
  assert.deepEqual(spec?.types, ["Egress"]);
});

test("drops a rule with the unsupported action Log or Allow", () => {
  for (const action of ["Log", "Allow"]) {
    const { rules, fields } = ingressOf({ action });
    assert.deepEqual([rules, fields], [[], ["spec.ingress[0].action"]]);
  }
});

test("converts a rule with an invalid action to a deny rule", () => {
  const protocols = [{ tcp: { destinationPort: { number: 80 } } }];
  const source = { selector: PODS, namespaceSelector: "all()" };
  for (const action of [undefined, null, 7, "deny", "constructor"]) {
    const { rules, fields } = ingressOf({ action, protocols });
    assert.deepEqual(rules, [{ action: "Deny", protocol: "TCP", source, destination: { ports: [80] } }]);
    assert.deepEqual(fields, ["spec.ingress[0].action"]);
  }
  assert.deepEqual(convert({ ingress: [null] }).spec?.ingress, [DENY_ALL]);
});

test("an Accept-only policy with an unknown field neither allows nor denies", () => {
  const { spec, fields } = convert({ ingres: [], ingress: [{ action: "Accept", from: [{ namespaces: {} }] }] });
  assert.deepEqual(fields, ["spec.ingres"]);
  assert.deepEqual([spec?.types, spec?.ingress, spec?.egress], [[], [], []]);
});

test("does not treat an empty list of networks as a wildcard in an Accept rule", () => {
  const egressOf = (action: string, to: readonly object[]) => convert({ egress: [{ action, to }] });
  const accept = egressOf("Accept", [{ networks: [] }]);
  assert.deepEqual([accept.spec?.egress, accept.fields], [[], ["spec.egress[0].to[0].networks"]]);
  assert.deepEqual(egressOf("Deny", [{ networks: [] }]).spec?.egress, [{ action: "Deny", destination: {} }]);
});

test("denies all traffic if a Deny or Pass rule has invalid ports", () => {
  const protocols = [{ tcp: { destinationPort: { range: { start: 40, end: 20 } } } }];
  for (const action of ["Deny", "Pass"]) {
    const { rules, fields } = ingressOf({ action, protocols });
    assert.deepEqual(rules, [DENY_ALL]);
    assert.equal(fields.length, 1);
  }
  assert.deepEqual(ingressOf({ action: "Accept", protocols }).rules, []);
});

test("fails closed on a rule with an unknown peer type", () => {
  const from = [{ pods: { namespaceSelector: {}, podSelector: {} } }, { nodes: {} }];
  const protocols = [{ tcp: { destinationPort: { number: 80 } } }];
  assert.deepEqual(ingressOf({ action: "Accept", from, protocols }).rules, []);
  const fallback = [{ action: "Deny", protocol: "TCP", source: {}, destination: { ports: [80] } }];
  assert.deepEqual(ingressOf({ action: "Deny", from, protocols }).rules, fallback);
  assert.deepEqual(ingressOf({ action: "Pass", from, protocols }).rules, fallback);
  assert.deepEqual(ingressOf({ action: "Pass", from, protocols }).fields, ["spec.ingress[0].from[1].nodes"]);
});

test("fails closed on a Deny rule with domain names and keeps its ports", () => {
  const to = [{ domainNames: ["example.org"] }, { networks: ["10.0.0.0/8"] }];
  const protocols = [{ destinationNamedPort: "https" }];
  const { spec, fields } = convert({
    egress: [
      { action: "Accept", to: [{ domainNames: ["a.*.example.org"] }] },
      { action: "Deny", to, protocols },
    ],
  });
  assert.deepEqual(spec?.egress, [{ action: "Deny", destination: { ports: ["https"] } }]);
  assert.deepEqual(fields, ["spec.egress[0].to[0].domainNames[0]", "spec.egress[1].to[0].domainNames"]);
});

test("keeps domain names apart from other peers when it merges a large rule", () => {
  const domainNames = Array.from({ length: 9 }, (_, i) => `n${i}.example.org`);
  const to = [...domainNames.map((name) => ({ domainNames: [name] })), { networks: ["10.0.0.0/8"] }];
  assert.deepEqual(convert({ egress: [{ action: "Accept", to }] }).spec?.egress, [
    { action: "Allow", destination: { nets: ["10.0.0.0/8"], notNets: [] } },
    { action: "Allow", destination: { domains: domainNames } },
  ]);
});

test("fails closed on a policy with an invalid subject", () => {
  const { spec, fields } = convert({
    subject: { namespaces: { matchExpressions: [{ key: "a", operator: "Is" }] } },
    ingress: [
      { action: "Accept", from: [{ namespaces: {} }] },
      { action: "Pass", from: [{ namespaces: {} }] },
    ],
  });
  assert.equal(fields.length, 1);
  assert.equal(spec?.namespaceSelector, "all()");
  assert.deepEqual(
    spec?.ingress?.map((rule) => rule.action),
    ["Deny"],
  );
});

test("keeps nodes peers apart from pod peers when it merges a large rule", () => {
  const nodes = ["a", "b"].map((zone) => ({ nodes: { matchLabels: { zone } } }));
  const { spec, fields } = convert({
    egress: [{ action: "Deny", to: [...nodes, ...Array.from({ length: 7 }, () => ({ namespaces: {} }))] }],
  });
  assert.deepEqual(fields, []);
  assert.deepEqual(
    spec?.egress?.map(({ destination }) => destination),
    [{ namespaceSelector: "all()", selector: `(${PODS})` }, { nodeSelector: "(zone == 'a') || (zone == 'b')" }],
  );
});
