/** The times on which agents and the manager must agree, so that every count lands in the right bucket. */

/** The width of the finest buckets of the flow record. They start at multiples of it, in Unix milliseconds. */
export const BUCKET_MS = 300_000;

/** The longest time for which an agent holds the repeats of an allowed flow, as long as its uploads succeed. */
export const MAX_REPEAT_DELAY_MS = 300_000;

/** Returns the start of the bucket of a given width that contains a time. All three are in milliseconds. */
export function floorTo(timeMs: number, widthMs: number): number {
  return Math.floor(timeMs / widthMs) * widthMs;
}
