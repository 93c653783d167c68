import { builtInResources, convertResources } from "@bulrush/convert";
import { type RepositoryResource, withUpdatedBackends } from "@bulrush/analysis/repository";
import { isPendingEndpoint, sameValue, type Update, type WorkloadEndpoint } from "@bulrush/model";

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
  const after = new Map(before.map((update) => [update.path, update]));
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
