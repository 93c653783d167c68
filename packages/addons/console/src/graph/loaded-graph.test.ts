import assert from "node:assert/strict";
import { test } from "node:test";
import { RULE_COUNT_ANNOTATIONS } from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import { LoadedGraph } from "./loaded-graph.ts";
import { type ListedPolicy, matchesSearch } from "./policy-list.ts";

function kv(path: string, value: unknown): KV {
  return { path, value, revision: "1", updateType: "new" };
}

const labels = (app: string): ReadonlyMap<string, string> =>
  new Map([
    ["app", app],
    ["projectcalico.org/namespace", "shop"],
  ]);

function pod(name: string, address: string): KV {
  return kv(`/calico/v1/host/node-1/workload/k8s/shop%2F${name}/endpoint/eth0`, {
    state: "active",
    name: `cali${name}`,
    profile_ids: [],
    ipv4_nets: [`${address}/32`],
    ipv6_nets: [],
    labels: labels(name),
    ports: [{ name: "sql", protocol: "tcp", port: 5432 }],
  });
}

function policy(name: string, overrides: object): KV {
  return kv(`/calico/v1/policy/GlobalNetworkPolicy//${name}`, {
    tier: "default",
    inbound_rules: [],
    outbound_rules: [],
    selector: "all()",
    types: ["ingress"],
    ...overrides,
  });
}

function loadGraph(kvs: readonly KV[]): {
  readonly graph: LoadedGraph;
  readonly snapshot: ReturnType<LoadedGraph["finish"]>;
} {
  const graph = new LoadedGraph();
  graph.addMessage({ type: "snapshot", kvs });
  graph.addMessage({ type: "snapshot-end", sequence: 9, count: kvs.length });
  graph.addMessage({ type: "status", sequence: 9, status: "in-sync" });
  return { graph, snapshot: graph.finish("e", 5) };
}

const KVS: readonly KV[] = [
  pod("web", "10.0.0.1"),
  pod("db", "10.0.0.2"),
  kv("/calico/v1/policy/tier/first/metadata", { order: 10, defaultAction: "Pass" }),
  kv("/calico/v1/policy/tier/default/metadata", { order: 1000, defaultAction: "Deny" }),
  policy("b-late", { order: 20, inbound_rules: [{ action: "deny" }] }),
  policy("a-none", { selector: "app == 'nobody'" }),
  policy("db-from-web", {
    order: 10,
    selector: "app == 'db'",
    inbound_rules: [{ action: "allow", protocol: "tcp", src_selector: "app == 'web'", dst_ports: [5432] }],
  }),
  policy("watch", {
    tier: "first",
    apply_on_forward: true,
    types: ["egress"],
    outbound_rules: [{ action: "allow" }],
  }),
  kv("/calico/v1/something/new", {}),
];

test("lists tiers and policies in evaluation order with their matching endpoints", () => {
  const { graph, snapshot } = loadGraph(KVS);
  assert.deepEqual([snapshot.epoch, snapshot.sequence, snapshot.status, snapshot.atMs], ["e", 9, "in-sync", 5]);
  assert.deepEqual(
    [graph.keys, snapshot.unknownKeys, graph.pods("node-1").map(({ name }) => name)],
    [8, 1, ["shop/db", "shop/web"]],
  );
  assert.deepEqual(
    graph
      .policies()
      .map(({ name, order, defaultAction, policies }) => [name, order, defaultAction, policies.map(({ id }) => id)]),
    [
      ["first", 10, "Pass", ["GlobalNetworkPolicy/watch"]],
      [
        "default",
        1000,
        "Deny",
        ["GlobalNetworkPolicy/db-from-web", "GlobalNetworkPolicy/b-late", "GlobalNetworkPolicy/a-none"],
      ],
    ],
  );
  const byId = new Map(
    graph
      .policies()
      .flatMap(({ policies }) => policies)
      .map((item) => [item.id, item]),
  );
  const item = (name: string): ListedPolicy | undefined => byId.get(`GlobalNetworkPolicy/${name}`);
  assert.deepEqual([item("db-from-web")?.endpoints, item("db-from-web")?.examples], [1, ["shop/db"]]);
  assert.deepEqual(item("db-from-web")?.ingress, ["allow tcp from app == 'web' to port 5432"]);
  assert.equal(item("db-from-web")?.egress, null);
  assert.deepEqual([item("a-none")?.endpoints, item("b-late")?.endpoints], [0, 2]);
  assert.deepEqual(
    [item("watch")?.flags, item("watch")?.ingress, item("watch")?.egress],
    [["applyOnForward"], null, ["allow"]],
  );
});

test("explains valid flows and reports an error for invalid flows", () => {
  const { graph } = loadGraph(KVS);
  const explain = (from: string, to: string, port: string, protocol = "TCP"): ReturnType<LoadedGraph["explain"]> =>
    graph.explain({ from, to, protocol, port });
  const verdicts = (result: ReturnType<LoadedGraph["explain"]>): unknown =>
    result.ok &&
    result.explanations.map(({ verdict: { verdict, ingress } }) => [verdict, ingress?.policy, ingress?.rule]);
  const byRule = [["allow", "GlobalNetworkPolicy/db-from-web", 0]];
  assert.deepEqual(verdicts(explain("shop/web", " shop/db ", "5432")), byRule);
  assert.deepEqual(verdicts(explain("shop/web", "db", "sql")), byRule);
  assert.deepEqual(verdicts(explain("shop/web", "shop/db", "80")), [["deny", "GlobalNetworkPolicy/b-late", 0]]);
  const cases: readonly (readonly [ReturnType<LoadedGraph["explain"]>, RegExp])[] = [
    [explain("", "shop/db", "1"), /^No "from" in the flow/],
    [explain("shop/web", "shop/cache", "1"), /^Unknown pod "shop\/cache"/],
    [explain("shop/web", "cache", "1"), /neither namespace\/pod nor an address/],
    [explain("shop/web", "shop/db", "70000"), /^Invalid port "70000"/],
    [explain("shop/web", "service:shop/db", "80"), /^Unknown service "shop\/db"$/],
    [explain("shop/web", "shop/db", ""), /needs a port/],
    [explain("shop/web", "shop/db", "1", "carrier-pigeon"), /^Unknown protocol "carrier-pigeon"/],
  ];
  for (const [result, problem] of cases) {
    assert.ok(!result.ok);
    assert.match(result.problem, problem);
  }
  assert.ok(explain("shop/web", "8.8.8.8", "", "icmp").ok, "icmp has no port");
  assert.ok(explain("shop/web", "8.8.8.8", "443", "icmp").ok, "the port is ignored for ICMP");
});

test("a search for a namespace keeps the global policies that apply to its pods", () => {
  const policies = loadGraph(KVS)
    .graph.policies()
    .flatMap((tier) => tier.policies);
  const found = policies.filter((each) => matchesSearch(each, "shop")).map(({ id }) => id);
  assert.ok(found.includes("GlobalNetworkPolicy/b-late"));
  assert.ok(!found.includes("GlobalNetworkPolicy/a-none"));
});

test("the rules that one Kubernetes rule converts to have its position in the manifest", () => {
  const annotations = new Map([[RULE_COUNT_ANNOTATIONS.ingress, "2,1"]]);
  const { graph } = loadGraph([policy("p", { inbound_rules: [{}, {}, {}], annotations })]);
  assert.deepEqual(graph.policies()[0]?.policies[0]?.positions.ingress, [0, 0, 1]);
});
