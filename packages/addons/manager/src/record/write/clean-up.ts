/**
 * The hourly cleanup, which merges aging buckets and deletes what has expired. For a large cluster that takes minutes,
 * so it runs in small transactions, between which uploads are stored.
 */
import { BUCKET_MS, floorTo } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import { forgetWatchPeriods } from "../naming/watch-periods.ts";
import { measureByHour } from "../read/running-time.ts";
import { cutoffsAt, DAY_MS, HOUR_MS, UNDATED } from "../storage/buckets.ts";
import type { Database } from "../storage/database.ts";
import { FOREVER_MS } from "../storage/schema.ts";
import { deleteRows, insertRows, isOneOf } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import { deleteFlows } from "./budgets.ts";
import { addToExistingBucket } from "./counts.ts";

/** How long an ended lease is kept. Flows that arrive later have unknown peers. */
const LEASE_RETENTION_MS = DAY_MS;
const LEASES_PER_STEP = 500;
const FLOWS_PER_STEP = 1000;

/** The condition of the index `ended_leases`, which a statement must repeat literally to use it. */
export const HAS_ENDED: RawBuilder<boolean> = sql`until_ms < ${sql.lit(FOREVER_MS)}`;

/** One transaction of the cleanup. It resolves with the next one, or with undefined at the end. */
export type CleanUpStep = (tx: DatabaseTransaction) => Promise<CleanUpStep | undefined>;

/** The first {@link CleanUpStep}. */
export async function startCleanUp({ db, state, nowMs }: DatabaseTransaction): Promise<CleanUpStep> {
  const previousDayMs = floorTo(state.cleaned_ms, DAY_MS);
  state.cleaned_ms = Math.min(nowMs, state.cleaned_ms + DAY_MS);
  await forgetWatchPeriods(db, state.cleaned_ms - LEASE_RETENTION_MS);
  if (floorTo(state.cleaned_ms, DAY_MS) !== previousDayMs) await expireDaily(db, state.cleaned_ms);
  return expireLeases;
}

async function expireDaily(db: Database, nowMs: number): Promise<void> {
  const { expiredMs } = cutoffsAt(nowMs);
  await db.deleteFrom("hourly_coverage").where("hour_ms", "<", expiredMs).execute();
  await db.deleteFrom("gaps").where("to_ms", "<", expiredMs).execute();
  await db.deleteFrom("changes").where("at_ms", "<", expiredMs).execute();
  await db.deleteFrom("nodes").where("uploaded_ms", "<", expiredMs).execute();
  await db.deleteFrom("budgets").where("flow_count", "=", 0).execute();
  await sql`
    DELETE FROM label_sets WHERE id IN (
      SELECT id FROM label_sets WHERE seen_ms < ${nowMs - LEASE_RETENTION_MS}
      EXCEPT SELECT label_set_id FROM leases
      EXCEPT SELECT label_set_id FROM flow_ends)`.execute(db);
}

async function expireLeases(tx: DatabaseTransaction): Promise<CleanUpStep> {
  const isExpired = sql<boolean>`${HAS_ENDED} AND until_ms < ${tx.state.cleaned_ms - LEASE_RETENTION_MS}`;
  const deleted = await deleteLeases(tx, isExpired, LEASES_PER_STEP);
  return deleted === LEASES_PER_STEP ? expireLeases : (next) => ageFlows(next, 0);
}

/** Deletes the oldest leases that meet a condition, and returns how many. `hourly_coverage` gets their running time. */
export async function deleteLeases(
  tx: DatabaseTransaction,
  condition: RawBuilder<boolean>,
  limit: number,
): Promise<number> {
  const { db } = tx;
  const leases = await db
    .selectFrom("leases")
    .select(["id", "running_from_ms", "until_ms"])
    .where(condition)
    .orderBy("until_ms")
    .limit(limit)
    .execute();
  if (leases.length === 0) return 0;
  const ids = leases.map(({ id }) => id);
  const addToHour = sql`
    ON CONFLICT (namespace, hour_ms) DO UPDATE SET
      running_ms = hourly_coverage.running_ms + excluded.running_ms,
      observed_ms = hourly_coverage.observed_ms + excluded.observed_ms`;
  await insertRows(db, "hourly_coverage", await measureByHour(tx, leases), addToHour);
  await deleteRows(db, "leases", "id", ids);
  await deleteRows(db, "service_addresses", "lease_id", ids);
  return ids.length;
}

/** Merges and expires the buckets of the flows that follow `afterId`. */
async function ageFlows({ db, state }: DatabaseTransaction, afterId: number): Promise<CleanUpStep | undefined> {
  const flows = await db
    .selectFrom("flows")
    .select(["id", "last_ms"])
    .where("id", ">", afterId)
    .orderBy("id")
    .limit(FLOWS_PER_STEP)
    .execute();
  const lastId = flows.at(-1)?.id;
  if (lastId === undefined) return undefined;
  const { hourlyMs, dailyMs, expiredMs } = cutoffsAt(state.cleaned_ms);
  const expiredIds = flows.filter(({ last_ms }) => last_ms < expiredMs).map(({ id }) => id);
  await deleteFlows(db, expiredIds);
  const ids = flows.map(({ id }) => id);
  const isOfFlows = isOneOf(db, "flow_id", ids);
  await mergeBuckets(db, sql`${isOfFlows} AND bucket_ms < ${hourlyMs}`, BUCKET_MS, HOUR_MS);
  await mergeBuckets(db, sql`${isOfFlows} AND bucket_ms < ${dailyMs}`, HOUR_MS, DAY_MS);
  await db
    .deleteFrom("flow_counts")
    .where("bucket_seconds", "in", [UNDATED, DAY_MS / 1000])
    .where(isOfFlows)
    .where("bucket_ms", "<", expiredMs)
    .execute();
  return (next) => ageFlows(next, lastId);
}

/** Replaces the buckets of one width that meet a condition with wider ones. */
async function mergeBuckets(
  db: Database,
  condition: RawBuilder<unknown>,
  narrowMs: number,
  wideMs: number,
): Promise<void> {
  const isNarrow = sql`bucket_seconds = ${sql.lit(narrowMs / 1000)}`;
  await sql`
    INSERT INTO flow_counts (bucket_seconds, flow_id, bucket_ms, count, is_open, first_ms, last_ms, node_id)
    SELECT ${sql.lit(wideMs / 1000)}, flow_id, wide_bucket_ms, count, is_open, first_ms, last_ms, (
      SELECT node_id FROM flow_counts AS latest
      WHERE ${isNarrow} AND latest.flow_id = merged.flow_id AND latest.bucket_ms = merged.latest_bucket_ms)
    FROM (
      SELECT flow_id, bucket_ms - bucket_ms % ${sql.lit(wideMs)} AS wide_bucket_ms, max(bucket_ms) AS latest_bucket_ms,
        sum(count) AS count, max(is_open) AS is_open, min(first_ms) AS first_ms, max(last_ms) AS last_ms
      FROM flow_counts WHERE ${isNarrow} AND ${condition}
      GROUP BY flow_id, wide_bucket_ms
    ) AS merged
    WHERE true ${addToExistingBucket(db)}`.execute(db);
  await sql`DELETE FROM flow_counts WHERE ${isNarrow} AND ${condition}`.execute(db);
}
