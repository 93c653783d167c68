import { builtInResources, convertResources } from "@bulrush/convert";
import { type RepositoryResource, withUpdatedBackends } from "@bulrush/analysis/repository";
import {
  isPendingEndpoint,
  sameValue,
  type Key,
  type Resource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";

/** Resources to apply to and delete from a cluster state. */
export interface StateChange {
  readonly apply: readonly RepositoryResource[];
  readonly remove: readonly RepositoryResource[];
}

/**
 * Returns the key-value pairs after a change. Keys that the change does not mention are preserved, except that
 * EndpointSlices follow the pods and selectors.
 */
export function applyChange(before: readonly Update[], change: StateChange): readonly Update[] {
  const replaced = new Set([...change.apply, ...change.remove].map(({ resource }) => idOf(resource)));
  const deleted = new Set(change.remove.flatMap(({ resource, isAssumed }) => (isAssumed ? [] : idOf(resource))));
  const kept = before.filter(({ key }) => !replaced.has(ownerOf(key)) && !deleted.has(`Namespace/${namespaceOf(key)}`));
  const after = new Map(kept.map((update) => [update.path, update]));
  for (const { path } of convertWritten(change.remove)) after.delete(path);
  for (const update of convertWritten(change.apply)) after.set(update.path, update);
  // An assumed Namespace or ServiceAccount serves new pods only. It must not change the verdicts of existing ones.
  const profilesInUse = new Set(
    before.flatMap(({ key, value }) =>
      key.type === "WorkloadEndpoint" && !isPendingEndpoint({ key, value })
        ? (value as WorkloadEndpoint).profile_ids
        : [],
    ),
  );
  for (const update of convertResources(change.apply.filter(({ isAssumed }) => isAssumed)).updates)
    if (isProfile(update.key) && !after.has(update.path) && !profilesInUse.has(update.key.name))
      after.set(update.path, update);
  return withUpdatedBackends(before, [...after.values()]);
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
  if (key.type === "GlobalConfig") return "FelixConfiguration/default";
  if (key.type === "HostConfig") return `FelixConfiguration/node.${key.hostname}`;
  return key.type === "HostEndpoint" ? `HostEndpoint/${key.endpoint}` : "";
}

/** Returns the namespace whose deletion also deletes a key, or "". */
function namespaceOf(key: Key): string {
  const name = key.type === "WorkloadEndpoint" ? key.workload : key.type === "NetworkSet" ? key.name : "";
  return "namespace" in key ? key.namespace : name.replace(/\/?[^/]*$/, "");
}

function isProfile(key: Update["key"]) {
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
