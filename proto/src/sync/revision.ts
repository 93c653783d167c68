/** A datastore revision, with one number for each resource type that a kind derives from. A missing number is 0. */
export type Revision = readonly number[];

/** Parses a driver's revision, such as "12", "12/345" or "12@cluster". An opaque part counts as 0. */
export function parseRevision(text: string): Revision {
  return text.split("/").map((part) => Number.parseInt(/^\d{1,15}(?=$|@)/.exec(part)?.[0] ?? "0", 10));
}

/** Returns true if any number of `revision` is lower than the corresponding number of `other`. */
export function isOlder(revision: Revision, other: Revision): boolean {
  return other.some((number, i) => (revision[i] ?? 0) < number);
}

/** Returns the lowest revision that is not older than either argument. */
export function newest(a: Revision, b: Revision): Revision {
  return (a.length < b.length ? b : a).map((_, i) => Math.max(a[i] ?? 0, b[i] ?? 0));
}
