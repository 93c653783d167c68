import { compareStrings } from "@bulrush/base";

/** Serializes a value as JSON, writing Sets as arrays and Maps as objects sorted by key, with null for undefined. */
export function formatJson(value: unknown, indent?: number): string {
  return JSON.stringify(value, replacer, indent);
}

/** Converts a value to plain JSON data, turning Maps into objects and Sets into arrays. */
export function plainJson(value: unknown): unknown {
  return JSON.parse(formatJson(value) ?? "null");
}

function replacer(_name: string, value: unknown): unknown {
  if (value instanceof Map) {
    const keys = [...(value as Map<string, unknown>).keys()].sort(compareStrings);
    return Object.fromEntries(keys.map((key) => [key, value.get(key) ?? null]));
  }
  if (value instanceof Set) return [...(value as Set<unknown>)];
  return value;
}
