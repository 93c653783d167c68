/**
 * A connection can be denied, fixed and denied again within one bucket. To tell when the present denial began, each
 * denied flow also keeps its periods of activity. It keeps the longest pauses, which are those that can hide a fix.
 */
import type { Database } from "../storage/database.ts";
import type { DenialPeriodRow } from "../storage/schema.ts";
import { deleteRows, insertRows, loadRows } from "../storage/sql.ts";

/** A client's retries follow each other within this time. */
const MIN_PAUSE_MS = 5000;
/** Denial periods kept per flow. Beyond this number, the older periods with the shortest pauses are merged. */
const MAX_PERIODS = 16;

/** Adds denied packets to the periods of their flows. */
export async function addDenialPeriods(
  db: Database,
  denials: readonly { flowId: number; firstMs: number; lastMs: number; count: number }[],
): Promise<void> {
  const added = denials.map(({ flowId, firstMs, lastMs, count }) => ({
    flow_id: flowId,
    first_ms: firstMs,
    last_ms: lastMs,
    count,
  }));
  const flowIds = denials.map(({ flowId }) => flowId);
  const stored = await loadRows(db, "denial_periods", "flow_id", flowIds);
  const byFlow = Map.groupBy([...stored, ...added], ({ flow_id }) => flow_id);
  await deleteRows(db, "denial_periods", "flow_id", flowIds);
  await insertRows(db, "denial_periods", byFlow.values().flatMap(limitPeriods));
}

/** Returns the periods in ascending order, with those merged that at most `withinMs` separate. */
export function mergePeriods(periods: readonly DenialPeriodRow[], withinMs: number = MIN_PAUSE_MS): DenialPeriodRow[] {
  const merged: DenialPeriodRow[] = [];
  for (const period of periods.toSorted((a, b) => a.first_ms - b.first_ms)) {
    const previous = merged.at(-1);
    if (previous === undefined || period.first_ms - previous.last_ms > withinMs) {
      merged.push({ ...period });
      continue;
    }
    previous.last_ms = Math.max(previous.last_ms, period.last_ms);
    previous.count = Math.min(previous.count + period.count, Number.MAX_SAFE_INTEGER);
  }
  return merged;
}

/** Returns the milliseconds between each two neighbors of ascending periods. */
export function pausesBetween(periods: readonly DenialPeriodRow[]): number[] {
  return periods.slice(1).map((next, i) => next.first_ms - (periods[i] as DenialPeriodRow).last_ms);
}

/** Merges only older periods, so that the latest ones still show how often the client tries. */
function limitPeriods(periods: readonly DenialPeriodRow[]): DenialPeriodRow[] {
  const merged = mergePeriods(periods);
  const excess = merged.length - MAX_PERIODS;
  if (excess <= 0) return merged;
  const older = merged.slice(0, -MAX_PERIODS / 2);
  const shortestFirst = pausesBetween(older).sort((a, b) => a - b);
  return [...mergePeriods(older, shortestFirst[excess - 1]), ...merged.slice(older.length)];
}
