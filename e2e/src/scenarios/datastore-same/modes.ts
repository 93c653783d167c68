import { MANUAL_PREFIX, ORCHESTRATOR } from "./kinds.ts";

/** A datastore type. "kubernetes" covers both Calico API groups. */
export type Mode = "kubernetes" | "etcdv3" | "file";

/** The state of a syncer: v1 values by path. */
export type State = ReadonlyMap<string, unknown>;

interface Difference {
  /** The datastore type whose output is expected to differ from the file datastore's output. */
  readonly mode: Mode;
  readonly paths: RegExp;
  /** Maps a file datastore entry to its equivalent in this datastore. If unset, the entry must be absent. */
  readonly transform?: (path: string, value: unknown) => readonly [path: string, value: unknown];
  readonly reason: string;
}

const V3 = "/calico/resources/v3/projectcalico\\.org";

/** The intended differences between datastore types. All other syncer output must be identical. */
export const DIFFERENCES: readonly Difference[] = [
  {
    mode: "etcdv3",
    paths: /^\/calico\/v1\/policy\/KubernetesNetworkPolicy\//,
    transform: (path, value) => [
      path.replace(/KubernetesNetworkPolicy\/(.*)\/(.*)$/, "NetworkPolicy/$1/knp.default.$2"),
      Object.fromEntries(Object.entries(value as object).filter(([field]) => field !== "annotations")),
    ],
    reason:
      "a controller copies Kubernetes network policies to etcd with the prefix knp.default, without their rule numbers",
  },
  {
    mode: "etcdv3",
    paths: /^\/calico\/v1\/policy\/KubernetesClusterNetworkPolicy\//,
    reason: "ClusterNetworkPolicies are not copied to etcd",
  },
  {
    mode: "etcdv3",
    paths: new RegExp(`^${V3}/kubernetes(?:services|endpointslices)/`),
    reason: "Services and EndpointSlices are not copied to etcd",
  },
  {
    mode: "kubernetes",
    paths: new RegExp(`^(?:/calico/v1/policy/profile|${V3}/profiles)/${MANUAL_PREFIX}`),
    reason: "the Kubernetes datastore derives all profiles from namespaces and service accounts",
  },
  {
    mode: "kubernetes",
    paths: new RegExp(`^/calico/v1/host/[^/]*/workload/${ORCHESTRATOR}/`),
    reason: "the Kubernetes datastore derives all workload endpoints from pods",
  },
  {
    mode: "kubernetes",
    paths: /^\/calico\/v1\/config\/ClusterType$/,
    transform: (path, value) => [path, `${String(value)},kdd`],
    reason: "initializing a Kubernetes datastore appends kdd to the cluster type",
  },
];

/** Keys that exist in only one datastore type before the scenario writes anything. */
const BUILT_IN_KEYS: readonly Pick<Difference, "mode" | "paths" | "reason">[] = [
  {
    mode: "kubernetes",
    paths: new RegExp(
      `^(?:/calico/v1/policy/profile|${V3}/profiles)/kns\\.(?:default|kube-system|kube-public|kube-node-lease)(?:/|$)`,
    ),
    reason: "the API server creates the system namespaces",
  },
  {
    mode: "kubernetes",
    paths: new RegExp(`^${V3}/kubernetes(?:services|endpointslices)/default/kubernetes$`),
    reason: "the API server creates the kubernetes Service",
  },
];

/**
 * Derives the expected contents of another datastore type from the contents of the file datastore, by applying the
 * known differences between them. Adds each difference that was applied to `used`.
 */
export function expectedStateFor(mode: Mode, file: State, used: Set<Difference>): Map<string, unknown> {
  const expected = new Map<string, unknown>();
  for (const [path, value] of file) {
    const difference = DIFFERENCES.find((candidate) => candidate.mode === mode && candidate.paths.test(path));
    if (difference === undefined) {
      expected.set(path, value);
      continue;
    }
    used.add(difference);
    const entry = difference.transform?.(path, value);
    if (entry !== undefined) expected.set(...entry);
  }
  return expected;
}

/** Returns `state` without the datastore type's built-in keys. */
export function withoutBuiltIns(mode: Mode, state: State): Map<string, unknown> {
  const builtIns = BUILT_IN_KEYS.filter((candidate) => candidate.mode === mode);
  return new Map([...state].filter(([path]) => !builtIns.some(({ paths }) => paths.test(path))));
}
