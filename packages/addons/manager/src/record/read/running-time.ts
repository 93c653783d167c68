/**
 * Compares the time for which pods ran with the time that their nodes uploaded. Counting nodes instead would let an
 * idle node without an agent fail every check, and would miss that a namespace's only node was blind.
 */
import { floorTo } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import { cutoffsAt, HOUR_MS } from "../storage/buckets.ts";
import type { HourlyCoverageRow, LeaseRow } from "../storage/schema.ts";
import { greatest, isOneOf, least } from "../storage/sql.ts";
import { recordStartMs, type DatabaseTransaction } from "../storage/transaction.ts";
import type { Period } from "./period.ts";

/** An agent uploads at least once a minute. The time since its last upload counts only once the next one is overdue. */
export const OVERDUE_MS = 90_000;

/** The database and its state, without the writers' lock. */
export type RecordView = Readonly<DatabaseTransaction>;

/** The sums for one namespace, in milliseconds. */
type RunningTime = Omit<HourlyCoverageRow, "hour_ms">;

/**
 * The condition that a lease counts as running time. A directory may describe hosts that report to other managers, so a
 * host counts only once it has uploaded.
 */
export const IS_RUNNING: RawBuilder<boolean> = sql`
  leases.running_from_ms IS NOT NULL AND (leases.namespace <> '' OR leases.node IN (SELECT name FROM nodes))`;

/**
 * Measures the leases that meet a condition. Each is clipped to the period, and loses the gaps in its uploaded part:
 *
 * ```
 *  running    from_ms ──────────────────────────────────────── to_ms
 *  observed   from_ms ──────  gap  ────── uploaded_ms   overdue
 * ```
 */
export async function measureRunningTime(
  { db, state, nowMs }: RecordView,
  condition: RawBuilder<boolean>,
  { fromMs, toMs }: Period,
): Promise<RunningTime[]> {
  const expectedFromMs = sql`coalesce(nodes.expected_from_ms, ${recordStartMs(state)})`;
  const expectedToMs = sql`CASE WHEN nodes.uploaded_ms >= ${nowMs - OVERDUE_MS} THEN nodes.uploaded_ms ELSE ${toMs} END`;
  const overlapMs = sql`${least(db, "gaps.to_ms", "runs.uploaded_ms")} - ${greatest(db, "gaps.from_ms", "runs.from_ms")}`;
  // A merged gap's lost time is taken to be spread evenly.
  const lostTo = (isRelevant: RawBuilder<unknown>): RawBuilder<number> => sql`(
    SELECT coalesce(sum(1.0 * lost_ms * (${overlapMs}) / (gaps.to_ms - gaps.from_ms)), 0) FROM gaps
    WHERE ${isRelevant} AND lost_ms > 0 AND ${overlapMs} > 0)`;
  const lostByNodeMs = lostTo(sql`gaps.node = runs.node AND coalesce(gaps.namespace, runs.namespace) = runs.namespace`);
  const evictedMs = lostTo(sql`gaps.node = '' AND gaps.namespace = runs.namespace`);
  // Most periods have no loss at all, which saves two lookups for each pod.
  const hasLoss = sql`EXISTS (SELECT 1 FROM gaps WHERE lost_ms > 0 AND gaps.to_ms > ${fromMs} AND gaps.from_ms < ${toMs})`;
  const lostMs = sql`CASE WHEN ${hasLoss} THEN ${lostByNodeMs} + ${evictedMs} ELSE 0 END`;
  const { rows } = await sql<RunningTime>`
    SELECT namespace,
      sum(${greatest(db, 0, sql`to_ms - from_ms`)}) AS running_ms,
      round(sum(${greatest(db, 0, sql`uploaded_ms - from_ms - ${lostMs}`)})) AS observed_ms
    FROM (
      SELECT leases.namespace, leases.node,
        ${greatest(db, "running_from_ms", fromMs, expectedFromMs)} AS from_ms,
        ${least(db, "until_ms", toMs, expectedToMs)} AS to_ms,
        ${least(db, "until_ms", toMs, sql`coalesce(nodes.uploaded_ms, 0)`)} AS uploaded_ms
      FROM leases LEFT JOIN nodes ON nodes.name = leases.node
      WHERE ${IS_RUNNING} AND ${condition} AND running_from_ms <= ${toMs} AND until_ms >= ${fromMs}
    ) AS runs
    GROUP BY namespace`.execute(db);
  return rows;
}

/** Measures leases that are about to be deleted, for each hour in which they ran. */
export async function measureByHour(
  view: RecordView,
  leases: readonly Pick<LeaseRow, "id" | "running_from_ms" | "until_ms">[],
): Promise<HourlyCoverageRow[]> {
  const { db, state, nowMs } = view;
  const firstMs = Math.max(cutoffsAt(nowMs).expiredMs, recordStartMs(state));
  const hours: HourlyCoverageRow[] = [];
  for (let fromMs = floorTo(firstMs, HOUR_MS); fromMs <= nowMs; fromMs += HOUR_MS) {
    const toMs = fromMs + HOUR_MS;
    const running = leases.filter((lease) => (lease.running_from_ms ?? Infinity) < toMs && lease.until_ms > fromMs);
    if (running.length === 0) continue;
    const ids = running.map(({ id }) => id);
    for (const sums of await measureRunningTime(view, isOneOf(db, "leases.id", ids), { fromMs, toMs }))
      hours.push({ ...sums, hour_ms: fromMs });
  }
  return hours;
}
