// A spread argument, as in `list.push(...items)`, overflows the stack at about 120,000 items. These functions do not.

/** Appends the items of each source to `target`. */
export function pushAll<T>(target: T[], ...sources: readonly Iterable<NoInfer<T>>[]): void {
  for (const source of sources) for (const item of source) target.push(item);
}

/** Returns the smallest value, or Infinity if there is none. */
export function minOf(values: readonly number[]): number {
  return values.reduce((a, b) => Math.min(a, b), Infinity);
}

/** Returns the largest value, or -Infinity if there is none. */
export function maxOf(values: readonly number[]): number {
  return values.reduce((a, b) => Math.max(a, b), -Infinity);
}

/** Returns true if the list exists and has an item. */
export function isNonEmpty<T>(list: readonly T[] | undefined | null): list is readonly T[] {
  return list !== undefined && list !== null && list.length > 0;
}
