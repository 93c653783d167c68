import { isObject, type JsonObject } from "@bulrush/model";

/** Returns the object at a path, or an empty object if there is none. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = path.reduce((parent, field) => (isObject(parent) ? parent[field] : undefined), value);
  return isObject(found) ? found : {};
}

/** Returns the string at a path, or undefined if there is none or it is empty. */
export function stringAt(value: unknown, ...path: readonly string[]): string | undefined {
  const found = objectAt(value, ...path.slice(0, -1))[path.at(-1) ?? ""];
  return typeof found === "string" && found !== "" ? found : undefined;
}
