/**
 * An incident needs counts by the minute, and a check needs 30 days. Five-minute buckets for all that time would be
 * 8,640 rows per flow, so buckets are merged as they age, which leaves about 100:
 *
 * ```
 *  30 days ago           1 to 2 days ago          2 to 3 hours ago          now
 *      |──── UTC days ─────────|────── hours ────────────|──── 5 minutes ────|
 * ```
 */
import { BUCKET_MS, floorTo } from "@bulrush/proto/flows";

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const RETENTION_MS = 30 * DAY_MS;

/** The `bucket_seconds` of a total that spans several buckets. Dividing it among them would invent times. */
export const UNDATED = 0;
/** Every value of `bucket_seconds`. A statement that lists them can use the table's key to find a flow's counts. */
export const BUCKET_SECONDS: readonly number[] = [UNDATED, BUCKET_MS / 1000, HOUR_MS / 1000, DAY_MS / 1000];

/** Returns the times before which counts are kept by the hour, by the day, and not at all. */
export function cutoffsAt(nowMs: number): { hourlyMs: number; dailyMs: number; expiredMs: number } {
  return {
    hourlyMs: floorTo(nowMs - 2 * HOUR_MS, HOUR_MS),
    dailyMs: floorTo(nowMs - DAY_MS, DAY_MS),
    expiredMs: floorTo(nowMs - RETENTION_MS, DAY_MS),
  };
}

/** Returns the width, in milliseconds, of the bucket that holds `timeMs` at the time `nowMs`. */
export function bucketWidthMs(timeMs: number, nowMs: number): number {
  const { hourlyMs, dailyMs } = cutoffsAt(nowMs);
  if (timeMs >= hourlyMs) return BUCKET_MS;
  return timeMs >= dailyMs ? HOUR_MS : DAY_MS;
}
