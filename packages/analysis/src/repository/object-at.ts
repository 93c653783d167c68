import { isObject, type JsonObject } from "@bulrush/model";

/** Returns the object at a path, or an empty object if there is none. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = path.reduce((parent, field) => (isObject(parent) ? parent[field] : undefined), value);
  return isObject(found) ? found : {};
}
