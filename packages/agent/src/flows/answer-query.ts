import {
  DEFAULT_FLOW_LIMIT,
  type FlowQuery,
  type FlowRecord,
  matchesQuery,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { type Gap, GapList } from "./gaps.ts";
import { inFairOrder } from "./quota.ts";
import { addTotals, flowDuring, RETENTION_MS, type Totals } from "./totals.ts";

/** Bounds the memory that one answer takes in the agent. */
const MAX_LIMIT = 20_000;

/** The flows and gaps that this process has recorded and not yet saved. */
export interface Unsaved {
  readonly node: string;
  readonly nowMs: number;
  /** The period in which this process has recorded. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly totals: readonly Totals[];
  readonly gaps: readonly Gap[];
}

export type Summary = Omit<Totals, "flow" | "buckets">;

interface Saved {
  /** Includes every saved flow that can match the query. */
  readonly candidates: readonly Summary[];
  readonly load: (key: string) => Totals | undefined;
}

/** Answers a query from unsaved and saved totals. Beyond the limit, each account keeps its latest flows. */
export function answerQuery(query: FlowQuery, unsaved: Unsaved, saved?: Saved): FlowRecord {
  const { node, nowMs } = unsaved;
  const sinceMs = Math.max(query.sinceMs ?? 0, nowMs - RETENTION_MS);
  const toMs = Math.min(query.untilMs ?? nowMs, nowMs);
  const fromMs = Math.min(Math.max(sinceMs, unsaved.fromMs), toMs);
  const limit = Math.min(query.limit ?? DEFAULT_FLOW_LIMIT, MAX_LIMIT);

  const recent = Map.groupBy(unsaved.totals, ({ key }) => key);
  const candidates = new Map([...(saved?.candidates ?? []), ...unsaved.totals].map((each) => [each.key, each]));
  const flows: RecordedFlow[] = [];
  const truncated = new Set<string>();
  for (const { key, namespace } of inFairOrder([...candidates.values()].sort(latestFirst))) {
    if (truncated.has(namespace)) continue;
    const totals = (recent.get(key) ?? []).reduce<Totals | undefined>(addTotals, saved?.load(key));
    const flow = totals && flowDuring(totals, sinceMs, query.untilMs ?? Infinity);
    if (flow === undefined || !matchesQuery(flow, query)) continue;
    if (flows.length >= limit) truncated.add(namespace);
    // Times are in the future after the clock was set back.
    else flows.push({ ...flow, firstMs: Math.min(flow.firstMs, nowMs), lastMs: Math.min(flow.lastMs, nowMs) });
  }

  const isSelected = ({ namespace }: Gap): boolean => !namespace || (query.namespaces?.includes(namespace) ?? true);
  const gaps = new GapList(unsaved.gaps.filter((gap) => gap.toMs >= sinceMs && gap.fromMs <= toMs && isSelected(gap)));
  const message = `More than ${limit} flows match; narrow the query`;
  for (const namespace of truncated) gaps.add({ kind: "truncated", namespace, fromMs, toMs, message });
  return {
    fromMs,
    toMs,
    nodes: 1,
    flows: flows.sort(latestFirst),
    gaps: gaps.list().map((gap) => ({ ...gap, node, fromMs: Math.max(gap.fromMs, Math.min(sinceMs, gap.toMs)) })),
  };
}

function latestFirst(a: { readonly lastMs: number }, b: { readonly lastMs: number }): number {
  return b.lastMs - a.lastMs;
}
