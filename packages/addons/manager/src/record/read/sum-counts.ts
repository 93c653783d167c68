/** Sums the buckets of some flows. */
import { getOrInsert } from "@bulrush/base";
import { sql } from "kysely";
import { BUCKET_SECONDS } from "../storage/buckets.ts";
import type { Database } from "../storage/database.ts";
import type { Flag } from "../storage/schema.ts";
import { isCountOf, isOneOf } from "../storage/sql.ts";
import type { Period } from "./period.ts";

/** A flow's connections in a period. */
export interface Totals {
  readonly flow_id: number;
  readonly count: number;
  /** The connections of undated totals that reach beyond the period. */
  readonly undated: number;
  readonly is_open: Flag;
  /** Set if a connection certainly lies in the period. Of an undated total, only the first and the last have times. */
  readonly has_dated_connection: Flag;
  readonly first_ms: number;
  readonly last_ms: number;
  /** The node that recorded the connection at `last_ms`. */
  readonly node: string | null;
}

/** Returns the totals of those of the flows that have any in the period. */
export async function sumCounts(db: Database, flowIds: readonly number[], period: Period): Promise<Totals[]> {
  const { fromMs, toMs } = period;
  const isInside = sql`first_ms >= ${fromMs} AND last_ms < ${toMs}`;
  const { rows } = await sql<Totals>`
    SELECT totals.*, nodes.name AS node
    FROM (
      SELECT flow_id,
        sum(CASE WHEN ${isInside} THEN count ELSE 0 END) AS count,
        sum(CASE WHEN ${isInside} THEN 0 ELSE count END) AS undated,
        max(CASE WHEN first_ms >= ${fromMs} OR last_ms < ${toMs} THEN 1 ELSE 0 END) AS has_dated_connection,
        max(is_open) AS is_open, min(first_ms) AS first_ms, max(last_ms) AS last_ms
      FROM flow_counts
      WHERE ${isCountOf(db, flowIds)} AND last_ms >= ${fromMs} AND first_ms < ${toMs}
      GROUP BY flow_id HAVING sum(count) > 0 OR max(is_open) = 1
    ) AS totals
    JOIN flows ON flows.id = totals.flow_id
    LEFT JOIN nodes ON nodes.id = CASE WHEN flows.last_ms = totals.last_ms THEN flows.node_id ELSE (
      SELECT max(node_id) FROM flow_counts AS latest
      WHERE ${isOneOf(db, "bucket_seconds", BUCKET_SECONDS)} AND latest.flow_id = totals.flow_id
        AND latest.last_ms = totals.last_ms) END`.execute(db);
  return rows;
}

/**
 * Returns each flow's count in each bucket. A total that spans several buckets is in none of them.
 *
 * @param starts The start of each bucket, ascending.
 */
export async function sumByBucket(
  db: Database,
  flowIds: readonly number[],
  period: Period,
  starts: readonly number[],
): Promise<Map<number, number[]>> {
  const rows = await db
    .selectFrom("flow_counts")
    .select(["flow_id", "count", "first_ms", "last_ms"])
    .where(isCountOf(db, flowIds))
    .where("count", ">", 0)
    .where("first_ms", ">=", period.fromMs)
    .where("last_ms", "<", period.toMs)
    .execute();
  const timelines = new Map<number, number[]>();
  for (const { flow_id, count, first_ms, last_ms } of rows) {
    const index = starts.findLastIndex((startMs) => startMs <= last_ms);
    if (first_ms < (starts[index] ?? Infinity)) continue;
    const timeline = getOrInsert(timelines, flow_id, () => starts.map(() => 0));
    timeline[index] = (timeline[index] ?? 0) + count;
  }
  return timelines;
}
