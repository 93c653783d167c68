/**
 * Copies an object of strings to a new Map, sorted by key in UTF-16 order. Entries in `extra` are added and take
 * precedence.
 */
export function sortedMap(
  object: Readonly<Record<string, string>>,
  extra: readonly (readonly [name: string, value: string])[] = [],
): Map<string, string> {
  const names = Object.keys(object);
  for (const [name] of extra) if (!Object.hasOwn(object, name)) names.push(name);
  names.sort();
  const out = new Map<string, string>();
  for (const name of names) out.set(name, object[name] as string);
  // The keys of `extra` are already in the map, so setting their values preserves the sort order.
  for (const [name, value] of extra) out.set(name, value);
  return out;
}
