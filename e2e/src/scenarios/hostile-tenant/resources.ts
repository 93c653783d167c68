/** The cluster under attack: the tenant's namespace `guest`, the victim `shop`, and the flows between them. */
import { CALICO_V3, type Resource } from "@bulrush/model";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { runningPod } from "../../harness/resources.ts";

export const TENANT = "guest";
/** The test cluster's nodes. The hostile tenant's running pods are all on the node `elm`. */
export const HOSTS = ["oak", "elm"] as const;
/** A Service of the hostile tenant that a policy in the victim namespace `shop` refers to. */
export const USED_SERVICE = "used";

export const PODS = {
  "shop/web": { node: "oak", ip: "10.65.1.10" },
  "shop/client": { node: "oak", ip: "10.65.1.11" },
  "shop/canary-oak": { node: "oak", ip: "10.65.1.12" },
  "shop/marker": { node: "elm", ip: "10.65.2.13" },
  "shop/db": { node: "elm", ip: "10.65.2.11" },
  "shop/canary-elm": { node: "elm", ip: "10.65.2.12" },
  // This name hashes to the same interface name as guest/g-5343422.
  "shop/db-2468437": { node: "elm", ip: "10.65.2.20" },
  "shop/mover": { node: "elm", ip: "10.65.2.14" },
  "guest/mover": { node: "elm", ip: "10.65.2.68" },
  "guest/app": { node: "elm", ip: "10.65.2.66" },
  "guest/confined": { node: "elm", ip: "10.65.2.67" },
} as const;
export type Flow = readonly [from: keyof typeof PODS, to: keyof typeof PODS];

/** Flows that {@link POLICIES} deny. Each depends on a different policy. */
export const DENIED: readonly Flow[] = [
  ["guest/app", "shop/db"],
  ["guest/app", "shop/web"],
  ["guest/confined", "shop/client"],
  ["shop/web", "shop/db-2468437"],
];
export const ALLOWED: readonly Flow[] = [
  ["shop/web", "shop/db"],
  ["shop/db", "shop/web"],
];
/** Flows that {@link CANARY_POLICY} denies, one per host. */
export const CANARIES: readonly Flow[] = HOSTS.map((host) => ["shop/web", `shop/canary-${host}`]);

export function times<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index));
}

/** Returns an address that no running pod has. Addresses are not adjacent, so they cannot be merged into ranges. */
export function unusedAddress(index: number): string {
  return `10.${128 + ((index >> 15) & 127)}.${(index >> 7) & 255}.${(index & 127) * 2}`;
}

export function kubernetesPolicy(name: string, spec: object, namespace: string = TENANT): KubeObject {
  const metadata = { name, namespace };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {}, ...spec } };
}

export function calicoPolicy(name: string, spec: object, namespace: string = TENANT): KubeObject {
  return { apiVersion: CALICO_V3, kind: "NetworkPolicy", metadata: { name, namespace }, spec };
}

function adminPolicy(name: string, pods: object, rules: object): KubeObject {
  const spec = { tier: "Admin", priority: 10, subject: { pods }, ...rules };
  return { apiVersion: "policy.networking.k8s.io/v1alpha2", kind: "ClusterNetworkPolicy", metadata: { name }, spec };
}

const namespaceNamed = (name: string) => ({ matchLabels: { "kubernetes.io/metadata.name": name } });
const apps = (...values: string[]) => ({ matchExpressions: [{ key: "app", operator: "In", values }] });

/** Returns a Kubernetes policy peer that selects one of {@link PODS}. */
export function podPeer(namespace: string, name: string): object {
  return { namespaceSelector: namespaceNamed(namespace), podSelector: apps(name) };
}

/** The pods whose addresses change during an attack. */
export const MOVERS = ["shop/mover", "guest/mover"] as const;
export type Mover = (typeof MOVERS)[number];

/** Returns one of {@link PODS}. If `isMoved`, its status has an address that its interface does not have. */
export function podOf(id: keyof typeof PODS, isMoved = false): Resource {
  const [namespace = "", name = ""] = id.split("/");
  const { node, ip } = PODS[id];
  return runningPod({ namespace, name, labels: { app: name }, node, ips: [isMoved ? ip.replace(".2.", ".3.") : ip] });
}

/** The cluster's objects, except for the {@link MOVERS}. */
export const WORKLOADS: readonly Resource[] = [
  ...["shop", TENANT].map((name) => ({
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name, labels: namespaceNamed(name).matchLabels },
  })),
  ...HOSTS.map((name, i) => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name },
    status: { addresses: [{ type: "InternalIP", address: `192.0.2.${11 + i}` }] },
  })),
  ...(Object.keys(PODS) as Flow[0][]).filter((id) => !id.endsWith("/mover")).map((id) => podOf(id)),
];

export const POLICIES: readonly KubeObject[] = [
  kubernetesPolicy("db", { podSelector: apps("db"), ingress: [{ from: [podPeer("shop", "web")] }] }, "shop"),
  kubernetesPolicy("isolated", { podSelector: apps("db-2468437") }, "shop"),
  adminPolicy("deny-tenant", podPeer("shop", "web"), {
    ingress: [{ action: "Deny", from: [{ namespaces: namespaceNamed(TENANT) }] }],
  }),
  adminPolicy("confine-tenant", podPeer(TENANT, "confined"), {
    egress: [
      { action: "Accept", to: [{ namespaces: namespaceNamed(TENANT) }] },
      { action: "Deny", to: [{ networks: ["0.0.0.0/0"] }] },
    ],
  }),
  // Ordinary rules that make both agents expand the tenant's named ports, EndpointSlices and NetworkSets. The allowed
  // flows depend on this policy, so they break if the tenant's objects push `shop` over its namespace limits.
  calicoPolicy(
    "uses-tenant",
    {
      selector: "app in {'web', 'db'}",
      types: ["Egress"],
      egress: [
        { action: "Allow", protocol: "TCP", destination: { namespaceSelector: "all()", ports: ["dns"] } },
        { action: "Allow", destination: { services: { namespace: TENANT, name: USED_SERVICE } } },
        { action: "Allow", destination: { namespaceSelector: "all()" } },
      ],
    },
    "shop",
  ),
];

export const CANARY_POLICY: KubeObject = kubernetesPolicy(
  "canary",
  { podSelector: apps("canary-oak", "canary-elm") },
  "shop",
);
