import { formatIssue, validateV1 } from "@bulrush/model";
import type { KeyValue } from "../v1/converter.ts";

// Size limits that ensure the sync protocol can carry every key-value pair. Typha's wire-agreement test checks them
// against the protocol's own limits.

/** Size of one value. A larger value is rejected as unsendable. */
const MAX_VALUE_BYTES = 15 * 1024 * 1024;
/** Characters in a key's path. A longer key is rejected as unsendable. */
const MAX_PATH_LENGTH = 2048;
/** Nesting depth of a value. A deeper value is rejected as unsendable. */
const MAX_DEPTH = 32;
/** Fields of one object. A value with a larger object is rejected as unsendable. */
const MAX_FIELDS = 65_535;
const NUMBER_BYTES = 9;
const STRING_HEADER_BYTES = 5;
/**
 * Bytes counted for each array or object. This deliberately overestimates the encoded header, so that a value within
 * the size limit is also within the sync protocol's limit on the number of arrays and objects.
 */
const CONTAINER_BYTES = 36;
/**
 * Size above which a policy is validated again after conversion. Conversion combines selectors, and only in a policy
 * this large can the combined selector exceed the agent's limits.
 */
const REVALIDATE_BYTES = 512 * 1024;

/**
 * Returns an upper bound of a v1 value's encoded size in bytes. Throws a RangeError if the key or value exceeds the
 * sync protocol's limits, or if agents would reject it.
 */
export function checkSendable({ key, value }: KeyValue, path: string): number {
  if (path.length > MAX_PATH_LENGTH) throw new RangeError(`The key exceeds ${MAX_PATH_LENGTH} characters`);
  const bytes = encodedBytes(value, 0);
  if (bytes > REVALIDATE_BYTES && key.type === "Policy") {
    const [issue] = validateV1(key, value);
    if (issue !== undefined) throw new RangeError(formatIssue(issue));
  }
  return bytes;
}

const NOT_ASCII = /[\u0080-\uffff]/;

/** Caches the size of the last map, because consecutive replicas of a pod share one map of labels. */
let lastMap: { readonly map: object | undefined; readonly bytes: number } = { map: undefined, bytes: 0 };

/** Returns an upper bound of a value's encoded size. Throws as soon as a part exceeds a limit. */
function encodedBytes(value: unknown, depth: number): number {
  if (typeof value === "string") return stringBytes(value);
  if (typeof value !== "object" || value === null) return NUMBER_BYTES;
  if (depth >= MAX_DEPTH) throw new RangeError("The value is nested too deeply");
  if (value instanceof Map) return mapBytes(value, depth);
  return Array.isArray(value) ? arrayBytes(value, depth) : objectBytes(value as Record<string, unknown>, depth);
}

function stringBytes(text: string): number {
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  const bytesPerUnit = NOT_ASCII.test(text) ? 3 : 1;
  return withinLimit(STRING_HEADER_BYTES + text.length * bytesPerUnit);
}

function mapBytes(map: ReadonlyMap<unknown, unknown>, depth: number): number {
  if (map === lastMap.map) return lastMap.bytes;
  const bytes = arrayBytes([...map.keys(), ...map.values()], depth);
  lastMap = { map, bytes };
  return bytes;
}

function arrayBytes(entries: readonly unknown[], depth: number): number {
  let bytes = CONTAINER_BYTES;
  for (let i = 0; i < entries.length; i++) bytes = withinLimit(bytes + encodedBytes(entries[i], depth + 1));
  return bytes;
}

function objectBytes(object: Readonly<Record<string, unknown>>, depth: number): number {
  let bytes = CONTAINER_BYTES;
  let fields = 0;
  for (const name in object) {
    if (++fields > MAX_FIELDS) throw new RangeError(`An object has more than ${MAX_FIELDS} fields`);
    if (name === "__keys__") throw new RangeError(`The field name ${name} is reserved`);
    const fieldBytes = stringBytes(name) + encodedBytes(object[name], depth + 1);
    bytes = withinLimit(bytes + fieldBytes);
  }
  return bytes;
}

function withinLimit(bytes: number): number {
  if (bytes > MAX_VALUE_BYTES) throw new RangeError(`The value exceeds ${MAX_VALUE_BYTES} bytes`);
  return bytes;
}
