import { isObject, type JsonObject } from "@bulrush/model";

/** Returns an object's fields, or none for any other value. */
export function fieldsOf(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}
