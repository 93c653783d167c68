import type { JsonObject } from "@bulrush/model";

/** Removes top-level null fields, which are equivalent to absent fields. Returns `object` itself if it has none. */
export function withoutNulls(object: JsonObject): JsonObject {
  if (!Object.values(object).includes(null)) return object;
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== null));
}
