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
  if (value === undefined) {
    value = create();
    map.set(key, value);
  }
  return value;
}

/** Adds `member` to the set stored under `key`, and returns the set's new size. */
export function addMember<K, V>(sets: Map<K, Set<V>>, key: K, member: V): number {
  const set = getOrInsert(sets, key, () => new Set());
  set.add(member);
  return set.size;
}

/** Removes `member` from the set stored under `key`, and deletes the set if it is empty. Returns the set's new size. */
export function removeMember<K, V>(sets: Map<K, Set<V>>, key: K, member: V): number {
  const set = sets.get(key);
  set?.delete(member);
  if (set?.size === 0) sets.delete(key);
  return set?.size ?? 0;
}
