import type { Database } from "../storage/database.ts";
import type { ChangeRow } from "../storage/schema.ts";
import { DO_NOTHING, insertRows } from "../storage/sql.ts";

/** Stored changes of one namespace. Older ones are deleted, unless they have the timestamp of a kept one. */
const MAX_CHANGES_PER_NAMESPACE = 1000;

/** Adds to the log of changes, of which each namespace keeps its latest. */
export async function storeChanges(db: Database, changes: readonly ChangeRow[]): Promise<void> {
  await insertRows(db, "changes", changes, DO_NOTHING);
  for (const namespace of new Set(changes.map((change) => change.namespace))) {
    const oldestKeptMs = db
      .selectFrom("changes")
      .select("at_ms")
      .where("namespace", "=", namespace)
      .orderBy("at_ms", "desc")
      .limit(1)
      .offset(MAX_CHANGES_PER_NAMESPACE - 1);
    await db.deleteFrom("changes").where("namespace", "=", namespace).where("at_ms", "<", oldestKeptMs).execute();
  }
}
