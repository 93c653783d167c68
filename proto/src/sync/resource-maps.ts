import { isObject } from "@bulrush/model";

/**
 * Values under this prefix are Kubernetes resources, whose label maps are plain objects in memory. They are sent as
 * Maps, because encoding objects would define a new record shape for every set of label keys.
 */
const RESOURCE_PREFIX = "/calico/resources/";

/** The resource fields that have user-defined keys. */
const MAP_PATHS: readonly (readonly [string, string])[] = [
  ["metadata", "labels"],
  ["metadata", "annotations"],
  ["spec", "labelsToApply"],
  ["spec", "selector"],
];

export function isResourcePath(path: string): boolean {
  return path.startsWith(RESOURCE_PREFIX);
}

/** Returns a resource with its label objects converted to Maps. Does not modify the input; ignores non-objects. */
export function resourceToWire(value: unknown): unknown {
  return convert(value, (field) => (isObject(field) ? new Map(Object.entries(field)) : field));
}

/** Returns a decoded resource with its label Maps converted back to plain objects. */
export function resourceFromWire(value: unknown): unknown {
  return convert(value, (field) => (field instanceof Map ? Object.fromEntries(field as Map<string, unknown>) : field));
}

function convert(value: unknown, change: (field: unknown) => unknown): unknown {
  if (!isObject(value)) return value;
  let out = value;
  for (const [parentName, name] of MAP_PATHS) {
    const parent = out[parentName];
    if (!isObject(parent) || parent[name] === undefined) continue;
    const changed = change(parent[name]);
    if (changed !== parent[name]) out = { ...out, [parentName]: { ...parent, [name]: changed } };
  }
  return out;
}
