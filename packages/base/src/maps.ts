/** Sets the value of a key, or deletes the key if `value` is undefined. */
export function setOrDelete<K, V>(map: Map<K, V>, key: K, value: V | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

/** Adds `change` to a count, and returns the result. A count of zero has no entry. */
export function addCount<K>(counts: Map<K, number>, key: K, change: number): number {
  const next = (counts.get(key) ?? 0) + change;
  setOrDelete(counts, key, next || undefined);
  return next;
}

/** Returns the value of a key, after inserting the result of `create` if the map has none. */
export function getOrInsert<K, V>(
  map: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: K,
  create: () => NoInfer<V>,
): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}
