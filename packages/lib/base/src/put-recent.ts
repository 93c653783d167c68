/** Makes the entry the most recent one, and evicts the least recent one if the map exceeds `limit`. */
export function putRecent<V>(map: Map<string, V>, key: string, value: V, limit: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > limit) map.delete(map.keys().next().value ?? "");
}
