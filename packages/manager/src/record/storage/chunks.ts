const CHUNK_SIZE = 500;

/** Splits a list into parts that are small enough to load, or to pass between threads, in one step. */
export function* chunks<T>(values: readonly T[]): Generator<T[]> {
  for (let i = 0; i < values.length; i += CHUNK_SIZE) yield values.slice(i, i + CHUNK_SIZE);
}
