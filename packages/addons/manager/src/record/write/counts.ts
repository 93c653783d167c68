/** Adds connections to the buckets of existing flows. Whole flows and repeats both end here. */
import { floorTo } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import { bucketWidthMs, HOUR_MS, UNDATED } from "../storage/buckets.ts";
import type { Database } from "../storage/database.ts";
import { type CountRow, flag, type FlowRow } from "../storage/schema.ts";
import { greatest, insertRows, least, selectRows } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import { addDenialPeriods } from "./denial-periods.ts";

/** A total may start this long before its bucket, because nodes read events in windows, and clocks differ slightly. */
const BUCKET_SLACK_MS = 5000;
/** Keeps the sum of a flow's buckets an exact number, whatever a node reports. */
const MAX_BUCKET_COUNT = 2 ** 40;

/** Connections that one node saw for one flow. */
export interface FlowObservation {
  readonly flowId: number;
  readonly nodeId: number;
  /** New connections. */
  readonly count: number;
  /** Whether a connection was found open. */
  readonly isOpen: boolean;
  /** Whether the flow is denied, or staged to be. */
  readonly isDenial: boolean;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Adds observations to `flow_counts` and `denial_periods`. */
export async function addCounts(
  { db, nowMs }: DatabaseTransaction,
  observations: readonly FlowObservation[],
): Promise<void> {
  const rows = observations.map((observation) => countRowOf(observation, nowMs));
  await insertRows(db, "flow_counts", mergeRows(rows), addToExistingBucket(db));
  const denials = observations.filter(({ isDenial }) => isDenial);
  await addDenialPeriods(db, denials);
}

/** Moves the `last_ms` and `node_id` of flows forward. */
export async function advanceFlows(db: Database, observations: readonly FlowObservation[]): Promise<void> {
  const latest = new Map<number, Pick<FlowRow, "id" | "last_ms" | "node_id">>();
  for (const { flowId: id, lastMs, nodeId } of observations)
    if (lastMs >= (latest.get(id)?.last_ms ?? 0)) latest.set(id, { id, last_ms: lastMs, node_id: nodeId });
  if (latest.size === 0) return;
  await sql`
    UPDATE flows SET last_ms = latest.last_ms, node_id = latest.node_id
    FROM (${selectRows(db, "flows", [...latest.values()])}) AS latest
    WHERE flows.id = latest.id AND flows.last_ms <= latest.last_ms`.execute(db);
}

/** Returns the ON CONFLICT clause for an insert into `flow_counts`. It does in SQL what `mergeRows` does in memory. */
export function addToExistingBucket(db: Database): RawBuilder<unknown> {
  return sql`
    ON CONFLICT (bucket_seconds, flow_id, bucket_ms) DO UPDATE SET
      count = ${least(db, sql`flow_counts.count + excluded.count`, MAX_BUCKET_COUNT)},
      is_open = flow_counts.is_open | excluded.is_open,
      first_ms = ${least(db, "flow_counts.first_ms", "excluded.first_ms")},
      last_ms = ${greatest(db, "flow_counts.last_ms", "excluded.last_ms")},
      node_id = CASE WHEN excluded.last_ms >= flow_counts.last_ms THEN excluded.node_id ELSE flow_counts.node_id END`;
}

function countRowOf({ flowId, nodeId, count, isOpen, firstMs, lastMs }: FlowObservation, nowMs: number): CountRow {
  const widthMs = bucketWidthMs(lastMs, nowMs);
  const startMs = floorTo(lastMs, widthMs);
  const fitsBucket = firstMs >= startMs - BUCKET_SLACK_MS;
  return {
    bucket_seconds: fitsBucket ? widthMs / 1000 : UNDATED,
    flow_id: flowId,
    // Undated totals are never merged later, so those that end in the same hour share a row.
    bucket_ms: fitsBucket ? startMs : floorTo(startMs, HOUR_MS),
    count: Math.min(count, MAX_BUCKET_COUNT),
    is_open: flag(isOpen),
    first_ms: fitsBucket ? Math.max(firstMs, startMs) : firstMs,
    last_ms: lastMs,
    node_id: nodeId,
  };
}

/** Merges the rows with the same key, of which one statement may have only one. Sorted rows are also faster to insert. */
function mergeRows(rows: CountRow[]): CountRow[] {
  const byKey = (a: CountRow, b: CountRow): number =>
    a.bucket_seconds - b.bucket_seconds || a.flow_id - b.flow_id || a.bucket_ms - b.bucket_ms;
  const merged: CountRow[] = [];
  for (const row of rows.sort(byKey)) {
    const total = merged.at(-1);
    if (total === undefined || byKey(total, row) !== 0) {
      merged.push(row);
      continue;
    }
    total.count = Math.min(total.count + row.count, MAX_BUCKET_COUNT);
    total.is_open ||= row.is_open;
    total.first_ms = Math.min(total.first_ms, row.first_ms);
    if (row.last_ms >= total.last_ms) total.node_id = row.node_id;
    total.last_ms = Math.max(total.last_ms, row.last_ms);
  }
  return merged;
}
