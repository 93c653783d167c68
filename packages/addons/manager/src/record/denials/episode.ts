/**
 * Decides when a denial began, and whether it is over. A flow's first packet is the wrong answer: the same call may
 * have been denied, and fixed, last week. So is the end of the latest pause, because a CronJob pauses between all runs.
 */
import type { FlowDenial } from "@bulrush/proto/flows";
import { HOUR_MS } from "../storage/buckets.ts";
import type { DenialPeriodRow } from "../storage/schema.ts";
import { mergePeriods, pausesBetween } from "../write/denial-periods.ts";

/** A pause separates two episodes if it is at least this long, and this many times the client's usual pause. */
const LONG_PAUSE = { minMs: HOUR_MS, factor: 3 } as const;
/** An agent reports a continuing denial within this time. */
const REPORT_MS = 30_000;
const IDLE_AFTER_MS = 300_000;
/** A shorter episode is one attempt with its retries, which has no meaningful rate. */
const MIN_RATE_MS = 5000;

/**
 * Returns the start and the rate of the episode that includes `atMs`. An episode is a series of denials between which
 * the connection neither worked nor was long unused.
 *
 * @param denied The connection's denials, by any rule.
 * @param allowedTimes Times at which the connection is known to have been allowed.
 */
export function episodeAt(
  atMs: number,
  denied: readonly DenialPeriodRow[],
  allowedTimes: readonly number[],
): Pick<FlowDenial, "startMs" | "perMinute"> {
  const periods = mergePeriods(denied).filter(({ first_ms }) => first_ms <= atMs);
  const pauses = pausesBetween(periods);
  const lastBreak = pauses.findLastIndex((pauseMs, i) => {
    const fromMs = (periods[i] as DenialPeriodRow).last_ms;
    const hasWorked = allowedTimes.some((ms) => ms > fromMs && ms <= fromMs + pauseMs);
    const usualMs = median(pauses.toSpliced(i, 1));
    return hasWorked || pauseMs > Math.max(LONG_PAUSE.minMs, LONG_PAUSE.factor * usualMs);
  });
  const episode = periods.slice(lastBreak + 1);
  const startMs = episode[0]?.first_ms ?? atMs;
  const durationMs = (episode.at(-1)?.last_ms ?? atMs) - startMs;
  if (durationMs < MIN_RATE_MS) return { startMs };
  const count = episode.reduce((sum, period) => sum + period.count, 0);
  const perMinute = (60_000 * count) / durationMs;
  return { startMs, perMinute: Number(perMinute.toPrecision(2)) };
}

/**
 * Returns a denial with the verdict of today's policy, and the state that follows. Observed packets overrule the
 * policy: a denial that continues is not fixed, as on a node that has yet to get the change.
 */
export function withPolicyVerdict(
  denial: Omit<FlowDenial, "state" | "policyVerdict">,
  policyVerdict: FlowDenial["policyVerdict"],
  nowMs: number,
): FlowDenial {
  const hasStopped = nowMs - denial.lastMs > REPORT_MS;
  const hasWorkedSince = denial.allowedMs !== undefined;
  let isFixed = false;
  if (policyVerdict === "allow") isFixed = hasStopped || hasWorkedSince;
  else if (policyVerdict === "unknown") isFixed = hasStopped && hasWorkedSince;
  if (isFixed) return { ...denial, policyVerdict, state: "fixed" };
  return { ...denial, policyVerdict, state: nowMs - denial.lastMs > IDLE_AFTER_MS ? "idle" : "ongoing" };
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = Math.floor((sorted.length - 1) / 2);
  return sorted[middle] ?? 0;
}
