import assert from "node:assert/strict";
import { test } from "node:test";
import {
  NAMESPACE_LABEL,
  type ServiceResource,
  type StringMap,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
} from "@bulrush/model";
import { labelMap, policy, profileRules, slice, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV } from "../testing/harness.ts";

const RULES = [{ action: "allow", dst_domains: ["api.example.com"] }] as const;
const BY_NAME = policy("by-name", { outbound_rules: RULES });
const CLIENT = workload("client", { ipv4_nets: ["10.65.0.1/32"], profile_ids: ["p"] });

function pod(namespace: string, address: string, labels: StringMap): KV {
  const value = { ipv4_nets: [`${address}/32`], labels: labelMap({ ...labels, [NAMESPACE_LABEL]: namespace }) };
  return workload(address, value, "remote");
}

function service(id: string, spec: ServiceResource["spec"], ...ingress: { ip: string; ipMode?: string }[]): KV {
  const [namespace = "", name = ""] = id.split("/");
  const metadata = { namespace, name };
  return {
    key: { type: "Resource", kind: "KubernetesService", ...metadata },
    value: { apiVersion: "v1", kind: "Service", metadata, spec, status: { loadBalancer: { ingress } } },
  };
}

/** The cluster's resolver, and a tenant's pod with the same labels. */
const CLUSTER = [
  service("default/dns", { clusterIP: "10.96.0.10", selector: { app: "dns" } }),
  pod("default", "10.65.1.1", { app: "dns" }),
  pod("guest", "10.65.6.6", { app: "dns" }),
];
const RESOLVERS = { msg: "ResolversUpdate", addresses: ["10.96.0.10"], endpoints: ["10.65.1.1"] };

function start(kvs: readonly KV[], dnsTrustedServers = ["k8s-service:default/dns"]) {
  const harness = new GraphHarness(HOST, { dnsTrustedServers });
  const { domainTargets } = harness.state;
  harness.inSync();
  /** Replaces the variable part of the datastore, and returns the types of the resulting messages. */
  const apply = (next: readonly KV[]): string[] => {
    harness.setState([CLIENT, ...CLUSTER, ...next]);
    harness.flush();
    return harness.messages.map(({ msg }) => msg).filter((msg) => /Domain|Resolvers|ActivePolicy/.test(msg));
  };
  const backends = (address: string): readonly string[] | undefined => {
    const target = domainTargets.get(address);
    return target?.kind === "service" ? target.backends : undefined;
  };
  apply(kvs);
  return { harness, state: harness.state, apply, backends };
}

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const addressAt = (prefix: string, i: number): string => `${prefix}.${i >> 8}.${i & 255}`;

test("sends targets and resolvers before the first rule with domain names, and withdraws them after the last", () => {
  const { apply, state } = start([policy("staged", { outbound_rules: RULES }, "StagedGlobalNetworkPolicy")]);
  assert.deepEqual([state.domainTargets.size, state.resolvers], [0, undefined], "a staged policy needs none");
  apply([policy("elsewhere", { selector: "has(x)", outbound_rules: RULES })]);
  assert.equal(state.domainTargets.size, 0, "an inactive policy needs none");
  assert.deepEqual(apply([BY_NAME]), ["DomainTargetsUpdate", "ResolversUpdate", "ActivePolicyUpdate"]);
  assert.deepEqual(Object.fromEntries(state.domainTargets), {
    "10.65.0.1": { kind: "pod" },
    "10.65.1.1": { kind: "pod" },
    "10.65.6.6": { kind: "pod" },
    "10.96.0.10": { kind: "service", backends: ["10.65.1.1"] },
  });
  assert.deepEqual(state.resolvers, RESOLVERS);
  assert.deepEqual(apply([profileRules("p", [], RULES)]), ["ActivePolicyRemove"], "a profile still needs them");
  apply([BY_NAME]);
  assert.deepEqual(apply([]), ["ActivePolicyRemove", "DomainTargetsUpdate", "ResolversUpdate"]);
  assert.deepEqual([state.domainTargets.size, state.resolvers], [0, undefined]);
});

test("a tenant's externalIPs and loadBalancerIP claim no address and add no resolver endpoint", () => {
  const spec = { externalIPs: ["10.96.0.10", "203.0.113.1"], loadBalancerIP: "203.0.113.2", selector: { app: "dns" } };
  const tenant = service("guest/dns", { ...spec, clusterIP: "10.96.6.6" });
  for (const server of ["k8s-service:default/dns", "10.96.0.10"]) {
    const { backends, state } = start([BY_NAME, tenant], [server]);
    assert.deepEqual([backends("10.96.0.10"), backends("10.96.6.6")], [["10.65.1.1"], ["10.65.6.6"]]);
    assert.deepEqual([state.domainTargets.has("203.0.113.1"), state.domainTargets.has("203.0.113.2")], [false, false]);
    assert.deepEqual(state.resolvers, RESOLVERS);
  }
});

test("an address from a pod's annotation is neither a pod's address nor a backend until the status confirms it", () => {
  const address = "203.0.113.1";
  const value = { ipv4_nets: [`${address}/32`], labels: labelMap({ app: "x", [NAMESPACE_LABEL]: "guest" }) };
  const annotations = new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]);
  const others = [BY_NAME, service("guest/x", { clusterIP: "10.96.6.6", selector: { app: "x" } })];
  const { apply, backends, state } = start([]);
  for (const isConfirmed of [false, true, false]) {
    apply([...others, workload("x", isConfirmed ? value : { ...value, annotations }, "remote")]);
    assert.deepEqual(
      [state.domainTargets.has(address), backends("10.96.6.6")],
      [isConfirmed, isConfirmed ? [address] : []],
    );
  }
});

test("a hand-written EndpointSlice adds no backend, and counts only for the resolver's own Service", () => {
  const { backends, state } = start([
    BY_NAME,
    service("default/manual", { clusterIP: "10.96.0.20" }),
    slice("manual", "manual", ["169.254.169.254"]),
    slice("dns", "dns", ["192.0.2.53"]),
  ]);
  assert.deepEqual([backends("10.96.0.20"), backends("10.96.0.10")], [[], ["10.65.1.1"]]);
  assert.deepEqual(state.resolvers?.endpoints, ["10.65.1.1", "192.0.2.53"]);
});

test("a load balancer address neither takes over a cluster IP nor counts in Proxy mode", () => {
  const ingress = [{ ip: "10.96.0.10" }, { ip: "203.0.113.1", ipMode: "VIP" }, { ip: "203.0.113.2", ipMode: "Proxy" }];
  const tenant = service("guest/lb", { clusterIP: "10.96.6.6", selector: { app: "dns" } }, ...ingress);
  const { backends, state } = start([BY_NAME, tenant], ["10.96.0.10"]);
  assert.deepEqual(
    ingress.map(({ ip }) => backends(ip)),
    [["10.65.1.1"], ["10.65.6.6"], undefined],
  );
  assert.deepEqual(state.resolvers, RESOLVERS);
});

test("a selector that is too long, or that is not made of labels, selects no pod", () => {
  const many = Object.fromEntries(range(200).map((i) => [`label-${i}`, "x"]));
  const { backends } = start([
    BY_NAME,
    pod("guest", "10.65.6.7", many),
    service("guest/long", { clusterIP: "10.96.6.1", selector: many }),
    service("guest/quote", { clusterIP: "10.96.6.2", selector: { app: "dns' && app == 'dns" } }),
    service("guest/syntax", { clusterIP: "10.96.6.3", selector: { "(": "x" } }),
  ]);
  assert.deepEqual(["10.96.6.1", "10.96.6.2", "10.96.6.3"].map(backends), [[], [], []]);
});

test("an address has at most 1,000 backends, and a large Service does not displace one that shares its address", () => {
  const shared = { ip: "203.0.113.1" };
  const kvs = [
    BY_NAME,
    ...range(1100).map((i) => pod("guest", addressAt("10.1", i), { app: "big" })),
    service("guest/big", { clusterIP: "10.96.6.1", selector: { app: "big" } }, shared),
    service("default/small", { clusterIP: "10.96.0.20", selector: { app: "dns" } }, shared),
  ];
  const [forward, reversed] = [start(kvs), start(kvs.toReversed())];
  for (const address of ["10.96.6.1", shared.ip]) {
    assert.equal(forward.backends(address)?.length, 1000);
    assert.deepEqual(forward.backends(address), reversed.backends(address));
  }
  assert.ok(forward.backends(shared.ip)?.includes("10.65.1.1"));
});

test("a tenant's many selectors of the same pods cost it only its own backends, until it removes them", () => {
  const labels = range(10).map((i) => [`label-${i}`, "x"] as const);
  const pods = range(100).map((i) => pod("guest", addressAt("10.1", i), Object.fromEntries(labels)));
  const services = range(1000).map((i) => {
    const selector = Object.fromEntries(labels.filter((_, bit) => ((i + 1) >> bit) & 1));
    return service(`guest/s${i}`, { clusterIP: addressAt("10.97", i), selector });
  });
  const { apply, backends } = start([BY_NAME, ...pods, ...services]);
  assert.deepEqual([backends("10.97.0.0"), backends("10.96.0.10")], [[], ["10.65.1.1"]]);
  apply([BY_NAME, ...pods, ...services.slice(0, 64)]);
  assert.equal(backends("10.97.0.0")?.length, 100);
});

test("in a namespace of many ordinary Services, a new pod changes only its own address and Services", () => {
  const labelsOf = (i: number): StringMap => ({ "part-of": "shop", env: `e${i % 20}`, name: `n${Math.floor(i / 20)}` });
  const kvs = [
    BY_NAME,
    ...range(1000).map((i) => service(`shop/s${i}`, { clusterIP: addressAt("10.97", i), selector: labelsOf(i) })),
    ...range(1000).map((i) => pod("shop", addressAt("10.1", i), labelsOf(i))),
  ];
  const { apply, backends, harness } = start(kvs);
  for (const i of range(1000)) assert.deepEqual(backends(addressAt("10.97", i)), [addressAt("10.1", i)]);
  assert.deepEqual(apply([...kvs, pod("shop", "10.2.0.1", labelsOf(7))]), ["DomainTargetsUpdate"]);
  assert.deepEqual(
    harness.messages.find(({ msg }) => msg === "DomainTargetsUpdate"),
    {
      msg: "DomainTargetsUpdate",
      targets: new Map([
        ["10.2.0.1", { kind: "pod" }],
        ["10.97.0.7", { kind: "service", backends: ["10.1.0.7", "10.2.0.1"] }],
      ]),
    },
  );
});

test("a pod's address is a target only while no pod network covers it", () => {
  for (const [network, address] of [
    ["10.70.0.0/23", "10.70.1.9"],
    ["fd00:1:2:10::/60", "fd00:1:2:1f::9"],
    ["fd00:0:0:1::/64", "fd00::1:2:3:4:5"],
    ["fd00::/64", "fd00::1:2:3:4"],
  ] as const) {
    const base = [BY_NAME, workload("x", { [address.includes(":") ? "ipv6_nets" : "ipv4_nets"]: [address] }, "remote")];
    const pool = { key: { type: "IPPool", cidr: network }, value: { cidr: network } } as KV;
    const { apply, state } = start([]);
    for (const isCovered of [true, false, true]) {
      apply(isCovered ? [...base, pool] : base);
      assert.deepEqual(
        [network, address, "10.65.0.1"].map((key) => state.domainTargets.has(key)),
        [isCovered, !isCovered, true],
      );
    }
  }
});
