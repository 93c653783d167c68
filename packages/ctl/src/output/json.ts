import { compareStrings } from "@bulrush/base";

/** Serializes a value as JSON, writing Maps as objects sorted by key and Sets as arrays. */
export function formatJson(value: unknown, indent?: number): string {
  return JSON.stringify(value, replacer, indent);
}

/** Converts a value to plain JSON data, turning Maps into objects and Sets into arrays. */
export function plainJson(value: unknown): unknown {
  return JSON.parse(formatJson(value) ?? "null");
}

function replacer(_name: string, value: unknown): unknown {
  if (value instanceof Map)
    return Object.fromEntries([...(value as Map<string, unknown>)].sort(([a], [b]) => compareStrings(a, b)));
  if (value instanceof Set) return [...(value as Set<unknown>)];
  return value;
}
