/**
 * Compares the time for which pods ran with the time that their nodes uploaded. Counting nodes instead would let an
 * idle node without an agent fail every check, and would miss that a namespace's only node was blind.
 */
import { floorTo } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import { cutoffsAt, HOUR_MS } from "../storage/buckets.ts";
import { FOREVER_MS, type HourlyCoverageRow } from "../storage/schema.ts";
import { greatest, isOneOf, least, selectRows } from "../storage/sql.ts";
import { recordStartMs, type Transaction } from "../storage/transaction.ts";
import type { Period } from "./period.ts";

/** An agent uploads at least once a minute. The time since its last upload counts only once the next one is overdue. */
export const OVERDUE_MS = 90_000;

/** The database and its state, without the writers' lock. */
export type RecordView = Readonly<Transaction>;

/** The sums for one namespace and period, in milliseconds. */
export interface RunningTime {
  readonly namespace: string;
  readonly period_ms: number;
  readonly running_ms: number;
  readonly observed_ms: number;
}

/**
 * The condition, on `leases` joined with `nodes`, that a lease counts as running time. A directory may describe hosts
 * that report to other managers, so a host counts only once it has uploaded.
 */
export const IS_RUNNING: RawBuilder<boolean> = sql`
  leases.running_from_ms IS NOT NULL AND (leases.namespace <> '' OR nodes.id IS NOT NULL)`;

/** Measures the leases that meet a condition in each of some periods. `period_ms` is the start of the period. */
export async function measureRunningTime(
  { db, state, nowMs }: RecordView,
  condition: RawBuilder<boolean>,
  periods: readonly Period[],
): Promise<RunningTime[]> {
  const periodRows = periods.map(({ fromMs, toMs }) => ({ from_ms: fromMs, to_ms: toMs }));
  const expectedFromMs = sql`coalesce(nodes.expected_from_ms, ${sql.lit(recordStartMs(state))})`;
  const expectedToMs = sql`
    CASE WHEN nodes.uploaded_ms >= ${nowMs - OVERDUE_MS} THEN nodes.uploaded_ms ELSE ${sql.lit(FOREVER_MS)} END`;
  const overlapMs = sql`${least(db, "gaps.to_ms", "runs.uploaded_ms")} - ${greatest(db, "gaps.from_ms", "runs.from_ms")}`;
  // A merged gap's lost time is taken to be spread evenly.
  const lostTo = (isRelevant: RawBuilder<unknown>): RawBuilder<number> => sql`(
    SELECT coalesce(sum(1.0 * lost_ms * (${overlapMs}) / (gaps.to_ms - gaps.from_ms)), 0) FROM gaps
    WHERE ${isRelevant} AND lost_ms > 0 AND ${overlapMs} > 0)`;
  const lostByNodeMs = lostTo(sql`gaps.node = runs.node AND coalesce(gaps.namespace, runs.namespace) = runs.namespace`);
  const evictedMs = lostTo(sql`gaps.node = '' AND gaps.namespace = runs.namespace`);
  const { rows } = await sql<RunningTime>`
    WITH periods AS MATERIALIZED (${selectRows(db, "gaps", periodRows)})
    SELECT namespace, period_ms,
      sum(${greatest(db, 0, sql`to_ms - from_ms`)}) AS running_ms,
      round(sum(${greatest(db, 0, sql`uploaded_ms - from_ms - ${lostByNodeMs} - ${evictedMs}`)})) AS observed_ms
    FROM (
      SELECT leases.namespace, leases.node, periods.from_ms AS period_ms,
        ${greatest(db, "running_from_ms", "periods.from_ms", expectedFromMs)} AS from_ms,
        ${least(db, "until_ms", "periods.to_ms", expectedToMs)} AS to_ms,
        ${least(db, "until_ms", "periods.to_ms", sql`coalesce(nodes.uploaded_ms, 0)`)} AS uploaded_ms
      FROM leases LEFT JOIN nodes ON nodes.name = leases.node CROSS JOIN periods
      WHERE ${IS_RUNNING} AND ${condition} AND running_from_ms <= periods.to_ms AND until_ms >= periods.from_ms
    ) AS runs
    GROUP BY namespace, period_ms`.execute(db);
  return rows;
}

/** Measures leases that are about to be deleted, for each hour of the record. */
export async function measureByHour(view: RecordView, leaseIds: readonly string[]): Promise<HourlyCoverageRow[]> {
  const { db, state, nowMs } = view;
  const firstMs = Math.max(cutoffsAt(nowMs).expiredMs, Math.min(nowMs, recordStartMs(state)));
  const hours: Period[] = [];
  for (let fromMs = floorTo(firstMs, HOUR_MS); fromMs <= nowMs; fromMs += HOUR_MS)
    hours.push({ fromMs, toMs: fromMs + HOUR_MS });
  const times = await measureRunningTime(view, isOneOf(db, "leases.id", leaseIds), hours);
  return times
    .filter(({ running_ms }) => running_ms > 0)
    .map(({ period_ms, ...sums }) => ({ ...sums, hour_ms: period_ms }));
}
