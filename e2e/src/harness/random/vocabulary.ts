/**
 * The names, labels, CIDRs and ports of generated clusters. The pools are small, so that most selectors and CIDRs match
 * a pod and most ports have a listener.
 */
export const NAMESPACES = ["red", "blue", "green"] as const;
type NamespaceName = (typeof NAMESPACES)[number];

/** Label keys and their possible values for pods and network sets. */
export const POD_LABELS: Readonly<Record<string, readonly string[]>> = {
  app: ["web", "web-api", "api", "db"],
  role: ["front", "back", ""],
};
export const NAMESPACE_LABELS: Readonly<Record<string, readonly string[]>> = {
  team: ["a", "b"],
  env: ["prod", "test"],
};
export const ACCOUNT_LABELS: Readonly<Record<string, readonly string[]>> = { rank: ["high", "low"] };
export const SERVICE_ACCOUNTS = ["alpha", "beta"] as const;

export const SERVICES = ["shop", "till"] as const;

/** Namespace label that keeps random ClusterNetworkPolicies from selecting the pods with fixed verdicts (guard.ts). */
export const GUARDED_LABEL = "guarded";

export const PORT_NAMES = ["http", "admin", "dns"] as const;
/** A port name that no pod defines. */
export const UNUSED_PORT_NAME = "ghost";

/** Start of the probes' source port range, which rules can match. The range is below the ephemeral ports (32768+). */
export const FIRST_SOURCE_PORT = 10_000;
export const LAST_SOURCE_PORT = 29_999;

/** A pod's name, node and initial addresses. Its labels, ServiceAccount and port names are generated randomly. */
export interface PodTemplate {
  readonly namespace: NamespaceName;
  readonly name: string;
  readonly node: "host-a" | "host-b";
  readonly addresses: readonly string[];
}

function podTemplate(
  namespace: NamespaceName,
  name: string,
  node: PodTemplate["node"],
  number: number,
  ...families: readonly (4 | 6)[]
): PodTemplate {
  const block = NAMESPACES.indexOf(namespace) + 1;
  const addresses = families.map((family) => (family === 4 ? `10.65.${block}.${number}` : `fd65::${block}:${number}`));
  return { namespace, name, node, addresses };
}

export const POD_TEMPLATES: readonly PodTemplate[] = [
  podTemplate("red", "a", "host-a", 10, 4, 6),
  podTemplate("red", "b", "host-b", 11, 4, 6),
  podTemplate("blue", "a", "host-b", 10, 4, 6),
  podTemplate("blue", "b", "host-a", 11, 4, 6),
  podTemplate("blue", "c", "host-a", 12, 4),
  podTemplate("green", "a", "host-a", 10, 6, 4),
  podTemplate("green", "b", "host-b", 11, 6),
  podTemplate("green", "c", "host-b", 12, 4, 6),
];

/** The ports that every generated pod listens on. */
export const SERVED_PORTS = [
  { protocol: "TCP", port: 80 },
  { protocol: "TCP", port: 81 },
  { protocol: "TCP", port: 8080 },
  { protocol: "UDP", port: 80 },
  { protocol: "UDP", port: 81 },
  { protocol: "SCTP", port: 80 },
] as const;

/** CIDRs for generated rules and network sets. They contain one pod, several pods, all pods or no pod. */
export const NETS: Readonly<Record<4 | 6, readonly string[]>> = {
  4: [
    ...POD_TEMPLATES.flatMap(({ addresses }) =>
      addresses.filter((text) => !text.includes(":")).map((text) => `${text}/32`),
    ),
    "10.65.1.0/24",
    "10.65.2.0/24",
    "10.65.2.8/30",
    "10.65.3.8/29",
    "10.65.0.0/16",
    "192.0.2.0/24",
    "0.0.0.0/1",
  ],
  6: [
    ...POD_TEMPLATES.flatMap(({ addresses }) =>
      addresses.filter((text) => text.includes(":")).map((text) => `${text}/128`),
    ),
    "fd65::1:0/112",
    "fd65::2:0/112",
    "fd65::3:10/127",
    "fd65::/64",
    "2001:db8::/32",
    "8000::/1",
  ],
};
/** The catch-all CIDR of each IP family. Not used in negated matches. */
export const CATCH_ALL_CIDRS: Readonly<Record<4 | 6, string>> = { 4: "0.0.0.0/0", 6: "::/0" };
