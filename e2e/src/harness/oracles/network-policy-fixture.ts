import type { Resource } from "@bulrush/model";
import type { Cell } from "../lab/cells.ts";
import { type ClusterState, isAllowed, type Labels, type Pod, type Port } from "./network-policy-evaluator.ts";

const HOSTS = ["host-a", "host-b"] as const;

/** Every pod listens on these ports. With eight pods, they make 392 flows, which the prober sends in one batch. */
const PORTS = [
  { protocol: "TCP", port: 7000 },
  { protocol: "TCP", port: 7001 },
  { protocol: "TCP", port: 7100 },
  { protocol: "UDP", port: 7000 },
  { protocol: "UDP", port: 7100 },
  { protocol: "SCTP", port: 7000 },
  { protocol: "SCTP", port: 7001 },
] as const satisfies readonly Port[];

/** Port names by the pod's role. A name can mean another number or another protocol in another pod, or nothing. */
const PORT_NAMES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  frontend: { "TCP/7000": "http", "TCP/7100": "stats" },
  backend: { "TCP/7001": "http", "UDP/7100": "stats", "SCTP/7000": "signal" },
  storage: { "TCP/7000": "sql", "UDP/7000": "stats", "SCTP/7001": "signal" },
};

/** Creates a pod from its `namespace/name`. */
export function fixturePod(id: string, ip: string, labels: Labels): Pod {
  const [namespace = "", name = ""] = id.split("/");
  const ports = PORTS.map((port) => {
    const portName = PORT_NAMES[labels["role"] ?? ""]?.[`${port.protocol}/${port.port}`];
    return portName === undefined ? port : { ...port, name: portName };
  });
  return { namespace, name, ip, labels, ports };
}

/**
 * The cluster in which every NetworkPolicy case starts. It is irregular on purpose: labels are missing or empty, one
 * value is a prefix of another, pods have the labels of namespaces and the reverse, and addresses lie on both sides
 * of block boundaries.
 */
export const FIXTURE: ClusterState = {
  namespaces: {
    orders: { env: "prod", team: "sales" },
    ledger: { env: "prod", team: "finance", "example.com/audited": "" },
    sandbox: { env: "prod-copy", role: "backend" },
  },
  pods: [
    fixturePod("orders/web", "10.65.4.1", { role: "frontend", track: "stable" }),
    fixturePod("orders/api", "10.65.4.127", { role: "backend", track: "stable-next" }),
    fixturePod("orders/db", "10.65.4.128", { role: "storage", "example.com/backup": "" }),
    fixturePod("orders/job", "10.65.4.254", {}),
    fixturePod("ledger/api", "10.65.5.1", { role: "backend", track: "stable" }),
    fixturePod("ledger/db", "10.65.5.130", { role: "storage", track: "stable" }),
    fixturePod("sandbox/web", "10.65.6.1", { role: "frontend", track: "canary" }),
    fixturePod("sandbox/shell", "10.65.6.2", { env: "prod", team: "finance" }),
  ],
  policies: [],
};

/**
 * Returns the Nodes, Namespaces, Pods and NetworkPolicies of a cluster. A pod's address determines which of two hosts
 * it runs on, so that every case has both same-host and cross-host flows.
 */
export function resourcesOf({ namespaces, pods, policies }: ClusterState): Resource[] {
  return [
    ...HOSTS.map((name, i) => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
    })),
    ...Object.entries(namespaces).map(([name, labels]) => ({
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name, labels: { ...labels, "kubernetes.io/metadata.name": name } },
    })),
    ...pods.map(({ namespace, name, labels, ip, ports }) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, labels },
      spec: {
        nodeName: HOSTS[ip.split(".").reduce((sum, octet) => sum + Number(octet), 0) % HOSTS.length],
        containers: [{ name: "main", ports: ports.map(({ port, ...rest }) => ({ ...rest, containerPort: port })) }],
      },
      status: { phase: "Running", podIPs: [{ ip }] },
    })),
    ...policies.map(({ namespace, name, spec }) => ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name, namespace },
      spec,
    })),
  ];
}

/** Returns the expected verdict of every flow from a pod to a port of another pod. */
export function cellsOf(state: ClusterState): Cell[] {
  return state.pods.flatMap((source) =>
    state.pods
      .filter((destination) => destination !== source)
      .flatMap((destination) =>
        destination.ports.map(({ protocol, port }) => ({
          from: `${source.namespace}/${source.name}`,
          to: `${destination.namespace}/${destination.name}`,
          protocol,
          port,
          connects: isAllowed(state, source, destination, { protocol, port }),
        })),
      ),
  );
}
