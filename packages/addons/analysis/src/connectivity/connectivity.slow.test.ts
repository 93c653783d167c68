import assert from "node:assert/strict";
import { test } from "node:test";
import { labelMap } from "@bulrush/calc/testing";
import { formatKey, NETWORKING_ANNOTATION, type Update } from "@bulrush/model";
import { trafficText } from "../classes/traffic-set.ts";
import { Explainer } from "@bulrush/verdict";
import { computeConnectivity } from "./compute-connectivity.ts";
import type { ConnectivityOptions } from "./connectivity.ts";

function update(key: Update["key"], value: object | string): Update {
  return { key, path: formatKey(key), value } as Update;
}

function pod(name: string, address: string, labels: Record<string, string>, generateName?: string): Update {
  return update(
    { type: "WorkloadEndpoint", hostname: "node", orchestrator: "k8s", workload: name, endpoint: "eth0" },
    {
      state: "active",
      name: "cali1",
      profile_ids: [],
      ipv4_nets: [`${address}/32`],
      ipv6_nets: [],
      labels: labelMap(labels),
      generate_name: generateName,
    },
  );
}

function policy(name: string, selector: string, inbound: readonly object[], outbound: readonly object[]): Update {
  const allow = (rules: readonly object[]): object[] => rules.map((rule) => ({ action: "allow", ...rule }));
  return update(
    { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name },
    {
      tier: "default",
      selector,
      types: ["ingress", "egress"],
      inbound_rules: allow(inbound),
      outbound_rules: allow(outbound),
    },
  );
}

function explainerOf(updates: readonly Update[]): Explainer {
  const explainer = new Explainer();
  explainer.update(updates);
  return explainer;
}

function tcp(port: number): object {
  return { protocol: "tcp", dst_ports: [port] };
}

const SHOP = explainerOf([
  pod("shop/web-5d9c-aaaaa", "10.0.0.1", { app: "web", "pod-template-hash": "5d9c" }, "web-5d9c-"),
  pod("shop/web-77fb-bbbbb", "10.0.0.2", { app: "web", "pod-template-hash": "77fb" }, "web-77fb-"),
  pod("data/db-0", "10.0.0.3", { app: "db", primary: "yes" }, "db-"),
  pod("data/db-1", "10.0.0.4", { app: "db" }, "db-"),
  pod("ops/backup-29000000-ccccc", "10.0.0.5", { "job-name": "backup-29000000" }, "backup-29000000-"),
  policy(
    "web",
    "app == 'web'",
    [
      { ...tcp(443), src_nets: ["192.0.2.0/24"], "!src_nets": ["192.0.2.64/26"] },
      { ...tcp(7946), src_selector: "app == 'web'" },
    ],
    [{ dst_selector: "has(app)" }, { ...tcp(443), dst_domains: ["*.example.com"] }],
  ),
  policy(
    "primary",
    "has(primary)",
    [tcp(5432)].map((rule) => ({ ...rule, src_selector: "all()" })),
    [],
  ),
]);

function lines(options: ConnectivityOptions): readonly string[] {
  return computeConnectivity(SHOP, options).connections.map(
    ({ from, to, traffic, isPartial }) => `${from} > ${to}: ${trafficText(traffic)}${isPartial ? " (partial)" : ""}`,
  );
}

const INBOUND = "192.0.2.0/24 except 192.0.2.64/26 > shop/web: TCP 443";
const TO_DOMAIN = "shop/web > *.example.com: TCP 443";
const TO_DB = "shop/web > data/db[db-0]: TCP 5432";
const TO_ITSELF = "shop/web > shop/web: TCP 7946";

test("groups pods by workload, and splits a workload whose pods policy treats differently", () => {
  const { peers, connections } = computeConnectivity(SHOP);
  assert.deepEqual(
    peers.flatMap(({ id, pods }) => (pods === undefined ? [] : `${id} ${pods}`)),
    ["data/db[db-0] 1", "data/db[db-1] 1", "ops/backup 1", "shop/web 2"],
  );
  assert.deepEqual(lines({}), [INBOUND, TO_DOMAIN, TO_DB, TO_ITSELF]);
  for (const { example } of connections) assert.equal(SHOP.explain(example).verdict, "allow");
});

test("marks a connection between namespaces as partial unless all pairs of pods have it", () => {
  assert.deepEqual(lines({ groupBy: "namespace", from: "shop" }), [
    "shop > *.example.com: TCP 443",
    "shop > data: TCP 5432 (partial)",
    "shop > shop: TCP 7946",
  ]);
  assert.deepEqual(lines({ groupBy: "other-namespaces", namespaces: ["data"] }), ["shop > data/db[db-0]: TCP 5432"]);
});

test("filters by namespace, workload, pod, address and domain name", () => {
  const rows: readonly (readonly [ConnectivityOptions, readonly string[]])[] = [
    [{ namespaces: ["data"] }, [TO_DB]],
    [{ namespaces: ["ops"] }, []],
    [{ to: "data/db" }, [TO_DB]],
    [{ to: "data/db-1" }, []],
    [{ to: "10.0.0.3" }, [TO_DB]],
    [{ from: "192.0.2.1" }, [INBOUND]],
    [{ from: "192.0.2.65" }, []],
    [{ to: "API.example.com" }, [TO_DOMAIN]],
    [{ from: "shop/web-77fb-bbbbb", to: "shop" }, [TO_ITSELF]],
  ];
  for (const [options, expected] of rows) assert.deepEqual(lines(options), expected, JSON.stringify(options));
  assert.throws(() => lines({ to: "data/bd" }), { code: "FLOW_ENDPOINT_UNKNOWN" });
});

test("lists a domain name once for a workload with both IP versions", () => {
  const web = pod("shop/web", "10.0.0.1", {});
  const explainer = explainerOf([
    update(web.key, { ...(web.value as object), ipv6_nets: ["fd00::1/128"] }),
    policy("all", "all()", [], [{ ...tcp(443), dst_domains: ["example.com"] }]),
  ]);
  assert.deepEqual(
    computeConnectivity(explainer).connections.map(({ to, ipVersions }) => [to, ipVersions]),
    [["example.com", [4, 6]]],
  );
});

test("reports an incomplete result when a limit is reached", () => {
  assert.deepEqual(computeConnectivity(SHOP, { maxConnections: 4 }).incomplete, []);
  const few = computeConnectivity(SHOP, { maxConnections: 2 });
  assert.deepEqual([few.connections.length, few.incomplete], [2, ["the limit of 2 connections was reached"]]);
  assert.deepEqual(computeConnectivity(SHOP, { maxSteps: 5 }).incomplete, ["the limit of 5 steps was reached"]);
});

test("needs a number of steps that is linear in the number of isolated workloads", () => {
  const size = 1000;
  const ring = Array.from({ length: size }, (_, i) => [
    pod(`n${i}/app`, `10.1.${i >> 8}.${i & 255}`, { id: `${i}` }),
    policy(
      `p${i}`,
      `id == '${i}'`,
      [{ ...tcp(80), src_selector: `id == '${(i + 1) % size}'` }],
      [i % 2 === 0 ? {} : { dst_selector: "all()" }],
    ),
  ]);
  const { connections, incomplete } = computeConnectivity(explainerOf(ring.flat()), { maxSteps: 50 * size });
  // Each workload reaches its predecessor and every other one reaches all external addresses.
  assert.deepEqual([connections.length, incomplete], [1.5 * size, []]);
});

test("omits BGP and BFD that leave the pod network from a node in BGP mode", () => {
  const elsewhere = pod("shop/plain", "10.0.1.1", {});
  const explainer = explainerOf([
    update(
      { type: "Resource", kind: "Node", namespace: "", name: "node" },
      { kind: "Node", metadata: { name: "node", annotations: { [NETWORKING_ANNOTATION]: "BGP" } }, spec: {} },
    ),
    pod("shop/routed", "10.0.0.1", {}),
    update({ ...elsewhere.key, hostname: "other" } as Update["key"], elsewhere.value as object),
    policy("all", "all()", [{}], [tcp(179), tcp(443), { protocol: "udp", dst_ports: [3784] }]),
  ]);
  const allowed = (from: string, to: string): string[] =>
    computeConnectivity(explainer, { from, to }).connections.flatMap(
      ({ traffic }) => trafficText(traffic).match(/\d+/g) ?? [],
    );
  assert.deepEqual(allowed("shop/routed", "192.0.2.1"), ["443"]);
  assert.deepEqual(allowed("shop/routed", "shop/plain"), ["179", "443", "3784"]);
  assert.deepEqual(allowed("shop/plain", "192.0.2.1"), ["179", "443", "3784"]);
});

test("omits the tunnel packets and Service CIDR loops that nodes drop, as explain does", () => {
  const resource = (kind: string, name: string, spec: object): Update =>
    update({ type: "Resource", kind, namespace: "", name } as Update["key"], { kind, metadata: { name }, spec });
  const setting = (hostname: string, name: string, value: string): Update =>
    update({ type: "HostConfig", hostname, name }, value);
  const looping = pod("shop/looping", "10.0.1.1", {});
  const udp = { protocol: "udp", dst_ports: [53, 4789] };
  const explainer = explainerOf([
    resource("Node", "peer", { bgp: { ipv4Address: "192.168.0.2/24" } }),
    resource("BGPConfiguration", "default", { serviceClusterIPs: [{ cidr: "10.96.0.0/12" }] }),
    update({ type: "IPPool", cidr: "10.0.0.0/16" }, { cidr: "10.0.0.0/16", vxlan_mode: "always" }),
    setting("other", "ServiceLoopPrevention", "Disabled"),
    setting("peer", "ExternalNodesCIDRList", "172.16.0.0/24"),
    pod("shop/web", "10.0.0.1", {}),
    update({ ...looping.key, hostname: "other" } as Update["key"], looping.value as object),
    policy("all", "all()", [{}], [{ ...udp, dst_nets: ["192.168.0.2/31"] }, udp]),
  ]);
  const hostNetworkPods = [
    { metadata: { namespace: "ops", name: "agent" }, spec: { nodeName: "peer" }, status: { podIP: "192.168.0.2" } },
  ] as unknown as NonNullable<ConnectivityOptions["hostNetworkPods"]>;
  for (const [from, to, expected] of [
    ["10.0.0.1", "192.168.0.2", [53]],
    ["10.0.0.1", "192.168.0.3", [53, 4789]],
    ["10.0.0.1", "10.96.0.1", []],
    ["10.0.1.1", "10.96.0.1", [53, 4789]],
    ["192.0.2.1", "192.168.0.2", [53]],
    ["172.16.0.1", "192.168.0.2", [53, 4789]],
  ] as const) {
    const listed = computeConnectivity(explainer, { from, to, hostNetworkPods })
      .connections.flatMap(({ traffic }) => traffic)
      .flatMap(({ protocol, ports = [{ first: 0, last: 65_535 }] }) => (protocol === "udp" ? ports : []));
    const flow = { source: { address: from }, destination: { address: to }, protocol: "udp" };
    const actual = {
      explain: udp.dst_ports.filter((port) => explainer.explain({ ...flow, port }).verdict === "allow"),
      listed: udp.dst_ports.filter((port) => listed.some(({ first, last }) => first <= port && port <= last)),
    };
    assert.deepEqual({ from, to, ...actual }, { from, to, explain: expected, listed: expected });
  }
});
