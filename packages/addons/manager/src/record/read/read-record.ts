/**
 * Answers a query.
 *
 * ```
 *  query ──> whole buckets ──> condition ──> candidates ──> totals ──> flows ──> denials, timelines
 *                 └──> coverage, gaps
 * ```
 *
 * It has three periods. Coverage uses the one that was *asked*, so that a user can exclude an outage exactly. The
 * *counted* one rounds that out to buckets. The *stated* one is the counted one without its empty ends.
 */
import { DEFAULT_FLOW_LIMIT, type FlowGap, type FlowRecord, type RecordedFlow } from "@bulrush/proto/flows";
import { explainDenials } from "../denials/explain-denials.ts";
import { loadNamespaceStarts, namespacesOf, type NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import { cutoffsAt } from "../storage/buckets.ts";
import { chunks } from "../storage/chunks.ts";
import type { Database } from "../storage/database.ts";
import { recordStartMs } from "../storage/transaction.ts";
import { readCoverage, readGaps } from "./coverage.ts";
import { gapSinceCreation, hidePredecessorNames } from "./hide-predecessors.ts";
import type { LoadedFlow } from "./load-flows.ts";
import { bucketStarts, countedPeriod, type Period } from "./period.ts";
import { OVERDUE_MS, type RecordView } from "./running-time.ts";
import { type FlowSelection, MAX_ANSWER_BYTES, type SelectedFlows, selectFlows } from "./select-flows.ts";
import { sumByBucket } from "./sum-counts.ts";

/** The agents of a new install record for up to this long before the manager starts. That time is no gap. */
const INSTALL_MS = 600_000;

export interface ReadRequest extends FlowSelection {
  readonly nowMs: number;
}

export interface ReadResult {
  readonly record: FlowRecord;
  /** By index in the record's flows, the denials to replay against today's policies, with today's labels. */
  readonly replays: ReadonlyMap<number, RecordedFlow>;
}

/** Rejects while the record of release 0.1 is being imported, because a part of it would look complete. */
export async function readRecord(db: Database, request: ReadRequest): Promise<ReadResult> {
  const { query, readable, nowMs } = request;
  const state = await db.selectFrom("record_state").selectAll().executeTakeFirstOrThrow();
  if (state.is_importing) throw new Error("it is being upgraded, which takes a few minutes for a million flows");
  const view = { db, state, nowMs };
  const period = countedPeriod(query, nowMs);
  const ownStarts = await startsForTenant(db, readable);
  const selected = await selectFlows(db, request, period, ownStarts);
  // The tenant may also be entitled to the namespaces of its peers.
  const starts = await startsForTenant(
    db,
    readable && new Set(selected.flows.flatMap(({ flow }) => namespacesOf(flow))),
  );
  const stated = statedPeriod(view, period, selected);
  const buckets = query.timeline ? bucketStarts(stated, nowMs) : undefined;
  const timelines = buckets && (await loadTimelines(db, selected.flows, period, buckets));
  const explanations = await explainDenials(view, selected.flows, starts);

  const replays = new Map<number, RecordedFlow>();
  const latestFirst = selected.flows.toSorted((a, b) => b.flow.lastMs - a.flow.lastMs);
  const flows = latestFirst.map((loaded, index): RecordedFlow => {
    const { denial, present } = explanations.get(loaded) ?? {};
    const timeline = timelines?.get(loaded.row.id) ?? buckets?.map(() => 0);
    if (present !== undefined) replays.set(index, present);
    const flow = hidePredecessorNames(starts, loaded.row, loaded.flow);
    return denial || timeline ? { ...flow, ...(denial && { denial }), ...(timeline && { timeline }) } : flow;
  });

  const { gaps, ...completeness } = await readCompleteness(view, request, stated, ownStarts);
  const allGaps = [...gaps, ...truncationGaps(selected, request, stated)];
  return { record: { ...stated, ...completeness, ...(buckets && { buckets }), flows, gaps: allGaps }, replays };
}

/** Returns no times for an administrator, whose `namespaces` are undefined, and who keeps the whole history of a name. */
async function startsForTenant(db: Database, namespaces: Iterable<string> | undefined): Promise<NamespaceStarts> {
  return namespaces === undefined ? new Map() : loadNamespaceStarts(db, namespaces, "never");
}

/** Returns the counted period without its empty parts: the future, and the time before the record and its flows. */
function statedPeriod({ state, nowMs }: RecordView, period: Period, { flows }: SelectedFlows): Period {
  let earliestMs = recordStartMs(state);
  for (const { flow } of flows) {
    if (!flow.unverified) earliestMs = Math.min(earliestMs, flow.firstMs);
  }
  const toMs = Math.min(period.toMs, nowMs);
  return { fromMs: Math.min(Math.max(period.fromMs, earliestMs), toMs), toMs };
}

async function readCompleteness(
  view: RecordView,
  { query, readable }: ReadRequest,
  stated: Period,
  starts: NamespaceStarts,
): Promise<Omit<FlowRecord, "fromMs" | "toMs" | "flows">> {
  const { db, state, nowMs } = view;
  const startMs = recordStartMs(state);
  const { expiredMs } = cutoffsAt(nowMs);
  const { sinceMs = startMs, untilMs = nowMs } = query;
  const toMs = Math.min(untilMs, nowMs);
  const asked = { fromMs: Math.min(Math.max(sinceMs, expiredMs), toMs), toMs };
  const isInstall = stated.fromMs < startMs && startMs - stated.fromMs < INSTALL_MS;
  const askedOrStated = { fromMs: Math.min(asked.fromMs, isInstall ? startMs : stated.fromMs), toMs: stated.toMs };
  const named = query.namespaces ?? (readable && [...readable]);
  const namespaces = named?.filter((namespace) => readable?.has(namespace) ?? true);
  const { gaps, completeMs } = await readGaps(view, namespaces, askedOrStated);
  const { nodes } = await db
    .selectFrom("nodes")
    .select(({ fn }) => fn.countAll<number>().as("nodes"))
    .where("uploaded_ms", ">=", stated.fromMs - OVERDUE_MS)
    .executeTakeFirstOrThrow();
  return {
    completeMs: Math.max(completeMs, stated.fromMs),
    recordStartMs: startMs,
    ...(state.lost_from_ms !== null && startMs > expiredMs && { lostFromMs: state.lost_from_ms }),
    nodes,
    gaps: gaps
      .filter(({ node }) => query.node === undefined || node === query.node || node === "")
      .flatMap((gap) => gapSinceCreation(starts, gap)),
    coverage: await readCoverage(view, namespaces, asked, starts),
  };
}

function truncationGaps({ flows, truncated }: SelectedFlows, { query }: ReadRequest, period: Period): FlowGap[] {
  const { limit = DEFAULT_FLOW_LIMIT } = query;
  const bound =
    flows.length >= limit ? `the limit of ${limit}` : `fit in an answer of ${MAX_ANSWER_BYTES / 1024 ** 2} MiB`;
  const message = `More flows match than ${bound}; narrow the query`;
  return truncated.map((namespace) => ({
    kind: "truncated",
    node: "",
    ...(namespace !== undefined && { namespace }),
    ...period,
    message,
  }));
}

async function loadTimelines(
  db: Database,
  flows: readonly LoadedFlow[],
  period: Period,
  starts: readonly number[],
): Promise<Map<number, number[]>> {
  const timelines = new Map<number, number[]>();
  for (const ids of chunks(flows.map(({ row }) => row.id)))
    for (const [id, timeline] of await sumByBucket(db, ids, period, starts)) timelines.set(id, timeline);
  return timelines;
}
