/** A JSON object of unknown contents. */
export type JsonObject = Record<string, unknown>;

/** Returns whether a value is a JSON object, as opposed to a primitive, null, an array or a Map. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Map);
}

/** Returns the fields of a JSON object. Any other value has none. */
export function fieldsOf(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

/** Returns whether an optional field has a value. `null` means absent. */
export function isPresent<T>(value: T): value is NonNullable<T> {
  return value !== undefined && value !== null;
}
