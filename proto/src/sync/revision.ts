/** Matches a decimal safe integer with an optional etcd cluster ID, such as "1234@cdf818194e3a8c32". */
const NUMBER = /^(\d{1,15})(?:@[0-9a-f]{1,16})?$/;

/**
 * Returns the numeric value of a revision, or undefined if the revision is opaque and cannot be ordered. Comparing
 * revisions from different datastores is meaningless, and callers must tolerate that case.
 */
export function revisionNumber(revision: string): number | undefined {
  const digits = NUMBER.exec(revision)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
