import { convertResources, type ManifestResource } from "@bulrush/convert";
import { sameValue, type Update } from "@bulrush/model";

/** Resources to apply to and delete from a cluster state. */
export interface StateChange {
  readonly apply: readonly ManifestResource[];
  readonly remove: readonly ManifestResource[];
}

/** Returns the key-value pairs after a change. Keys that the change does not mention are preserved. */
export function applyChange(before: readonly Update[], change: StateChange): readonly Update[] {
  const after = new Map(before.map((update) => [update.path, update]));
  for (const { path } of convertWithoutDefaults(change.remove)) after.delete(path);
  for (const update of convertWithoutDefaults(change.apply)) after.set(update.path, update);
  return [...after.values()];
}

/** Converts resources to key-value pairs, omitting the built-in defaults that conversion always adds. */
function convertWithoutDefaults(resources: readonly ManifestResource[]): readonly Update[] {
  const defaults = new Map(convertResources([]).updates.map(({ path, value }) => [path, value]));
  return convertResources(resources).updates.filter(({ path, value }) => {
    const defaultValue = defaults.get(path);
    return defaultValue === undefined || value === undefined || !sameValue(defaultValue, value);
  });
}
