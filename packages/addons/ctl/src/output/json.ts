import { printable } from "@bulrush/base";
import { compareStrings } from "@bulrush/base";

/** The characters that JSON allows in a string, but on which a terminal acts. Their escapes have the same value. */
const LEFT_RAW = /[\u007f-\u009f\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Serializes a value as JSON, writing Sets as arrays and Maps as objects sorted by key, with null for undefined. */
export function formatJson(value: unknown, indent?: number): string {
  return JSON.stringify(value ?? null, replacer, indent).replace(LEFT_RAW, printable);
}

/** Converts a value to plain JSON data, turning Maps into objects and Sets into arrays. */
export function plainJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value, replacer) ?? "null");
}

function replacer(_name: string, value: unknown): unknown {
  if (value instanceof Map) {
    const keys = [...(value as Map<string, unknown>).keys()].sort(compareStrings);
    return Object.fromEntries(keys.map((key) => [key, value.get(key) ?? null]));
  }
  if (value instanceof Set) return [...(value as Set<unknown>)];
  return value;
}
