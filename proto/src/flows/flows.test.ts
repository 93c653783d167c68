import assert from "node:assert/strict";
import { test } from "node:test";
import { addFlows, connectionsOf, flowKey, matchesQuery } from "./flows.ts";
import type { FlowDecision, FlowPeer, FlowQuery, RecordedFlow } from "./schemas.ts";

const labels = { app: "web", tier: "front" };
const WEB: FlowPeer = { kind: "workload", namespace: "shop", name: "web", address: "10.0.0.1", labels };
const ALLOW: FlowDecision = { verdict: "allow", tier: "default", policy: "np/data/from-web", rule: 0, by: "" };
const DENY: FlowDecision = { ...ALLOW, verdict: "deny", policy: "", rule: null, isolatedBy: ["snp/data/strict"] };
const FLOW: RecordedFlow = {
  direction: "ingress",
  source: WEB,
  destination: { kind: "workload", namespace: "data", name: "db", address: "10.0.0.2" },
  ipVersion: 4,
  protocol: "tcp",
  port: 5432,
  decision: ALLOW,
  count: 3,
  answered: 2,
  firstMs: 100,
  lastMs: 200,
  node: "a",
};

test("a replacement pod has the same key, and anything that policy can select on changes the key", () => {
  const source = { ...WEB, address: "10.0.0.9", labels: { tier: "front", "pod-template-hash": "x", app: "web" } };
  assert.equal(flowKey({ ...FLOW, source, node: "b", count: 9 }), flowKey(FLOW));
  const changes: Partial<RecordedFlow>[] = [
    { source: { ...WEB, labels: { app: "web" } } },
    { source: { ...WEB, namespace: "test" } },
    { source: { ...WEB, serviceAccount: "admin" } },
    { direction: "egress" },
    { ipVersion: 6 },
    { protocol: "udp" },
    { port: 1 },
    { domain: "example.com" },
    { decision: { ...ALLOW, rule: 1 } },
    { staged: DENY },
    { decision: { ...ALLOW, builtIn: "spoofed-source" } },
  ];
  for (const change of changes) assert.notEqual(flowKey({ ...FLOW, ...change }), flowKey(FLOW), JSON.stringify(change));
});

test("a sum has the details of the later flow, in either order", () => {
  const later = { ...FLOW, node: "b", firstMs: 150, lastMs: 300 };
  const expected = { ...later, count: 6, answered: 4, firstMs: 100 };
  assert.deepEqual([addFlows(FLOW, later), addFlows(later, FLOW)], [expected, expected]);
});

test("each condition of a query selects and excludes", () => {
  const cases: [selects: FlowQuery, excludes: FlowQuery][] = [
    [{ sinceMs: 200 }, { sinceMs: 201 }],
    [{ untilMs: 100 }, { untilMs: 99 }],
    [{ namespaces: ["shop"] }, { namespaces: [] }],
    [{ workload: "db" }, { workload: "shop/db" }],
    [{ node: "a" }, { node: "b" }],
    [{ verdict: "allow" }, { verdict: "deny" }],
    [{ verdict: "staged-deny" }, { verdict: "log" }],
    [{ policy: "from-web" }, { policy: "web" }],
    [{ policy: "data/strict" }, { policy: "shop/strict" }],
  ];
  for (const queries of cases) {
    const results = queries.map((query) => matchesQuery({ ...FLOW, staged: DENY }, query));
    assert.deepEqual(results, [true, false], JSON.stringify(queries));
  }
});

test("a query for denials omits the drops of every rollout, unless it names the drop", () => {
  const matches = (builtIn: string) =>
    [{}, { verdict: "deny" as const }, { verdict: "deny" as const, policy: builtIn }].map((query) =>
      matchesQuery({ ...FLOW, decision: { ...DENY, builtIn } }, query),
    );
  assert.deepEqual(matches("unknown-pod"), [true, false, true]);
  assert.deepEqual(matches("conntrack-invalid"), [true, false, true]);
  assert.deepEqual(matches("spoofed-source"), [true, true, true]);
});

test("a connection that both ends recorded counts once, and a denial at either end stands until that end allows", () => {
  const summary = (...flows: RecordedFlow[]) =>
    connectionsOf(flows).map(({ latest, allowed, denied }) => [latest.decision.verdict, allowed, denied]);
  const egress: RecordedFlow = { ...FLOW, direction: "egress" };
  const denial = { ...FLOW, decision: DENY, answered: 0, lastMs: 150 };
  assert.deepEqual(summary(FLOW, egress), [["allow", 3, 0]]);
  assert.deepEqual(summary(denial, { ...egress, answered: 0 }), [["deny", 0, 3]]);
  assert.deepEqual(summary(denial, FLOW, egress), [["allow", 2, 3]]);
  // A stray packet says nothing about the connections that work.
  const stray = { ...denial, decision: { ...DENY, builtIn: "conntrack-invalid" }, lastMs: 300 };
  assert.deepEqual(summary(stray, FLOW), [
    ["deny", 0, 3],
    ["allow", 3, 0],
  ]);
});
