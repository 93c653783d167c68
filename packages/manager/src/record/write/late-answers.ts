/**
 * A connection's answer can arrive in a later upload than its attempt, which was then counted as unanswered. Most busy
 * flows meet this, so the attempt is taken back, and a flow that had no others is deleted.
 */
import type { Database } from "../storage/database.ts";
import type { CountRow } from "../storage/schema.ts";
import { isCountOf, saveRows } from "../storage/sql.ts";
import { deleteFlows } from "./budgets.ts";

/** @param answersByFlow By the ID of an unanswered flow, how many of its latest attempts were answered after all. */
export async function cancelAttempts(db: Database, answersByFlow: ReadonlyMap<number, number>): Promise<void> {
  if (answersByFlow.size === 0) return;
  const isOfFlows = isCountOf(db, answersByFlow.keys());
  const buckets = await db.selectFrom("flow_counts").selectAll().where(isOfFlows).orderBy("last_ms", "desc").execute();
  const remaining = new Map(answersByFlow);
  const emptyFlowIds = new Set(answersByFlow.keys());
  const changed: CountRow[] = [];
  for (const bucket of buckets) {
    const answers = remaining.get(bucket.flow_id) ?? 0;
    const canceled = Math.min(answers, bucket.count);
    remaining.set(bucket.flow_id, answers - canceled);
    if (answers > 0) changed.push({ ...bucket, count: bucket.count - canceled, is_open: 0 });
    if (answers === 0 || canceled < bucket.count) emptyFlowIds.delete(bucket.flow_id);
  }
  await saveRows(db, "flow_counts", changed, ["bucket_seconds", "flow_id", "bucket_ms"]);
  await db.deleteFrom("flow_counts").where(isOfFlows).where("count", "=", 0).where("is_open", "=", 0).execute();
  await deleteFlows(db, [...emptyFlowIds]);
}
