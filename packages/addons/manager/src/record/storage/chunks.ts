/** Splits a list into parts that are small enough to load, or to pass between threads, in one step. */
export function* chunks<T>(values: readonly T[], size = 500): Generator<T[]> {
  for (let i = 0; i < values.length; i += size) yield values.slice(i, i + size);
}
