/** Compares strings by UTF-16 code units, so that the sort order does not depend on the locale. */
export function compareStrings(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
