import { getOrInsert } from "@bulrush/base";
import { labelMatcher } from "@bulrush/calc";
import { convertResources, type ManifestResource } from "@bulrush/convert";
import {
  type HostEndpoint,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  type NetworkSet,
  type ProfileLabels,
  type Resource,
  type Tier,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import { explainMismatch, parseSelector } from "@bulrush/selector";

type Labels = ReadonlyMap<string, string>;
type KeyValue = Pick<Update, "key" | "value">;

/** A workload endpoint, host endpoint or network set that a selector can match. */
interface Member {
  readonly kind: "workload" | "host" | "set";
  /** Labels of the endpoint or network set, including labels inherited from profiles. */
  readonly labels: Labels;
  readonly ports: readonly { readonly name: string; readonly protocol: string }[];
  /** The name of a network set that has domain names. */
  readonly domainSet?: string | undefined;
}

/** The stored objects that resources are linted against. They get no warnings themselves. */
export interface StoredObjects {
  /** The namespace to which the endpoints, sets and policies are limited, or "" for the whole cluster. */
  readonly namespace: string;
  /** The objects in v1 form, without those that the resources replace. */
  readonly values: readonly KeyValue[];
}

/** The endpoints, network sets and tiers that policies are linted against. */
export interface LintInventory {
  /** Where the members come from, for messages. */
  readonly place: "the manifests" | "the namespace" | "the cluster";
  /** Endpoints and network sets. Includes every pod without hostNetwork, even if it is unscheduled or completed. */
  readonly members: readonly Member[];
  readonly hostNetwork: readonly Member[];
  /** Whether the manifests contain any pod or endpoint. Selector matches are checked only if they do. */
  readonly hasEndpoints: boolean;
  /** Whether every pod's Namespace is in the manifests, so that namespace selectors can be checked. */
  readonly hasAllNamespaces: boolean;
  readonly tiers: ReadonlyMap<string, Tier>;
  /** Whether the manifests define any Tier, or the stored tiers are known. */
  readonly definesTiers: boolean;
  /** Returns the indexes in `members` that a selector matches, or undefined for an invalid selector. */
  select(selector: string): ReadonlySet<number> | undefined;
  /**
   * Returns whether the manifests have an endpoint in a namespace that a selector covers. Otherwise, the endpoints that
   * the selector is meant for may be elsewhere in the cluster.
   */
  hasEndpointsInScope(selector: string): boolean;
  /** Returns whether a selector matches any host-network pod. */
  matchesHostNetwork(selector: string): boolean;
}

/** Returns the indexes in `members` to which a policy with this selector applies, which excludes network sets. */
export function selectEndpoints(inventory: LintInventory, selector: string): number[] {
  return [...(inventory.select(selector) ?? [])].filter((index) => inventory.members[index]?.kind !== "set");
}

/** Collects and indexes the endpoints, network sets and tiers in the manifests and among the stored objects. */
export function buildInventory(
  resources: readonly ManifestResource[],
  converted: readonly Update[],
  stored?: StoredObjects,
): LintInventory {
  const updates = [...converted, ...(stored?.values ?? [])];
  const profiles = new Map<string, ProfileLabels>();
  const tiers = new Map<string, Tier>();
  for (const { key, value } of updates) {
    if (key.type === "ProfileLabels") profiles.set(key.name, value as ProfileLabels);
    else if (key.type === "Tier") tiers.set(key.name, value as Tier);
  }
  const members: Member[] = [];
  const add = (list: Member[], { key, value }: KeyValue): void => {
    if (value === undefined) return;
    if (key.type === "WorkloadEndpoint") list.push(endpoint("workload", value as WorkloadEndpoint, profiles));
    else if (key.type === "HostEndpoint") list.push(endpoint("host", value as HostEndpoint, profiles));
    else if (key.type === "NetworkSet") {
      const { labels, profile_ids = [], allowedEgressDomains } = value as NetworkSet;
      const domainSet = allowedEgressDomains && key.name;
      list.push({ kind: "set", labels: withInherited(labels, profile_ids, profiles), ports: [], domainSet });
    }
  };
  const pods = resources
    .map(({ resource }) => resource)
    .filter(({ apiVersion, kind }) => apiVersion === "v1" && kind === "Pod");
  const isKubernetesPod = ({ key }: KeyValue): boolean => key.type === "WorkloadEndpoint" && key.orchestrator === "k8s";
  for (const update of updates) if (pods.length === 0 || !isKubernetesPod(update)) add(members, update);
  const hostNetwork: Member[] = [];
  // Most pods have an endpoint already, and converting one again costs as much as all of its other checks.
  const endpoints = new Map(
    converted.filter(isKubernetesPod).map((update) => [(update.key as { workload: string }).workload, update]),
  );
  const withoutEndpoint: Resource[] = [];
  for (const pod of pods) {
    const { namespace = "default", name } = pod.metadata;
    const update = endpoints.get(`${namespace}/${name}`);
    if (update === undefined || isOnHostNetwork(pod)) withoutEndpoint.push(pod);
    else add(members, update);
  }
  for (const [isHostNetwork, group] of Map.groupBy(withoutEndpoint, isOnHostNetwork))
    for (const update of convertResources(group.map(asRunning)).updates.filter(isKubernetesPod))
      add(isHostNetwork ? hostNetwork : members, update);
  const namespaces = new Set(
    resources.flatMap(({ resource }) => (resource.kind === "Namespace" ? [resource.metadata.name] : [])),
  );
  const selectHostNetwork = labelMatcher(hostNetwork.map(({ labels }) => labels));
  return {
    place: stored === undefined ? "the manifests" : stored.namespace === "" ? "the cluster" : "the namespace",
    members,
    hostNetwork,
    hasEndpoints: hostNetwork.length > 0 || members.some(({ kind }) => kind !== "set"),
    hasAllNamespaces:
      !stored?.namespace &&
      pods.every(({ metadata: { namespace = "default" } }) => namespace === "default" || namespaces.has(namespace)),
    tiers,
    definesTiers: stored !== undefined || resources.some(({ resource }) => resource.kind === "Tier"),
    select: labelMatcher(members.map(({ labels }) => labels)),
    hasEndpointsInScope: scopeCheck(members),
    matchesHostNetwork: (selector) => (selectHostNetwork(selector)?.size ?? 0) > 0,
  };
}

function scopeCheck(members: readonly Member[]): LintInventory["hasEndpointsInScope"] {
  // The endpoints of a namespace inherit the same labels from it, so one stands for all.
  const samples = new Map(
    members.filter(({ kind }) => kind !== "set").map(({ labels }) => [labels.get(NAMESPACE_LABEL), labels]),
  );
  const results = new Map<string, boolean>();
  const check = (text: string): boolean => {
    const selector = parseSelector(text);
    const named = selector.restrictions.get(NAMESPACE_LABEL)?.mustHaveOneOfValues;
    const candidates = named?.flatMap((name) => samples.get(name) ?? []) ?? [...samples.values()];
    return candidates.some((labels) =>
      explainMismatch(selector, labels).every(
        ({ label = "" }) => label !== NAMESPACE_LABEL && !label.startsWith(NAMESPACE_LABEL_PREFIX),
      ),
    );
  };
  return (text) => getOrInsert(results, text, () => check(text));
}

function endpoint(
  kind: "workload" | "host",
  { labels, profile_ids, ports = [] }: WorkloadEndpoint | HostEndpoint,
  profiles: ReadonlyMap<string, Labels>,
): Member {
  return {
    kind,
    labels: withInherited(labels, profile_ids, profiles),
    ports: ports.map(({ name, protocol }) => ({ name, protocol: String(protocol).toLowerCase() })),
  };
}

/** As in the calculation graph, an own label takes precedence, and then that of the first profile. */
function withInherited(own: Labels, profileIds: readonly string[], profiles: ReadonlyMap<string, Labels>): Labels {
  const inherited = profileIds.toReversed().flatMap((id) => [...(profiles.get(id) ?? [])]);
  return new Map([...inherited, ...own]);
}

function isOnHostNetwork({ spec }: Resource): boolean {
  return (spec as { readonly hostNetwork?: unknown } | undefined)?.hostNetwork === true;
}

/** Returns a copy of a pod that is scheduled and running, so that any pod manifest converts to an endpoint. */
function asRunning(pod: Resource): Resource {
  const { name, namespace, labels } = pod.metadata;
  return {
    ...pod,
    metadata: { name, ...(namespace !== undefined && { namespace }), ...(labels !== undefined && { labels }) },
    spec: { ...(pod.spec as object), nodeName: "node", hostNetwork: false },
    status: { phase: "Running", podIP: "192.0.2.1" },
  };
}
