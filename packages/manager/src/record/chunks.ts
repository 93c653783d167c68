/** Keeps a statement below both databases' limits on parameters. */
const ROWS_PER_STATEMENT = 500;

/** Splits distinct values into lists that fit in a statement, or in a message between threads. */
export function* chunks<T>(values: Iterable<T>): Generator<T[]> {
  const all = [...new Set(values)];
  for (let i = 0; i < all.length; i += ROWS_PER_STATEMENT) yield all.slice(i, i + ROWS_PER_STATEMENT);
}
