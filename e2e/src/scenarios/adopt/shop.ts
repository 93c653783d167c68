/** The application and its traffic. Every expectation of the scenario comes from these tables. */
import assert from "node:assert/strict";
import type { Random } from "@bulrush/base";
import { type DualStack, hostAddresses } from "../../harness/real-cluster/addresses.ts";
import { DNS_LABELS } from "../../harness/real-cluster/coredns.ts";

export interface Workload {
  /** `NAMESPACE/NAME` */
  readonly id: string;
  readonly kind: "Deployment" | "StatefulSet" | "DaemonSet" | "CronJob";
  readonly labels: Readonly<Record<string, string>>;
  /** The pods listen on these ports over TCP and UDP. The first is the target of the workload's Service. */
  readonly ports: readonly number[];
  readonly replicas?: number;
  readonly nodePort?: { readonly port: number; readonly policy: "Local" | "Cluster" };
  readonly hostNetwork?: true;
}

function workload(id: string, ports: readonly number[], fields: Partial<Workload> = {}): Workload {
  return { id, kind: "Deployment", labels: { app: id.replace(/.*\//, "") }, ports, ...fields };
}

/** The labels of two workloads of one Helm chart, which only the component tells apart. */
const orders = (component: string): Workload["labels"] => ({
  "app.kubernetes.io/name": "orders",
  "app.kubernetes.io/component": component,
});

export const CRON_JOB = "shop/report";
export const HOST_NETWORK = "monitoring/node-agent";

export const WORKLOADS: readonly Workload[] = [
  workload("shop/gateway", [8443], { kind: "DaemonSet", nodePort: { port: 30_443, policy: "Local" } }),
  workload("shop/admin", [8081], { nodePort: { port: 30_081, policy: "Cluster" } }),
  workload("shop/web", [8080, 9102], { replicas: 2 }),
  workload("shop/catalog", [9000, 9102]),
  workload("shop/cart", [7070]),
  workload("shop/orders", [9000], { labels: orders("api") }),
  workload("shop/orders-worker", [], { labels: orders("worker") }),
  workload("shop/payments", [50_051]),
  workload("shop/cache", [6379]),
  workload("shop/queue", [5672]),
  workload("shop/statsd", [8125]),
  workload("shop/db", [5432], { kind: "StatefulSet", replicas: 2 }),
  workload(CRON_JOB, [], { kind: "CronJob" }),
  workload("monitoring/prometheus", [9090]),
  workload(HOST_NETWORK, [9100], { kind: "DaemonSet", hostNetwork: true }),
  // It has the labels of shop/web, and the namespace of Prometheus.
  workload("monitoring/impostor", [8080], { labels: { app: "web" } }),
];
export const DNS: Workload = workload("kube-system/coredns", [53], { labels: DNS_LABELS });

/** Hosts outside the cluster. All listen on {@link EXTERNAL_PORT} and {@link SPARE_PORT}. */
export const EXTERNAL: Readonly<Record<string, DualStack>> = {
  customer: hostAddresses(2),
  bank: hostAddresses(3),
  stranger: hostAddresses(4),
};
export const EXTERNAL_PORT = 443;
/** The port of every Service but the headless one. No pod listens on it. */
export const SERVICE_PORT = 80;
/** Closed while the traffic is observed. Every replacement pod listens on it. */
export const SPARE_PORT = 7000;

/** Connections from every pod of a workload, or from an external host. */
export interface Call {
  readonly from: string;
  readonly to: string;
  readonly protocol: "tcp" | "udp";
  /** The port on which the destination listens. */
  readonly port: number;
  /** The Service's DNS name, its node port on every node, or every address of the destination in one family. */
  readonly via: "name" | "node-port" | "ipv4" | "ipv6";
}

function call(from: string, to: string, port: number, via: Call["via"], protocol: Call["protocol"] = "tcp"): Call {
  return { from, to, protocol, port, via };
}

/** One connection, which stays open and silent. */
export const LONG_LIVED: Call = call("shop/orders-worker", "shop/queue", 5672, "name");
export const UNANSWERED: Call = call("shop/web", "shop/db", SPARE_PORT, "ipv4");

export const CALLS: readonly Call[] = [
  call("customer", "shop/gateway", 8443, "node-port"),
  call("customer", "shop/admin", 8081, "node-port"),
  call("shop/gateway", "shop/web", 8080, "name"),
  call("shop/admin", "shop/orders", 9000, "name"),
  call("shop/web", "shop/catalog", 9000, "name"),
  call("shop/web", "shop/cart", 7070, "name"),
  call("shop/web", "shop/orders", 9000, "name"),
  call("shop/web", "shop/statsd", 8125, "name", "udp"),
  call("shop/catalog", "shop/db", 5432, "name"),
  call("shop/cart", "shop/cache", 6379, "ipv6"),
  call("shop/orders", "shop/queue", 5672, "name"),
  call("shop/orders-worker", "shop/payments", 50_051, "name"),
  LONG_LIVED,
  call("shop/payments", "bank", EXTERNAL_PORT, "ipv4"),
  call("shop/payments", "bank", EXTERNAL_PORT, "ipv6"),
  call("shop/db", "shop/db", 5432, "ipv4"),
  call("shop/statsd", "monitoring/prometheus", 9090, "name"),
  call("shop/statsd", HOST_NETWORK, 9100, "ipv4"),
  call(CRON_JOB, "shop/db", 5432, "name"),
  call(CRON_JOB, "shop/catalog", 9000, "name"),
  call("monitoring/prometheus", "shop/web", 9102, "ipv4"),
  call(HOST_NETWORK, "shop/catalog", 9102, "ipv4"),
];

/** {@link CALLS} as policy sees them: with their DNS lookups, and from a node if kube-proxy replaces the source. */
export const CONNECTIONS: readonly Call[] = CALLS.flatMap((each) => {
  if (each.via === "name") return [each, call(each.from, DNS.id, 53, "ipv4", "udp")];
  const isMasqueraded = each.via === "node-port" && workloadOf(each.to).nodePort?.policy === "Cluster";
  return isMasqueraded ? [each, { ...each, from: HOST_NETWORK }] : each;
});

export function workloadOf(id: string): Workload {
  return WORKLOADS.find((each) => each.id === id) ?? assert.fail(`No workload ${id}`);
}

export function isInShop(id: string): boolean {
  return id.startsWith("shop/");
}

export function describeCall({ from, to, protocol, port }: Call): string {
  return `${from} -> ${to} ${protocol}/${port}`;
}

/** Returns `count` different calls that the application never makes: the near misses, and then random ones. */
export function unobservedCalls(count: number, random: Random): Call[] {
  const pods = WORKLOADS.filter(({ hostNetwork }) => !hostNetwork);
  const servers = pods.filter(({ id }) => id !== CRON_JOB);
  const betweenPods = CALLS.filter(({ from, to }) => [from, to].every((end) => pods.some(({ id }) => id === end)));
  const nearMisses = [
    UNANSWERED,
    call("shop/payments", "stranger", EXTERNAL_PORT, "ipv4"),
    call("shop/payments", "customer", EXTERNAL_PORT, "ipv6"),
    call("shop/payments", "bank", SPARE_PORT, "ipv4"),
    call("shop/web", "bank", EXTERNAL_PORT, "ipv4"),
    call("shop/orders", "shop/payments", 50_051, "name"),
    call("shop/gateway", "monitoring/impostor", 8080, "name"),
    ...betweenPods.flatMap(({ from, to, port, protocol }) => [
      call(from, to, SPARE_PORT, "ipv4", protocol),
      call(from, to, port, "ipv4", protocol === "tcp" ? "udp" : "tcp"),
      call("monitoring/impostor", to, port, "ipv4", protocol),
    ]),
  ];
  const others = pods.flatMap((from) =>
    servers
      .filter((to) => to !== from)
      .flatMap((to) => [...to.ports, SPARE_PORT].map((port) => call(from.id, to.id, port, "ipv4")))
      .flatMap((each): Call[] => [each, { ...each, via: "ipv6" }]),
  );
  const shuffled = others.map((each) => ({ each, rank: random() })).sort((a, b) => a.rank - b.rank);
  const taken = new Set(CALLS.map(describeCall));
  const chosen: Call[] = [];
  for (const each of [...nearMisses, ...shuffled.map((entry) => entry.each)]) {
    // The target of a node port admits any source.
    const isPublic = CALLS.some(({ to, port, via }) => via === "node-port" && to === each.to && port === each.port);
    const isDenied = isInShop(each.from) || (isInShop(each.to) && !isPublic);
    if (isDenied && !taken.has(describeCall(each))) chosen.push(each);
    taken.add(describeCall(each));
  }
  assert.ok(chosen.length >= count);
  return chosen.slice(0, count);
}
