import { tryParseJson } from "@bulrush/base";
import { readOrEmpty, replaceFile } from "@bulrush/base/files";
import { isObject, type JsonObject } from "@bulrush/model";

/** Returns an object's fields, or none for any other value. */
export function fieldsOf(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

/** Returns the fields of a JSON file, or none if it is missing or corrupt. */
export function readFields(file: string): JsonObject {
  return fieldsOf(tryParseJson(readOrEmpty(file)));
}

/** Replaces a JSON file atomically. Only its owner can read it. */
export function writeFields(file: string, fields: JsonObject): Promise<void> {
  return replaceFile(file, JSON.stringify(fields), { mode: 0o600 });
}
