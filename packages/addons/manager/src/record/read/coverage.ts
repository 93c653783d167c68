/** States how much of a period the record has seen, and why not the rest. See docs/design/flows.md#coverage. */
import { getOrInsert } from "@bulrush/base";
import type { FlowCoverage, FlowGap } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import type { NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import { loadWatchPeriods } from "../naming/watch-periods.ts";
import { HOUR_MS } from "../storage/buckets.ts";
import type { Database } from "../storage/database.ts";
import { FOREVER_MS, type GapRow } from "../storage/schema.ts";
import { isOneOf, selectRows } from "../storage/sql.ts";
import { recordStartMs } from "../storage/transaction.ts";
import type { Period } from "./period.ts";
import { IS_RUNNING, measureRunningTime, OVERDUE_MS, type RecordView } from "./running-time.ts";

/** Stored gaps of one kind in a query's coverage, and separately, nodes whose upload is overdue. The rest are left out. */
const MAX_GAPS_PER_KIND = 20;

/** Undefined stands for all namespaces. */
type Namespaces = readonly string[] | undefined;

/** A node that ran pods of the selected namespaces from `from_ms` to `to_ms`. The other times are null without uploads. */
interface ActiveNode {
  readonly node: string;
  readonly from_ms: number;
  readonly to_ms: number;
  readonly uploaded_ms: number | null;
  readonly complete_ms: number | null;
}

/**
 * Returns the coverage of each namespace. Any part of `period` before the record began counts as unobserved.
 *
 * @param starts The pods of these namespaces count only from their creation, which leaves out a predecessor's.
 */
export async function readCoverage(
  view: RecordView,
  namespaces: Namespaces,
  period: Period,
  starts: NamespaceStarts,
): Promise<FlowCoverage[]> {
  const { db, state } = view;
  const sums = new Map<string, { runningMs: number; observedMs: number }>();
  const add = (namespace: string, runningMs: number, observedMs: number): void => {
    const sum = getOrInsert(sums, namespace, () => ({ runningMs: 0, observedMs: 0 }));
    sum.runningMs += Math.round(runningMs);
    sum.observedMs += observedMs;
  };
  for (const namespace of namespaces ?? []) add(namespace, 0, 0);
  const isPresent = (namespace: string, endMs: RawBuilder<number>): RawBuilder<boolean> => {
    const exceptions = Array.from(
      starts,
      ([name, startMs]) => sql`(${sql.ref(namespace)} <> ${name} OR ${endMs} > ${startMs})`,
    );
    return sql`${sql.join([isSelected(db, namespace, namespaces), ...exceptions], sql` AND `)}`;
  };
  const ofLeases = await measureRunningTime(view, isPresent("leases.namespace", sql`leases.until_ms`), period);
  const ofDeletedLeases = await db
    .selectFrom("hourly_coverage")
    .select(({ fn }) => [
      "namespace",
      fn.sum<number>("running_ms").as("running_ms"),
      fn.sum<number>("observed_ms").as("observed_ms"),
    ])
    .where(isPresent("namespace", sql`hour_ms + ${sql.lit(HOUR_MS)}`))
    .where("hour_ms", ">", period.fromMs - HOUR_MS)
    .where("hour_ms", "<", period.toMs)
    .groupBy("namespace")
    .execute();
  for (const row of [...ofLeases, ...ofDeletedLeases]) add(row.namespace, row.running_ms, row.observed_ms);

  // While no replica can write, as on a full disk, pods start unseen. The pods that are known count by their nodes.
  const watchedMs = (await loadWatchPeriods(db)).at(-1)?.to_ms ?? recordStartMs(state);
  const unwatchedMs = period.toMs - Math.max(period.fromMs, watchedMs);
  if (unwatchedMs > OVERDUE_MS) {
    const withPods = await namespacesWithPods(db);
    for (const namespace of sums.keys()) if (!withPods.has(namespace)) add(namespace, unwatchedMs, 0);
  }

  // The number of pods before the record began is unknown. Assume the average since then, and at least one.
  const startMs = Math.min(recordStartMs(state), period.toMs);
  if (period.fromMs < startMs) {
    const createdMs = await namespaceCreationTimes(db, namespaces);
    for (const namespace of new Set([...sums.keys(), ...createdMs.keys()])) {
      const missedMs = startMs - Math.max(period.fromMs, starts.get(namespace) ?? createdMs.get(namespace) ?? 0);
      const averagePods = (sums.get(namespace)?.runningMs ?? 0) / Math.max(1, period.toMs - startMs);
      if (missedMs > 0) add(namespace, missedMs * Math.max(1, averagePods), 0);
    }
  }
  return Array.from(sums, ([namespace, sum]) => ({ namespace, fromMs: period.fromMs, ...sum }));
}

/** Returns the largest gaps of each kind that concern the namespaces, and the time up to which their counts are complete. */
export async function readGaps(
  view: RecordView,
  namespaces: Namespaces,
  period: Period,
): Promise<{ gaps: FlowGap[]; completeMs: number }> {
  const nodes = await loadActiveNodes(view.db, namespaces, period);
  const isOnTime = ({ uploaded_ms }: ActiveNode): boolean => (uploaded_ms ?? 0) >= view.nowMs - OVERDUE_MS;
  const silent = nodes.filter((node) => !isOnTime(node)).flatMap((node) => silenceOf(view, node, period));
  const stored = await loadGaps(view.db, nodes, namespaces, period);
  return {
    gaps: [...timeBeforeRecord(view, period), ...silent.slice(0, MAX_GAPS_PER_KIND), ...stored],
    completeMs: await completeUntil(view.db, nodes.filter(isOnTime), period),
  };
}

async function loadActiveNodes(db: Database, namespaces: Namespaces, { fromMs, toMs }: Period): Promise<ActiveNode[]> {
  const { rows } = await sql<ActiveNode>`
    SELECT active.*, uploaded_ms, complete_ms
    FROM (
      SELECT node, min(running_from_ms) AS from_ms, max(until_ms) AS to_ms FROM leases
      WHERE ${IS_RUNNING} AND ${isSelected(db, "namespace", namespaces)}
        AND running_from_ms <= ${toMs} AND until_ms >= ${fromMs}
      GROUP BY node
    ) AS active
    LEFT JOIN nodes ON nodes.name = active.node`.execute(db);
  return rows;
}

function timeBeforeRecord({ state }: RecordView, { fromMs, toMs }: Period): FlowGap[] {
  const startMs = recordStartMs(state);
  if (fromMs >= startMs) return [];
  const message = state.lost_from_ms === null ? "The record had not begun" : "The earlier record was lost";
  return [{ kind: "storage", node: "", fromMs, toMs: Math.min(startMs, toMs), message }];
}

/** Returns the gap of a node whose upload is overdue. The node "" stands for the `unseen` leases. */
function silenceOf(
  { state }: RecordView,
  { node, from_ms, to_ms, uploaded_ms }: ActiveNode,
  period: Period,
): FlowGap[] {
  const fromMs = Math.max(period.fromMs, from_ms, uploaded_ms ?? recordStartMs(state));
  const toMs = Math.min(period.toMs, to_ms);
  let message = "The agent has stopped uploading flows";
  if (uploaded_ms === null) message = "No agent on the node was uploading flows";
  if (node === "") message = "The manager was away for so long that pods may have come and gone with their nodes";
  return fromMs < toMs ? [{ kind: "not-recording", node, fromMs, toMs, message }] : [];
}

async function loadGaps(
  db: Database,
  nodes: readonly ActiveNode[],
  namespaces: Namespaces,
  period: Period,
): Promise<FlowGap[]> {
  const manager = { node: "", from_ms: 0, to_ms: FOREVER_MS };
  const sources = [manager, ...nodes.filter(({ node }) => node !== "")].map(({ node, from_ms, to_ms }) => ({
    node,
    from_ms: Math.max(from_ms, period.fromMs),
    to_ms: Math.min(to_ms, period.toMs),
  }));
  const { rows } = await sql<GapRow>`
    SELECT * FROM (
      SELECT gaps.*, row_number() OVER (PARTITION BY kind ORDER BY lost_ms DESC, gaps.to_ms DESC) AS place
      FROM (${selectRows(db, "gaps", sources)}) AS sources CROSS JOIN gaps
      WHERE gaps.node = sources.node AND gaps.to_ms >= sources.from_ms AND gaps.from_ms <= sources.to_ms
        AND (gaps.namespace IS NULL OR ${isSelected(db, "gaps.namespace", namespaces)})
    ) AS ranked
    WHERE place <= ${MAX_GAPS_PER_KIND} ORDER BY lost_ms DESC, to_ms DESC`.execute(db);
  return rows.map(({ kind, node, namespace, from_ms, to_ms, message }) => ({
    kind,
    node,
    ...(namespace !== null && { namespace }),
    fromMs: Math.max(from_ms, period.fromMs),
    toMs: to_ms,
    message,
  }));
}

/** Returns the time of the oldest connection that these nodes may still hold, or that waits for its names. */
async function completeUntil(db: Database, nodes: readonly ActiveNode[], { toMs }: Period): Promise<number> {
  const names = nodes.map(({ node }) => node);
  const pending = await db
    .selectFrom("pending_reports")
    .select(({ fn }) => fn.min<number | null>("first_ms").as("first_ms"))
    .where(isOneOf(db, "node", names))
    .executeTakeFirstOrThrow();
  let completeMs = Math.min(toMs, pending.first_ms ?? toMs);
  for (const { complete_ms, to_ms } of nodes)
    if (complete_ms !== null && complete_ms < to_ms) completeMs = Math.min(completeMs, complete_ms);
  return completeMs;
}

async function namespacesWithPods(db: Database): Promise<Set<string>> {
  const rows = await db
    .selectFrom("leases")
    .select("namespace")
    .distinct()
    .where("running_from_ms", "is not", null)
    .where("until_ms", "=", FOREVER_MS)
    .execute();
  return new Set(rows.map(({ namespace }) => namespace));
}

/** The time is 0 if it is unknown. */
async function namespaceCreationTimes(db: Database, namespaces: Namespaces): Promise<Map<string, number>> {
  const rows = await db
    .selectFrom("leases")
    .select(({ fn }) => ["name", fn.min("from_ms").as("from_ms")])
    .where("kind", "=", "namespace")
    .where("address", "is", null)
    .where(isSelected(db, "name", namespaces))
    .groupBy("name")
    .execute();
  return new Map(rows.map(({ name, from_ms }) => [name, from_ms]));
}

function isSelected(db: Database, column: string, namespaces: Namespaces): RawBuilder<boolean> {
  return namespaces === undefined ? sql`true` : isOneOf(db, column, namespaces);
}
