import { readFileSync } from "node:fs";
import { replaceFile } from "@bulrush/base/files";
import { isObject, type JsonObject } from "@bulrush/model";

/** Returns an object's fields, or none for any other value. */
export function fieldsOf(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

/** Returns the fields of a JSON file, or none if it is missing or corrupt. */
export function readFields(file: string): JsonObject {
  try {
    return fieldsOf(JSON.parse(readFileSync(file, "utf8")));
  } catch {
    return {};
  }
}

/** Replaces a JSON file atomically. Only its owner can read it. */
export function writeFields(file: string, fields: JsonObject): Promise<void> {
  return replaceFile(file, JSON.stringify(fields), { mode: 0o600 });
}
