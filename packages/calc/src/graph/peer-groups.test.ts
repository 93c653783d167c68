import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { NAMESPACE_LABEL, UNCONFIRMED_ADDRESSES_ANNOTATION } from "@bulrush/model";
import { labelMap, peerGroup, policy, profileLabels, scope, setId, workload } from "../testing/fixtures.ts";
import { freshState, GraphHarness, HOST, type KV, runSequence, type State } from "../testing/harness.ts";

const [X, Y, OWN, X6] = ["10.0.1.1/32", "10.0.1.2/32", "10.0.0.9/32", "fd00::1/128"] as const;
const DNS = {
  labels: labelMap({ app: "dns", [NAMESPACE_LABEL]: "shop" }),
  profile_ids: ["kns.shop"],
  ports: [{ name: "dns", protocol: "udp", port: 53 }],
} as const;
const metadata = { namespace: "shop", name: "dns" };
const BASE: State = [
  workload("local", {}),
  profileLabels("kns.shop", { team: "a" }),
  policy("p", {
    inbound_rules: [{ src_selector: "has(team)", dst_selector: "has(app)" }, { src_selector: "has(moved)" }],
    outbound_rules: [{ protocol: "udp", dst_ports: ["dns"] }, { dst_domains: ["example.com"] }],
  }),
  {
    key: { type: "Resource", kind: "KubernetesService", ...metadata },
    value: { apiVersion: "v1", kind: "Service", metadata, spec: { clusterIP: "10.96.0.10", selector: { app: "dns" } } },
  },
];

test("a peer group and its reduced form give the output of their remote workloads", () => {
  const config = { vxlanEnabled: true, routeSource: "WorkloadIPs", dnsTrustedServers: ["10.96.0.10"] } as const;
  const annotations = labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "true" });
  const onB = workload("b", { ...DNS, ipv4_nets: [X] }, "b");
  const groups = (nets: string[], hosts: string[]): KV[] => [
    peerGroup("g", nets, { ...DNS, hosts }),
    peerGroup("g.r", nets, { labels: DNS.labels, hosts, reduced: true }),
  ];
  const cases: readonly (readonly [groups: KV[], ...endpoints: KV[]])[] = [
    [
      groups([X, OWN, X, X6], ["b", HOST, "a", "a"]),
      workload("a", { ...DNS, ipv4_nets: [X], ipv6_nets: [X6] }, "a"),
      onB,
    ],
    [groups([X], ["b"]), onB],
    [groups([OWN], [HOST])],
    [
      [peerGroup("g", [Y], { ...DNS, unconfirmed: true })],
      workload("c", { ...DNS, ipv4_nets: [Y], annotations }, "remote"),
    ],
  ];
  const expected = new Map(
    cases.map(([kvs, ...endpoints]) => [[...BASE, ...kvs] as State, freshState([...BASE, ...endpoints], config)]),
  );
  const [first] = expected.values();
  assert.deepEqual(first?.ipSets[setId.port("all()", "udp", "dns")], ["10.0.1.1,udp:53", "fd00::1,udp:53"]);
  assert.deepEqual(Object.keys(first?.others["routes"] ?? {}), [X, X6]);
  assert.partialDeepStrictEqual(first?.others["resolvers"], { endpoints: ["10.0.1.1", "fd00::1"] });
  runSequence([...expected.keys()], (state, actual) => assert.deepEqual(actual, expected.get(state)), config);
});

test("finds the labels of a remote address in its peer group", () => {
  const harness = new GraphHarness();
  harness.setState([...BASE, peerGroup("g", [OWN, X], { ...DNS, hosts: [HOST, "a"] })]);
  const found = ["10.0.1.1", "10.0.0.9"].map((text) =>
    harness.graph.itemsAt(parseAddress(text) ?? assert.fail(), "endpoint"),
  );
  assert.deepEqual(found, [[{ path: "/bulrush/v1/peers/g", labels: new Map([...DNS.labels, ["team", "a"]]) }], []]);
});

test("reports the scope and the cluster's counts while the stream has them", () => {
  const counts = { hosts: 9, workloadEndpoints: 8, hostEndpoints: 7, policies: 6, profiles: 5, tiers: 4 };
  const harness = new GraphHarness();
  const { graph } = harness;
  harness.setState([...BASE, scope(), { key: { type: "ClusterCounts" }, value: counts }]);
  assert.deepEqual([graph.isScoped, graph.stats], [true, counts]);
  harness.setState(BASE);
  assert.deepEqual([graph.isScoped, graph.stats.workloadEndpoints], [false, 1]);
});
