import { type CodedError, truncate } from "@bulrush/base";
import { isSecretName, REDACTED } from "./redact.ts";
import type { LogFields } from "./logger.ts";

/** Nesting depth of a log field. Deeper objects are replaced by "(truncated)". */
const MAX_DEPTH = 5;
/** Entries logged of one list, map or object. A marker replaces the rest. */
const MAX_ITEMS = 100;
/** Characters logged of one string. Longer text is truncated. */
const MAX_TEXT_LENGTH = 16_384;

/**
 * Converts log fields to plain JSON data. Errors keep their message, code and stack, Maps become objects and Sets
 * become arrays. Secrets are redacted by field name. Depth and item count are limited, so cycles are safe.
 */
export function cleanFields(fields: LogFields): Record<string, unknown> {
  return cleanEntries(Object.entries(fields), 0);
}

function cleanEntries(entries: Iterable<[unknown, unknown]>, depth: number): Record<string, unknown> {
  const out: Record<string, unknown> = {};
  let count = 0;
  for (const [key, value] of entries) {
    if (value === undefined) continue;
    if (++count > MAX_ITEMS) {
      out["..."] = "more";
      break;
    }
    const name = String(key);
    out[name] = isSecretName(name) ? REDACTED : clean(value, depth + 1);
  }
  return out;
}

function clean(value: unknown, depth: number): unknown {
  switch (typeof value) {
    case "string":
      return truncate(value, MAX_TEXT_LENGTH);
    case "bigint":
      return String(value);
    case "function":
    case "symbol":
      return `(${typeof value})`;
    case "object":
      break;
    default:
      return value;
  }
  if (value === null) return null;
  if (depth > MAX_DEPTH) return "(truncated)";
  if (value instanceof Error) return cleanError(value, depth);
  if (value instanceof Map) return cleanEntries(value, depth);
  if (value instanceof Set || Array.isArray(value)) {
    const items = [...(value as Iterable<unknown>)];
    const shown = items.slice(0, MAX_ITEMS).map((item) => clean(item, depth + 1));
    return items.length > MAX_ITEMS ? [...shown, `... ${items.length - MAX_ITEMS} more`] : shown;
  }
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "Invalid date" : value.toISOString();
  if (ArrayBuffer.isView(value)) return `(${value.byteLength} bytes)`;
  return cleanEntries(Object.entries(value), depth);
}

function cleanError(error: Error, depth: number): Record<string, unknown> {
  const { name, message, code, op, data, cause, stack } = error as Partial<CodedError>;
  return cleanEntries(Object.entries({ name, message, code, op, data, cause, stack }), depth);
}
