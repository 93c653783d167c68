import { isObject } from "../v3/json-object.ts";
import type { Key } from "./key.ts";
import { formatKey, legacyTierOf, parseKey } from "./path.ts";

/** A received key-value pair, upgraded to the current format. The value has not been validated. */
export interface ParsedKV {
  readonly key: Key;
  /** The canonical path of the key. */
  readonly path: string;
  readonly value: unknown;
}

/**
 * Parses the path of a key-value pair, or returns undefined if the path is unknown. For a legacy policy path, copies
 * the tier from the path to the value.
 */
export function readKV(path: string, value: unknown): ParsedKV | undefined {
  const key = parseKey(path);
  if (key === undefined) return undefined;
  const tier = key.type === "Policy" ? legacyTierOf(path) : undefined;
  if (tier === undefined) return { key, path: path.startsWith("/") ? path : formatKey(key), value };
  return { key, path: formatKey(key), value: isObject(value) ? { ...value, tier } : value };
}
