/**
 * The objects that the scenario writes, and the flows that show which version of each a node enforces.
 *
 * ```
 *   outsider ──> server (on each node) ──> peer     The outsider and the peer are pods of a node without an agent.
 *            └─> bystander (on each node)
 * ```
 */
import type { Resource } from "@bulrush/model";
import { calico, runningPod } from "../../harness/resources.ts";
import type { Flow } from "./history.ts";

const NAMESPACE = "world";
/** The addresses of the pods that have no agent. */
export const REMOTE = { outsider: "10.65.9.1", peer: "10.65.9.2" } as const;

function pod(name: string, role: string, ip: string, node = "remote"): Resource {
  return runningPod({ namespace: NAMESPACE, name, labels: { role }, node, ips: [ip] });
}

function policy(name: string, role: string, rules: { ingress?: object[]; egress?: object[] }): Resource {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: NAMESPACE },
    spec: { podSelector: { matchLabels: { role } }, ...rules },
  };
}

const udp = (...ports: number[]): object => ({ ports: ports.map((port) => ({ protocol: "UDP", port })) });
const withRole = (role: string): object[] => [{ podSelector: { matchLabels: { role } } }];
const fromSet = (set: string, port: number): object => ({
  action: "Allow",
  protocol: "UDP",
  source: { selector: `set == '${set}'` },
  destination: { ports: [port] },
});
const globalPolicy = (name: string, ingress: object[]): Resource =>
  calico("GlobalNetworkPolicy", name, { selector: "role == 'server'", types: ["Ingress"], ingress });
const networkSet = (name: string, nets: string[]): Resource =>
  calico("GlobalNetworkSet", name, { nets }, { set: name });
const ballast = (size: number): Resource[] => [
  networkSet(
    "ballast",
    Array.from({ length: size }, (_, i) => `10.99.${i}.${size}/32`),
  ),
  globalPolicy(
    "ballast",
    Array.from({ length: size }, (_, i) => fromSet("ballast", 9000 + size + i)),
  ),
];

/** The resources of each state of each object. The first state is the initial one. */
export const OBJECTS: Readonly<Record<string, Readonly<Record<string, readonly Resource[]>>>> = {
  fixed: {
    fixed: [
      policy("fixed", "server", {
        ingress: [udp(7000), { ports: [{ protocol: "TCP", port: 7000 }] }, { from: withRole("friend"), ...udp(8040) }],
        egress: [{ to: withRole("cache") }],
      }),
      globalPolicy("fixed", [fromSet("guests", 8030)]),
    ],
  },
  policy: Object.fromEntries(
    [8001, 8002, 8003].map((port) => [port, [policy("policy", "server", { ingress: [udp(8000, port)] })]]),
  ),
  grant: { present: [policy("grant", "server", { ingress: [udp(8010)] })], absent: [] },
  isolation: { absent: [], present: [policy("isolation", "bystander", {})] },
  set: { member: [networkSet("guests", [`${REMOTE.outsider}/32`])], other: [networkSet("guests", ["10.98.0.0/24"])] },
  label: { friend: [pod("outsider", "friend", REMOTE.outsider)], other: [pod("outsider", "other", REMOTE.outsider)] },
  // Two pods take turns with one address.
  owner: { cache: [pod("cache", "cache", REMOTE.peer)], vault: [pod("vault", "vault", REMOTE.peer)] },
  // No flow depends on the last two objects. One lengthens an apply, and the other keeps the Pod watch busy.
  ballast: { small: ballast(1), medium: ballast(40), large: ballast(80) },
  job: { absent: [], present: [pod("job", "job", "10.65.9.3")] },
};

/** States that allow and deny the most. Pods come last, so that they have the highest revision. */
export const OPEN = { grant: "present", isolation: "absent", set: "member", label: "friend", owner: "cache" };
export const CLOSED = { grant: "absent", isolation: "present", set: "other", label: "other", owner: "vault" };

/**
 * Returns objects of another namespace that its write rate alone would hold for five minutes, because each address
 * could join a thousand IP sets. The last object is not held, and so takes the agents' positions beyond the others.
 */
export function backlogResources(): Resource[] {
  const inNamespace = (namespace: string, resource: Resource): Resource => ({
    ...resource,
    metadata: { ...resource.metadata, namespace },
  });
  const ingress = Array.from({ length: 1000 }, (_, i) => fromSet(`unused-${i}`, 9000));
  const nets = Array.from({ length: 2000 }, (_, i) => `10.97.${i >> 7}.${(i & 127) * 2}/32`);
  const flood = [
    calico("NetworkPolicy", "flood", { ingress }),
    ...Array.from({ length: 30 }, (_, i) => calico("NetworkSet", `flood-${i}`, { nets })),
  ];
  const later = calico("NetworkSet", "later", { nets: ["10.97.255.0/24"] });
  return [...flood.map((resource) => inNamespace("default", resource)), inNamespace(NAMESPACE, later)];
}

/** Returns the namespace, and the Node and pods of each of `nodes`. */
export function nodeResources(nodes: readonly string[]): Resource[] {
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } },
    ...nodes.flatMap((name, i) => [
      {
        apiVersion: "v1",
        kind: "Node",
        metadata: { name },
        status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
      },
      ...["server", "bystander"].map((role, j) => pod(`${role}-${name}`, role, `10.65.${i + 1}.${j + 1}`, name)),
    ]),
  ];
}

/** A flow with its endpoints, each a key of {@link REMOTE} or a pod as `namespace/name`. */
export interface ProbedFlow extends Flow {
  readonly from: string;
  readonly to: string;
  readonly port: number;
}

export function flowsOf(node: string): ProbedFlow[] {
  const endpoint = (role: string): string => (role in REMOTE ? role : `${NAMESPACE}/${role}-${node}`);
  const flow = (object: string, allowedIn: string[], port: number, kind: Flow["kind"] = "new", to = "server") => {
    const from = to === "peer" ? "server" : "outsider";
    const name = `${object}, ${kind} to ${to}:${port}`;
    return { name, node, object, allowedIn, kind, from: endpoint(from), to: endpoint(to), port };
  };
  return [
    flow("fixed", ["fixed"], 7000, "tcp"),
    flow("fixed", ["fixed"], 7000, "udp"),
    flow("fixed", [], 7001, "udp"),
    flow("policy", ["8001", "8002", "8003"], 8000),
    ...[8001, 8002, 8003].map((port) => flow("policy", [String(port)], port)),
    flow("policy", [], 8004),
    flow("grant", [OPEN.grant], 8010),
    flow("isolation", [OPEN.isolation], 8020, "new", "bystander"),
    flow("set", [OPEN.set], 8030),
    flow("label", [OPEN.label], 8040),
    flow("owner", [OPEN.owner], 6000, "new", "peer"),
    flow("owner", [OPEN.owner], 6001, "udp", "peer"),
  ];
}
