import { builtInResources, convertResources, resourceIdentity, withAutoHostEndpoints } from "@bulrush/convert";
import { type RepositoryResource, withUpdatedBackends } from "@bulrush/analysis/repository";
import { listStored } from "@bulrush/datastore";
import {
  type HostEndpointSettings,
  hostEndpointSettingsOf,
  isControllersConfiguration,
  isPendingEndpoint,
  lookupKind,
  sameValue,
  type Key,
  type Resource,
  stateInEffect,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { CommandIo } from "../cli/io.ts";
import { type EvaluatedState, isHostPod } from "../input/cluster-state.ts";
import { asDatastore, convertManifests, NO_FILE } from "../input/manifests.ts";
import { withWriter } from "../store/with-writer.ts";
import { isOutsideState } from "./fields.ts";

/** Matches the metadata of a Namespace that the API server, Flux, Argo CD or Helm does not delete. */
const KEPT_NAMESPACE =
  /"name":"(?:default|kube-[a-z-]+)"|\/prune":"disabled"|(?:Prune|Delete)=false|resource-policy":"keep"/;

/** Matches the GlobalConfig keys that come from ClusterInformation instead of FelixConfiguration. */
const CLUSTER_INFORMATION_KEY = /^(?:ClusterGUID|ClusterInformationCreated|ClusterType|CalicoVersion|Variant)$/;

/** Resources to apply to and delete from a cluster state. */
export interface StateChange {
  readonly apply: readonly RepositoryResource[];
  readonly remove: readonly RepositoryResource[];
}

/**
 * Returns a state after a change, except that its EndpointSlices follow the pods and selectors. It merges the resources
 * and converts the result as the baseline was converted, so a change that repeats the baseline has no effect.
 *
 * @param isLive Set if the state comes from a datastore. It then has only keys, which are merged instead.
 */
export function applyChange(
  before: EvaluatedState,
  change: StateChange,
  isLive: boolean,
  io: CommandIo,
): EvaluatedState {
  const removed = change.remove.flatMap(({ resource, isAssumed }) => (isAssumed ? [] : resource));
  const deleted = new Set(removed.map(resourceIdentity));
  const namespaces = new Set<unknown>(
    removed.flatMap(({ kind, metadata }) => (kind === "Namespace" ? metadata.name : [])),
  );
  // The first definition wins, here and if two kinds convert to the same key.
  const definitions = [
    ...change.apply.filter(({ isAssumed }) => !isAssumed),
    ...before.resources.filter(
      ({ resource }) => !deleted.has(resourceIdentity(resource)) && !namespaces.has(resource.metadata.namespace),
    ),
    ...change.apply.filter(({ isAssumed, resource }) => isAssumed && resource.kind !== "EndpointSlice"),
  ];
  const byIdentity = Map.groupBy(definitions, ({ resource }) => resourceIdentity(resource));
  const resources = [...byIdentity.values()].flatMap((all) => all.slice(0, 1));
  const updates = isLive
    ? withAutoHostEndpoints(mergeKeys(before.updates, change, namespaces), settingsAfter(before, change)).updates
    : asDatastore(convertManifests({ resources, problems: [] }, io)).updates;
  return { ...before, resources, updates: withUpdatedBackends(before.updates, stateInEffect(updates, Date.now())) };
}

/** Returns the settings of a datastore's automatic host endpoints after a change. */
function settingsAfter(live: EvaluatedState, { apply, remove }: StateChange): HostEndpointSettings | undefined {
  const configurationIn = (entries: readonly RepositoryResource[]): Resource | undefined =>
    entries.map(({ resource }) => resource).find(isControllersConfiguration);
  const applied = configurationIn(apply);
  if (applied === undefined) return configurationIn(remove) ? undefined : live.hostEndpointSettings;
  // An apply keeps the opt-in that `kubectl annotate` has added.
  const annotations = { ...configurationIn(live.resources)?.metadata.annotations, ...applied.metadata.annotations };
  return hostEndpointSettingsOf({ ...applied, metadata: { ...applied.metadata, annotations } });
}

/** Returns the namespaces whose manifests a change deletes with all of their contents, unless they will be kept. */
export function deletedNamespaces(before: EvaluatedState, after: EvaluatedState): readonly string[] {
  const remaining = new Set(
    after.resources.map(({ resource: { kind, metadata } }) =>
      kind === "Namespace" ? metadata.name : metadata.namespace,
    ),
  );
  return before.resources.flatMap(({ resource: { kind, metadata }, isAssumed }) => {
    if (kind !== "Namespace" || isAssumed || remaining.has(metadata.name)) return [];
    return KEPT_NAMESPACE.test(JSON.stringify(metadata)) ? [] : metadata.name;
  });
}

/** Applies a change to key-value pairs. `namespaces` are those that it deletes. */
function mergeKeys(
  before: readonly Update[],
  change: StateChange,
  namespaces: ReadonlySet<unknown>,
): readonly Update[] {
  const replaced = new Set([...change.apply, ...change.remove].map(({ resource }) => idOf(resource)));
  const kept = before.filter(({ key }) => !replaced.has(ownerOf(key)) && !namespaces.has(namespaceOf(key)));
  const after = new Map(kept.map((update) => [update.path, update]));
  for (const { path } of convertWritten(change.remove)) after.delete(path);
  for (const update of convertWritten(change.apply)) after.set(update.path, update);
  // An assumed Namespace or ServiceAccount serves new pods only. It must not change the verdicts of existing ones.
  const profilesInUse = new Set(before.flatMap(profilesUsedBy));
  const assumed = convertResources(change.apply.filter(({ isAssumed }) => isAssumed));
  for (const update of assumed.updates) {
    const { key, path } = update;
    if (isProfile(key) && !after.has(path) && !profilesInUse.has(key.name)) after.set(path, update);
  }
  return [...after.values()];
}

function profilesUsedBy({ key, value }: Update): readonly string[] {
  if (key.type !== "WorkloadEndpoint" || isPendingEndpoint({ key, value })) return [];
  return (value as WorkloadEndpoint).profile_ids;
}

/** Adds to a live state the stored resources that have no keys, if a change has any of their kind. */
export async function withStoredVersions(
  live: EvaluatedState,
  change: readonly RepositoryResource[],
  io: CommandIo,
): Promise<EvaluatedState> {
  const lacksKeys = (entry: Pick<RepositoryResource, "resource">): boolean =>
    isHostPod(entry) || isOutsideState(entry.resource);
  const kinds = new Set(
    change.filter(lacksKeys).flatMap(({ resource }) => lookupKind(resource.apiVersion, resource.kind) ?? []),
  );
  if (kinds.size === 0) return live;
  const stored = await withWriter(io, (writer, signal) =>
    listStored(writer, [...kinds], undefined, signal, true, new Set()),
  );
  return { ...live, resources: stored.filter(lacksKeys).map(({ resource }) => ({ resource, source: NO_FILE })) };
}

/** Returns the resources that a cluster state does not have. */
export function missingFrom(state: readonly Update[], resources: readonly RepositoryResource[]): RepositoryResource[] {
  const paths = new Set(state.map(({ path }) => path));
  return resources.filter((entry) => {
    const updates = convertWritten([entry]);
    return updates.length > 0 && !updates.some(({ path }) => paths.has(path));
  });
}

function idOf({ kind, metadata }: Resource): string {
  return `${kind}/${metadata.name}`;
}

/** Returns the resource that a key comes from if a new version of that resource may lack the key, and otherwise "". */
function ownerOf(key: Key): string {
  if (key.type === "GlobalConfig") return CLUSTER_INFORMATION_KEY.test(key.name) ? "" : "FelixConfiguration/default";
  if (key.type === "HostConfig") return `FelixConfiguration/node.${key.hostname}`;
  return key.type === "HostEndpoint" ? `HostEndpoint/${key.endpoint}` : "";
}

/** Returns the namespace whose deletion also deletes a key, or "". */
function namespaceOf(key: Key): string {
  if ("namespace" in key) return key.namespace;
  if (key.type === "WorkloadEndpoint") return namespacePrefix(key.workload);
  if (key.type === "NetworkSet") return namespacePrefix(key.name);
  return "";
}

/** Returns "shop" for "shop/web", and "" for a name without a namespace. */
function namespacePrefix(name: string): string {
  return name.replace(/\/?[^/]*$/, "");
}

function isProfile(key: Key): key is Key & { readonly type: "ProfileRules" | "ProfileLabels" } {
  return key.type === "ProfileRules" || key.type === "ProfileLabels";
}

/** Converts resources to key-value pairs, omitting assumed resources and the built-in ones that conversion adds. */
function convertWritten(resources: readonly RepositoryResource[]): readonly Update[] {
  const written = resources.filter(({ isAssumed }) => !isAssumed);
  const builtIn = convertResources(builtInResources(written.map(({ resource }) => resource)));
  const defaults = new Map(builtIn.updates.map(({ path, value }) => [path, value]));
  return convertResources(written).updates.filter(({ path, value }) => {
    const defaultValue = defaults.get(path);
    return defaultValue === undefined || value === undefined || !sameValue(defaultValue, value);
  });
}
