/**
 * A connection's answer can arrive in a later upload than its attempt, which was then counted as unanswered. Most busy
 * flows meet this, so the attempt is taken back, and a flow that had no others is deleted.
 */
import type { Database } from "../storage/database.ts";
import { loadRelatedFlows } from "../storage/related-flows.ts";
import type { CountRow, FlowRow } from "../storage/schema.ts";
import { isCountOf, saveRows } from "../storage/sql.ts";
import { deleteFlows } from "./budgets.ts";

/** Of a connection's other unanswered flows, this many of the latest are considered. */
const MAX_OTHER_FLOWS = 3;

/** @param answersByFlow For an unanswered flow, how many of its latest attempts were answered after all. */
export async function cancelAttempts(db: Database, answersByFlow: ReadonlyMap<FlowRow, number>): Promise<void> {
  if (answersByFlow.size === 0) return;
  const flows = [...answersByFlow.keys()];
  const related = await loadRelatedFlows(db, flows);
  // A busy agent leaves the rule of an attempt unknown, so the attempt can be in a flow with another decision.
  const candidateIds = (flow: FlowRow): number[] => {
    const others = related(flow).filter(({ id, outcome }) => outcome === "unanswered" && id !== flow.id);
    return [flow, ...others.slice(0, MAX_OTHER_FLOWS)].map(({ id }) => id);
  };
  const flowIds = flows.flatMap(candidateIds);
  const isOfFlows = isCountOf(db, flowIds);
  const buckets = await db.selectFrom("flow_counts").selectAll().where(isOfFlows).orderBy("last_ms", "desc").execute();
  const bucketsByFlow = Map.groupBy(buckets, ({ flow_id }) => flow_id);
  const changed = new Set<CountRow>();
  for (const [flow, answers] of answersByFlow) {
    let remaining = answers;
    for (const bucket of candidateIds(flow).flatMap((id) => bucketsByFlow.get(id) ?? [])) {
      if (remaining === 0) break;
      const canceled = Math.min(remaining, bucket.count);
      remaining -= canceled;
      bucket.count -= canceled;
      bucket.is_open = 0;
      changed.add(bucket);
    }
  }
  await saveRows(db, "flow_counts", changed, ["bucket_seconds", "flow_id", "bucket_ms"]);
  await db.deleteFrom("flow_counts").where(isOfFlows).where("count", "=", 0).where("is_open", "=", 0).execute();
  const isInUse = ({ count, is_open }: CountRow): boolean => count > 0 || Boolean(is_open);
  const emptyIds = flowIds.filter((id) => !bucketsByFlow.get(id)?.some(isInUse));
  await deleteFlows(db, emptyIds);
}
