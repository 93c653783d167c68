/** The record's buckets widen with age, so their counts cannot be compared. This module turns them into rates. */
import { BUCKET_MS, type Connection, type FlowRecord } from "@bulrush/proto/flows";

const MINUTE_MS = 60_000;
/** One call in a bucket's first second is not 60 calls a minute. */
const MIN_ELAPSED_MS = 30_000;

/** The traffic of one bucket. Times are Unix milliseconds, and `toMs` is exclusive. */
export interface BucketRates {
  readonly fromMs: number;
  readonly toMs: number;
  /** Connections per minute. */
  readonly allowed: number;
  /** Sampled packets per minute. */
  readonly denied: number;
  /** False if agents may still report allowed connections for it. */
  readonly isComplete: boolean;
}

/** Sums the timelines of some connections of an answer that ends now. Oldest first. */
export function bucketRates(
  answer: Pick<FlowRecord, "buckets" | "recordStartMs" | "toMs" | "completeMs">,
  connections: readonly Connection[],
): BucketRates[] {
  const { buckets = [], recordStartMs = 0, completeMs = Infinity } = answer;
  return buckets.map((startMs, index) => {
    const toMs = buckets[index + 1] ?? Math.ceil(answer.toMs / BUCKET_MS) * BUCKET_MS;
    // Selecting the record's first bucket must not ask for the time before the record, which is a gap.
    const fromMs = recordStartMs < toMs ? Math.max(startMs, recordStartMs) : startMs;
    const elapsedMs = Math.min(toMs, answer.toMs) - fromMs;
    const minutes = Math.max(MIN_ELAPSED_MS, elapsedMs) / MINUTE_MS;
    let allowed = 0;
    let denied = 0;
    for (const connection of connections) {
      const counts = countsIn(connection, index);
      allowed += counts.allowed;
      denied += counts.denied;
    }
    return { fromMs, toMs, allowed: allowed / minutes, denied: denied / minutes, isComplete: toMs <= completeMs };
  });
}

/** A connection that both ends recorded counts once. */
function countsIn({ flows }: Connection, bucket: number): { allowed: number; denied: number } {
  const counts = { egress: { allow: 0, deny: 0 }, ingress: { allow: 0, deny: 0 } };
  for (const { direction, decision, timeline } of flows) counts[direction][decision.verdict] += timeline?.[bucket] ?? 0;
  const { egress, ingress } = counts;
  // The source's node allows the attempts that the destination's node denies.
  const allowed = ingress.deny > 0 ? ingress.allow : Math.max(egress.allow, ingress.allow);
  return { allowed, denied: egress.deny + ingress.deny };
}
