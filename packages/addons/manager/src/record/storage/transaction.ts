/**
 * All writers of all replicas take turns, by locking the one row of `record_state`. They can then read, merge and write
 * rows without races or deadlocks. Finer locks would add write capacity, but one writer keeps up with 5,000 nodes.
 */
import { sql } from "kysely";
import type { Database } from "./database.ts";
import type { RecordStateRow } from "./schema.ts";

/** A transaction that holds the writers' lock. */
export interface DatabaseTransaction {
  readonly db: Database;
  /** Changes to it are saved at the commit. */
  readonly state: RecordStateRow;
  readonly nowMs: number;
}

/** Returns the state of a record that begins now. */
export function initialState(nowMs: number): RecordStateRow {
  return {
    id: 1,
    created_ms: nowMs,
    start_ms: null,
    first_watch_ms: null,
    lost_from_ms: null,
    cleaned_ms: nowMs,
    next_id: 1,
    is_importing: 0,
  };
}

/** Returns the time from which the record has observed the cluster. */
export function recordStartMs(state: RecordStateRow): number {
  return state.start_ms ?? state.created_ms;
}

/** Runs `change` in a transaction, which is rolled back if that rejects. */
export function transact<T>(
  database: Database,
  nowMs: number,
  change: (tx: DatabaseTransaction) => Promise<T>,
): Promise<T> {
  return database.transaction().execute(async (db) => {
    // SQLite has no SELECT FOR UPDATE, but both databases lock for a write.
    const lock = sql<RecordStateRow>`UPDATE record_state SET next_id = next_id RETURNING *`;
    const [before] = (await lock.execute(db)).rows;
    if (before === undefined) throw new Error("the table record_state is empty");
    const state = { ...before };
    const result = await change({ db, state, nowMs });
    if (JSON.stringify(state) !== JSON.stringify(before)) await db.updateTable("record_state").set(state).execute();
    return result;
  });
}
