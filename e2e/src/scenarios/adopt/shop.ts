/** The application and its traffic. Every expectation of the scenario comes from these tables. */
import assert from "node:assert/strict";
import type { Random } from "@bulrush/base";
import { DNS_LABELS } from "../../harness/real-cluster/coredns.ts";
import { domainOf, EXTERNAL, EXTERNAL_PORT } from "./outside.ts";

export interface Workload {
  /** `NAMESPACE/NAME` */
  readonly id: string;
  readonly kind: "Deployment" | "StatefulSet" | "DaemonSet" | "CronJob" | "Job";
  /** The controller's selector. Its Service selects the same, without `version`. */
  readonly labels: Readonly<Record<string, string>>;
  /** The pods answer on these ports over TCP and UDP. The first is the target of the workload's Service. */
  readonly ports: readonly number[];
  /** A UDP port on which the pods never answer. It is the UDP target of the Service. */
  readonly sinkPort?: number;
  readonly replicas?: number;
  readonly nodePort?: { readonly port: number; readonly policy: "Local" | "Cluster" };
  readonly hostNetwork?: true;
}

export const NAMESPACES: readonly string[] = ["shop", "monitoring", "ingress"];
/** The port of every Service but the headless ones. No pod listens on it. */
export const SERVICE_PORT = 80;
/** Every pod of the shop that is not a Job's serves metrics here. */
export const METRICS_PORT = 9102;
/** Closed while the traffic is observed. Every pod of the second release listens on it. */
export const SPARE_PORT = 7000;

export const DATABASE = "shop/db";
export const HOOK = "shop/migrate";
export const HOST_NETWORK = "monitoring/node-agent";
const PROMETHEUS = "monitoring/prometheus";
const SCANNER = "monitoring/scanner";
const FIRST_VERSION = "shop/reviews-v1";

/** The selector labels that `helm create` writes, and the component that tells one chart's workloads apart. */
function helmLabels(name: string, component?: string): Workload["labels"] {
  return {
    "app.kubernetes.io/name": name,
    "app.kubernetes.io/instance": "shop",
    ...(component !== undefined && { "app.kubernetes.io/component": component }),
  };
}

function inShop(name: string, ports: readonly number[], fields: Partial<Workload> = {}): Workload {
  return {
    id: `shop/${name}`,
    kind: "Deployment",
    labels: helmLabels(name),
    ports: [...ports, METRICS_PORT],
    ...fields,
  };
}

function elsewhere(id: string, port: number, fields: Partial<Workload> = {}): Workload {
  return { id, kind: "Deployment", labels: { app: id.replace(/.*\//, "") }, ports: [port], ...fields };
}

/** As in Istio's conventions, each version is a Deployment with the version in its selector. */
const reviews = (version: string): Workload =>
  inShop(`reviews-${version}`, [9080], { labels: { app: "reviews", version } });

/** The workloads that run while the traffic is observed. The 16 of the shop belong to its chart. */
export const WORKLOADS: readonly Workload[] = [
  inShop("gateway", [8443], { kind: "DaemonSet", nodePort: { port: 30_443, policy: "Local" } }),
  inShop("admin", [8081], { nodePort: { port: 30_081, policy: "Cluster" } }),
  inShop("web", [8080], { replicas: 2 }),
  inShop("catalog", [9000]),
  // The guide shows the labels of these two.
  inShop("cart", [7070], { labels: { app: "cart" } }),
  inShop("cache", [6379], { labels: { app: "cache" } }),
  reviews("v1"),
  inShop("orders", [9000], { labels: helmLabels("orders", "api") }),
  inShop("orders-worker", [], { labels: helmLabels("orders", "worker") }),
  inShop("payments", [50_051]),
  inShop("shipping", [50_051]),
  inShop("queue", [5672]),
  inShop("statsd", [8126], { sinkPort: 8125 }),
  inShop("db", [5432], { kind: "StatefulSet", replicas: 2 }),
  inShop("report", [], { kind: "CronJob", ports: [] }),
  inShop("migrate", [], { kind: "Job", ports: [] }),
  elsewhere("ingress/controller", 8443),
  elsewhere(PROMETHEUS, 9090),
  elsewhere(HOST_NETWORK, 9100, { kind: "DaemonSet", hostNetwork: true }),
  // It has the labels of shop/web, and the namespace of Prometheus.
  elsewhere(SCANNER, 8080, { labels: helmLabels("web") }),
];
/** Ships after the draft is confirmed. */
export const NEXT_VERSION: Workload = reviews("v2");
const ALL_WORKLOADS = [...WORKLOADS, NEXT_VERSION];
const DNS = elsewhere("kube-system/coredns", 53, { labels: DNS_LABELS });

/** Connections from every pod of a workload, or from an external host. */
export interface Call {
  readonly from: string;
  readonly to: string;
  readonly protocol: "tcp" | "udp";
  /** The port on which the destination listens. */
  readonly port: number;
  /** The DNS name of the Service or host, the node port on every node, or every address of the destination in one family. */
  readonly via: "name" | "node-port" | "ipv4" | "ipv6";
}

function call(from: string, to: string, port: number, via: Call["via"], protocol: Call["protocol"] = "tcp"): Call {
  return { from, to, protocol, port, via };
}

/** One connection, which stays open and silent. */
export const LONG_LIVED: Call = call("shop/orders-worker", "shop/queue", 5672, "name");
/** Datagrams that get no answer. */
export const ONE_WAY: Call = call("shop/web", "shop/statsd", 8125, "name", "udp");
/** The part of a port scan that is refused. The one open port that it finds is in {@link CALLS}. */
export const SCAN: readonly Call[] = ["shop/web", "shop/cart"].flatMap((to) =>
  [21, 22, 23, 25, 80, 443, 3306, SPARE_PORT].map((port) => call(SCANNER, to, port, "ipv4")),
);
/** The chart's own policy denies this call. */
export const DENIED_BY_CHART: Call = call(SCANNER, DATABASE, 5432, "ipv4");

/** The answered calls that are observed. */
export const CALLS: readonly Call[] = [
  call("customer", "shop/gateway", 8443, "node-port"),
  call("customer", "shop/admin", 8081, "node-port"),
  call("ingress/controller", "shop/web", 8080, "ipv4"),
  call("shop/gateway", "shop/web", 8080, "name"),
  call("shop/admin", "shop/orders", 9000, "name"),
  call("shop/web", "shop/catalog", 9000, "name"),
  call("shop/web", "shop/cart", 7070, "name"),
  call("shop/web", "shop/orders", 9000, "name"),
  call("shop/web", FIRST_VERSION, 9080, "name"),
  call("shop/web", "shop/statsd", 8126, "name"),
  call(FIRST_VERSION, "shop/catalog", 9000, "name"),
  call("shop/catalog", DATABASE, 5432, "name"),
  call("shop/cart", "shop/cache", 6379, "ipv6"),
  call("shop/orders", "shop/queue", 5672, "name"),
  call("shop/orders", "shop/shipping", 50_051, "name"),
  call("shop/orders-worker", "shop/payments", 50_051, "name"),
  LONG_LIVED,
  call("shop/payments", "bank", EXTERNAL_PORT, "name"),
  call("shop/shipping", "warehouse", EXTERNAL_PORT, "ipv4"),
  call("shop/shipping", "warehouse", EXTERNAL_PORT, "ipv6"),
  call(DATABASE, DATABASE, 5432, "ipv4"),
  call("shop/statsd", PROMETHEUS, 9090, "name", "udp"),
  call("shop/statsd", HOST_NETWORK, 9100, "ipv4"),
  call("shop/report", DATABASE, 5432, "name"),
  call("shop/report", "backups", EXTERNAL_PORT, "name"),
  call(HOOK, DATABASE, 5432, "name"),
  call(HOST_NETWORK, "shop/catalog", METRICS_PORT, "ipv4"),
  call(SCANNER, "shop/web", METRICS_PORT, "ipv4"),
  ...WORKLOADS.filter(({ ports }) => ports.includes(METRICS_PORT)).map(({ id }) =>
    call(PROMETHEUS, id, METRICS_PORT, "ipv4"),
  ),
];

/** The next version has the calls of the first. Its clients dial its pods, because the Service may pick either version. */
export const NEXT_CALLS: readonly Call[] = CALLS.flatMap((each): Call | Call[] => {
  if (each.from === FIRST_VERSION) return { ...each, from: NEXT_VERSION.id };
  return each.to === FIRST_VERSION ? { ...each, to: NEXT_VERSION.id, via: "ipv4" } : [];
});

/** Returns calls as policy sees them: with their DNS lookups, and from a node if kube-proxy replaces the source. */
export function connectionsOf(calls: readonly Call[]): Call[] {
  return calls.flatMap((each) => {
    if (each.via === "name") return [each, call(each.from, DNS.id, 53, "ipv4", "udp")];
    const isMasqueraded = each.via === "node-port" && workloadOf(each.to).nodePort?.policy === "Cluster";
    return isMasqueraded ? [each, { ...each, from: HOST_NETWORK }] : each;
  });
}

export function workloadOf(id: string): Workload {
  return ALL_WORKLOADS.find((each) => each.id === id) ?? assert.fail(`No workload ${id}`);
}

export function isInShop(id: string): boolean {
  return id.startsWith("shop/");
}

/** Returns whether `id` names a workload whose pods run once and exit. */
export function isJob(id: string): boolean {
  return !(id in EXTERNAL) && workloadOf(id).kind.endsWith("Job");
}

/** Removes the number of a Job's run from its name. */
export function withoutRun(id: string): string {
  return id.replace(/-\d+$/, "");
}

/** Returns the `NAMESPACE/NAME` of a workload's Service, which all of its versions share. */
export function serviceOf(id: string): string {
  return id.replace(/-v\d+$/, "");
}

/** Returns the `HOST:PORT` of a call by name. */
export function namedTarget({ to, port }: Call): string {
  if (to in EXTERNAL) return `${domainOf(to)}:${port}`;
  const isHeadless = workloadOf(to).kind === "StatefulSet";
  return `${serviceOf(to).split("/").reverse().join(".")}:${isHeadless ? port : SERVICE_PORT}`;
}

export function describeCall({ from, to, protocol, port }: Call): string {
  return `${from} -> ${to} ${protocol}/${port}`;
}

/** Returns whether a call may succeed although it was never observed. */
function mayBeOpen({ from, to, protocol, port }: Call): boolean {
  if (protocol !== "tcp" || to in EXTERNAL) return false;
  // The chart's policy stays in effect.
  if (to === DATABASE) return port === METRICS_PORT ? from.startsWith("monitoring/") : port === 5432 && isInShop(from);
  // A node port that outside clients use may admit any source.
  const { nodePort, ports } = workloadOf(to);
  return nodePort !== undefined && port === ports[0];
}

/**
 * Returns `count` different calls that the application never makes: one to and one from each workload of the shop, the
 * near misses, and then random ones.
 */
export function unobservedCalls(count: number, random: Random): Call[] {
  const legitimate = [...CALLS, ...NEXT_CALLS];
  const pods = ALL_WORKLOADS.filter(({ hostNetwork }) => !hostNetwork);
  const servers = pods.filter(({ id }) => !isJob(id));
  const betweenPods = legitimate.filter(
    ({ from, to }) => from !== PROMETHEUS && [from, to].every((end) => pods.some(({ id }) => id === end)),
  );
  // The other end has no policy, so only the workload's own isolation can deny these.
  const isolation = [
    ...pods.map(({ id }) => call(id, SCANNER, SPARE_PORT, "ipv4")),
    ...servers.map(({ id }) => call(SCANNER, id, SPARE_PORT, "ipv4")),
  ];
  const nearMisses = [
    call("shop/orders", "shop/payments", 50_051, "name"),
    DENIED_BY_CHART,
    call("shop/payments", "stranger", EXTERNAL_PORT, "name"),
    call("shop/payments", "backups", EXTERNAL_PORT, "name"),
    call("shop/payments", "bank", SPARE_PORT, "name"),
    call("shop/web", "bank", EXTERNAL_PORT, "name"),
    call("shop/shipping", "stranger", EXTERNAL_PORT, "ipv4"),
    call("shop/shipping", "customer", EXTERNAL_PORT, "ipv6"),
    call("shop/gateway", SCANNER, 8080, "name"),
    call("ingress/controller", DATABASE, 5432, "ipv4"),
    // One Service selects all of these, and the scanner has reached only one.
    ...servers.flatMap(({ id }) => (isInShop(id) ? call(SCANNER, id, METRICS_PORT, "ipv4") : [])),
    ...betweenPods.flatMap(({ from, to, port, protocol }) => [
      call(from, to, SPARE_PORT, "ipv4", protocol),
      call(from, to, port, "ipv4", protocol === "tcp" ? "udp" : "tcp"),
      call(SCANNER, to, port, "ipv4", protocol),
    ]),
  ];
  const others = pods.flatMap((from) =>
    servers
      .filter((to) => to !== from)
      .flatMap((to) => [...to.ports, SPARE_PORT].map((port) => call(from.id, to.id, port, "ipv4")))
      .flatMap((each): Call[] => [each, { ...each, via: "ipv6" }]),
  );
  const shuffled = others.map((each) => ({ each, rank: random() })).sort((a, b) => a.rank - b.rank);
  const taken = new Set(legitimate.map(describeCall));
  const chosen: Call[] = [];
  for (const each of [...isolation, ...nearMisses, ...shuffled.map((entry) => entry.each)]) {
    if (!taken.has(describeCall(each)) && [each.from, each.to].some(isInShop) && !mayBeOpen(each)) chosen.push(each);
    taken.add(describeCall(each));
  }
  assert.ok(chosen.length >= count);
  return chosen.slice(0, count);
}
