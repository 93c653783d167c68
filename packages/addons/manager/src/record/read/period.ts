import { floorTo, type FlowQuery } from "@bulrush/proto/flows";
import { bucketWidthMs, cutoffsAt } from "../storage/buckets.ts";
import { FOREVER_MS } from "../storage/schema.ts";

/** Includes `fromMs`, and excludes `toMs`. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Returns the whole buckets that a query touches. A bucket cannot be divided, so this is the period that is counted.
 * A period that reaches the present has no end, because a node's clock may be slightly ahead.
 */
export function countedPeriod({ sinceMs = 0, untilMs = FOREVER_MS }: FlowQuery, nowMs: number): Period {
  const startMs = Math.max(sinceMs, cutoffsAt(nowMs).expiredMs);
  const fromMs = floorTo(startMs, bucketWidthMs(startMs, nowMs));
  const toMs = untilMs <= startMs ? fromMs : bucketEndMs(untilMs - 1, nowMs);
  return { fromMs, toMs: toMs > nowMs ? FOREVER_MS : toMs };
}

/** Returns the start of each bucket of a period that has an end. The first start is that of the period. */
export function bucketStarts({ fromMs, toMs }: Period, nowMs: number): number[] {
  const starts = [fromMs];
  for (let ms = bucketEndMs(fromMs, nowMs); ms < toMs; ms = bucketEndMs(ms, nowMs)) starts.push(ms);
  return starts;
}

function bucketEndMs(timeMs: number, nowMs: number): number {
  const widthMs = bucketWidthMs(timeMs, nowMs);
  return floorTo(timeMs, widthMs) + widthMs;
}
