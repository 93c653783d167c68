import figures from "./reference.json" with { type: "json" };

/** Returns a recorded measurement of Calico's Typha from reference.json, by table name and key path. */
export function reference(table: keyof typeof figures, ...keys: readonly (string | number)[]): number {
  let value: unknown = figures[table];
  for (const key of keys) value = (value as Readonly<Record<string, unknown>>)[String(key)];
  return value as number;
}
