/** The totals of a flow over time, in the form that memory and the database share. */
import { hash } from "node:crypto";
import { flowKey, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import type { Account } from "./quota.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS: number = 60 * MINUTE_MS;
export const DAY_MS: number = 24 * HOUR_MS;
export const RETENTION_MS: number = 30 * DAY_MS;

/** The category of the flows whose first connections had no answer. */
export const UNANSWERED = "unanswered";

/** The width of a bucket by its age. Older buckets cover a day. */
const RESOLUTIONS = [
  { belowMs: 15 * MINUTE_MS, widthMs: MINUTE_MS },
  { belowMs: 2 * HOUR_MS, widthMs: 10 * MINUTE_MS },
  { belowMs: DAY_MS, widthMs: HOUR_MS },
];
/** A flow counts against limits once per this many characters of JSON. */
const WEIGHT_UNIT = 2048;

/** `open` and `openAnswered` are the most connections that a dump of the conntrack table found. */
type Bucket = [firstMs: number, lastMs: number, count: number, answered: number, open: number, openAnswered: number];

export interface Totals extends Account {
  /** A hash of the flow's key. */
  readonly key: string;
  /** The latest details. Its counts and times are superseded by the buckets. */
  readonly flow: RecordedFlow;
  readonly lastMs: number;
  readonly buckets: readonly Bucket[];
}

/** Returns a 132-bit hash. */
export function digest(text: string): string {
  return hash("sha256", text, "base64").slice(0, 22);
}

/** @param isOngoing Whether the flow's counts are lower bounds instead of increments. */
export function totalsOf(flow: RecordedFlow, isOngoing = false): Totals {
  const { source, firstMs, lastMs, count, answered } = flow;
  return {
    key: digest(flowKey(flow)),
    origin: source.namespace ?? `(${source.kind})`,
    namespace: localEnd(flow).namespace ?? "",
    category: categoryOf(flow),
    flow,
    lastMs,
    buckets: [isOngoing ? [firstMs, lastMs, 0, 0, count, answered] : [firstMs, lastMs, count, answered, 0, 0]],
  };
}

function categoryOf(flow: RecordedFlow): string {
  if (flow.answered === 0) return UNANSWERED;
  const isByAddress = [flow.source, flow.destination].some(({ kind }) => kind === "external" || kind === "unknown");
  return isByAddress ? `addresses of ${localEnd(flow).name}` : "named";
}

export function weightOf({ flow }: Totals): number {
  return Math.ceil(JSON.stringify(flow).length / WEIGHT_UNIT);
}

/** Sums the totals of one key, and merges the buckets that have aged. The account stays that of `old`. */
export function addTotals(old: Totals | undefined, added: Totals): Totals {
  if (old === undefined) return added;
  const slots = Map.groupBy([...old.buckets, ...added.buckets], ([, lastMs]) => {
    const widthMs = RESOLUTIONS.find(({ belowMs }) => Math.abs(added.lastMs - lastMs) < belowMs)?.widthMs ?? DAY_MS;
    return lastMs - (lastMs % widthMs);
  });
  // Details that Typha has signed remain verifiable after the pod is gone.
  const losesSignature = localEnd(old.flow).signature !== undefined && localEnd(added.flow).signature === undefined;
  return {
    ...old,
    flow: losesSignature ? old.flow : added.flow,
    lastMs: Math.max(old.lastMs, added.lastMs),
    buckets: [...slots.values()].map((buckets) => buckets.reduce(addBuckets)),
  };
}

/** Returns the flow with the sum of the buckets that overlap a period, or undefined if none does. */
export function flowDuring({ flow, buckets }: Totals, fromMs: number, toMs: number): RecordedFlow | undefined {
  const selected = buckets.filter(([firstMs, lastMs]) => lastMs >= fromMs && firstMs <= toMs);
  if (selected.length === 0) return undefined;
  const [firstMs, lastMs, count, answered, open, openAnswered] = selected.reduce(addBuckets);
  return {
    ...flow,
    firstMs,
    lastMs,
    count: Math.max(count, answered, open),
    answered: Math.max(answered, openAnswered),
  };
}

function addBuckets(a: Bucket, b: Bucket): Bucket {
  const { min, max } = Math;
  return [min(a[0], b[0]), max(a[1], b[1]), a[2] + b[2], a[3] + b[3], max(a[4], b[4]), max(a[5], b[5])];
}
