/** A connection has a flow for each decision and outcome. This module finds them all, given one. */
import type { Database } from "./database.ts";
import type { FlowRow } from "./schema.ts";
import { isOneOf } from "./sql.ts";

/** Related flows loaded in one call. Older ones are left out. */
const MAX_RELATED_FLOWS = 10_000;

/** Returns a function that lists the flows of the same connection as any of `flows`, the latest first. */
export async function loadRelatedFlows(
  db: Database,
  flows: readonly FlowRow[],
): Promise<(flow: FlowRow) => readonly FlowRow[]> {
  let select = db.selectFrom("flows").selectAll();
  for (const column of ["connection_hash", "source_name", "destination_name"] as const) {
    const values = flows.map((row) => row[column]);
    select = select.where(isOneOf(db, column, values));
  }
  const rows = await select.orderBy("last_ms", "desc").limit(MAX_RELATED_FLOWS).execute();
  const byConnection = Map.groupBy(rows, connectionOf);
  return (flow) => byConnection.get(connectionOf(flow)) ?? [];
}

function connectionOf(row: FlowRow): string {
  const { connection_hash, source_name, destination_name, ip_version, icmp_type, is_unverified } = row;
  return JSON.stringify([connection_hash, source_name, destination_name, ip_version, icmp_type, is_unverified]);
}
