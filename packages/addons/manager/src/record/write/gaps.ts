/**
 * Stores the periods for which flows may be missing. A failing node reports a gap every few seconds, so the list is
 * bounded by merging neighbors. A merged gap keeps the sum of the lost time, and coverage therefore stays exact.
 */
import { minOf } from "@bulrush/base";
import type { FlowGap } from "@bulrush/proto/flows";
import type { Database } from "../storage/database.ts";
import type { GapRow } from "../storage/schema.ts";
import { insertRows } from "../storage/sql.ts";

/** Two gaps with the same cause are merged if at most this many milliseconds separate them. */
const MERGE_WITHIN_MS = 10_000;
/** Stored gaps with the same cause. Beyond this number, the two closest are merged. */
const MAX_GAPS_PER_CAUSE = 16;
/** Beyond this number of a node's gaps, those of different namespaces are merged too. */
const MAX_GAPS = 100;
/** These kinds hide no answered connection, so they cost no coverage. A scan must not fail its victim's checks. */
const HARMLESS_KINDS: ReadonlySet<FlowGap["kind"]> = new Set(["partial", "flood"]);

/** @param isLoss Whether the gap lowers the coverage. */
export function toGapRow(gap: FlowGap, isLoss: boolean = !HARMLESS_KINDS.has(gap.kind)): GapRow {
  const { node, namespace = null, kind, fromMs, toMs, message } = gap;
  return { node, namespace, kind, from_ms: fromMs, to_ms: toMs, lost_ms: isLoss ? toMs - fromMs : 0, message };
}

/** Adds gaps to those of their node or, for the manager's own losses, to those of their namespace. */
export async function storeGaps(db: Database, gaps: readonly GapRow[]): Promise<void> {
  const lists = Map.groupBy(gaps, ({ node, namespace }) => (node === "" ? `/${namespace}` : node));
  const merged: GapRow[][] = [];
  for (const added of lists.values()) {
    const { node, namespace } = added[0] as GapRow;
    const stored = await db
      .deleteFrom("gaps")
      .where("node", "=", node)
      .$if(node === "", (statement) => statement.where("namespace", "=", namespace))
      .returningAll()
      .execute();
    merged.push(added.reduce(withGap, stored));
  }
  await insertRows(db, "gaps", merged.flat());
}

/** Returns a list with one more gap, in which the two closest gaps of that cause may have been merged. */
export function withGap(gaps: readonly GapRow[], added: GapRow): GapRow[] {
  const isFull = gaps.length >= MAX_GAPS;
  const hasSameCause = (gap: GapRow): boolean => {
    if (gap.kind !== added.kind) return false;
    if (isFull) return true;
    if (gap.namespace !== added.namespace) return false;
    // Partial gaps are long-lived, so merging two with different messages would hide one message.
    return gap.kind !== "partial" || gap.message === added.message;
  };
  const others = gaps.filter((gap) => !hasSameCause(gap));
  const similar = [...gaps.filter(hasSameCause), added].sort((a, b) => a.from_ms - b.from_ms);
  const distances = similar.slice(1).map((next, i) => next.from_ms - (similar[i] as GapRow).to_ms);
  const leastMs = minOf(distances);
  const mustMerge = leastMs <= MERGE_WITHIN_MS || isFull || similar.length > MAX_GAPS_PER_CAUSE;
  if (mustMerge && similar.length > 1) {
    const index = distances.indexOf(leastMs);
    similar.splice(index, 2, merge(similar[index] as GapRow, similar[index + 1] as GapRow));
  }
  return [...others, ...similar];
}

function merge(earlier: GapRow, later: GapRow): GapRow {
  const toMs = Math.max(earlier.to_ms, later.to_ms);
  return {
    ...later,
    namespace: earlier.namespace === later.namespace ? later.namespace : null,
    from_ms: earlier.from_ms,
    to_ms: toMs,
    lost_ms: Math.min(earlier.lost_ms + later.lost_ms, toMs - earlier.from_ms),
  };
}
