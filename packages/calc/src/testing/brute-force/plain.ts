/** JSON-compatible data with sorted object keys, so that equal values serialize identically. */
export type Plain = string | number | boolean | null | readonly Plain[] | { readonly [field: string]: Plain };

/** Results of {@link plainRule}, which need no further normalization. */
const plainRules = new WeakSet<object>();

/**
 * Normalizes a value for comparison. Converts maps to objects and sets to sorted arrays, and omits undefined fields.
 */
export function plain(value: unknown): Plain {
  if (typeof value === "object" && value !== null && plainRules.has(value)) return value as Plain;
  if (value === null || typeof value === "string" || typeof value === "number" || typeof value === "boolean")
    return value;
  if (Array.isArray(value)) return value.map(plain);
  if (value instanceof Set) return [...value].map(String).sort();
  const entries: [string, unknown][] =
    value instanceof Map
      ? [...value].map(([key, fieldValue]) => [String(key), fieldValue])
      : Object.entries(value as object);
  return Object.fromEntries(
    entries
      .filter(([, fieldValue]) => fieldValue !== undefined)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, fieldValue]) => [key, plain(fieldValue)]),
  );
}

/**
 * Normalizes a rule for comparison. Omits empty fields, sorts IP set IDs and drops the rule ID, which `ruleIds` checks.
 */
export function plainRule(rule: object): Plain {
  const { rule_id: _, ...fields } = rule as Record<string, unknown>;
  const entries = Object.entries(fields)
    .filter(([, value]) => value !== undefined && value !== "" && !(Array.isArray(value) && value.length === 0))
    .map(([name, value]) => [name, name.endsWith("_ids") ? (value as string[]).toSorted() : value]);
  const out = plain(Object.fromEntries(entries));
  plainRules.add(out as object);
  return out;
}
