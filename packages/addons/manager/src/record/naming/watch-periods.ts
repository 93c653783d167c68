/** The periods in which some replica saw every change of the cluster. Outside them, pods may have come and gone unseen. */
import type { Database } from "../storage/database.ts";
import type { WatchPeriodRow } from "../storage/schema.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";

/** The usual longest time from a change until its update arrives. */
export const UPDATE_DELAY_MS = 2000;
/** Earlier periods of watching the cluster that are kept. Beyond this number, the oldest is evicted. */
const MAX_PERIODS = 200;

/** Returns the periods, which are disjoint, in ascending order. */
export function loadWatchPeriods(db: Database): Promise<WatchPeriodRow[]> {
  return db.selectFrom("watch_periods").selectAll().orderBy("from_ms").execute();
}

/** Returns the last time at which a replica is known to have seen every change, or 0 if none ever has. */
export function lastWatchedMs(periods: readonly WatchPeriodRow[]): number {
  const last = periods.at(-1);
  return last === undefined ? 0 : last.to_ms - UPDATE_DELAY_MS;
}

/** Records that every change from `fromMs` until now is in the database. Returns the periods after that. */
export async function addWatchPeriod(
  { db, state, nowMs }: DatabaseTransaction,
  periods: readonly WatchPeriodRow[],
  fromMs: number,
): Promise<WatchPeriodRow[]> {
  state.first_watch_ms ??= fromMs;
  const startMs = Math.max(fromMs, state.created_ms);
  const earlier = periods.filter(({ to_ms }) => to_ms < startMs).slice(-MAX_PERIODS);
  const overlapping = periods.find(({ to_ms }) => to_ms >= startMs);
  const current = { from_ms: Math.min(startMs, overlapping?.from_ms ?? startMs), to_ms: nowMs };
  const oldestKeptMs = earlier[0]?.to_ms ?? 0;
  await db
    .deleteFrom("watch_periods")
    .where((where) => where("to_ms", ">=", startMs).or("to_ms", "<", oldestKeptMs))
    .execute();
  await db.insertInto("watch_periods").values(current).execute();
  return [...earlier, current];
}

/** Forgets the time before `cutoffMs`, whose leases are gone. The end of the last period stays, as it dates an outage. */
export async function forgetWatchPeriods(db: Database, cutoffMs: number): Promise<void> {
  const periods = await loadWatchPeriods(db);
  const forgottenMs = Math.min(cutoffMs, periods.at(-1)?.to_ms ?? 0);
  await db.deleteFrom("watch_periods").where("to_ms", "<", forgottenMs).execute();
  await db.updateTable("watch_periods").set("from_ms", forgottenMs).where("from_ms", "<", forgottenMs).execute();
}
