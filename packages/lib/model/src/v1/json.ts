import { compareStrings } from "@bulrush/base";
import { isObject } from "../v3/json-object.ts";
import type { Key } from "./key.ts";
import type { Value } from "./value.ts";

/** The names of fields that hold a Map, at any depth of a v1 value. */
const MAP_FIELDS: ReadonlySet<string> = new Set(["labels", "annotations"]);

function toPlain(_name: string, value: unknown): unknown {
  return value instanceof Map ? Object.fromEntries([...value].sort(([a], [b]) => compareStrings(a, b))) : value;
}

/** Serializes a v1 value in Calico's JSON format, with label maps as objects sorted by key. */
export function formatValue(value: Value): string {
  return JSON.stringify(value, toPlain);
}

/** Converts a v1 value to plain JSON data, with objects instead of Maps. */
export function plainValue(value: Value): unknown {
  return JSON.parse(formatValue(value));
}

/**
 * Converts parsed JSON to a v1 value, with Maps for labels and annotations. v3 resources are returned unchanged. The
 * value is not validated; see `validateV1`.
 */
export function valueFromPlain(key: Key, plain: unknown): Value {
  if (key.type === "Resource") return plain as Value;
  if (key.type === "ProfileLabels") return toMap(plain) as Value;
  return withMaps(plain) as Value;
}

function toMap(plain: unknown): unknown {
  return isObject(plain) ? new Map(Object.entries(plain)) : plain;
}

function withMaps(plain: unknown): unknown {
  if (Array.isArray(plain)) return plain.map(withMaps);
  if (plain === null || typeof plain !== "object") return plain;
  return Object.fromEntries(
    Object.entries(plain).map(([name, value]) => [name, MAP_FIELDS.has(name) ? toMap(value) : withMaps(value)]),
  );
}
