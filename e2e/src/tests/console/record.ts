import {
  BUCKET_MS,
  connectionsOf,
  floorTo,
  type FlowGap,
  type FlowQuery,
  type FlowRecord,
  matchesQuery,
  type RecordedFlow,
} from "@bulrush/proto/flows";

export interface RecordOptions {
  readonly gaps?: readonly FlowGap[];
  readonly recordStartMs?: number;
  /** The starts of the timeline's buckets. The default is the last hour. */
  readonly buckets?: readonly number[];
}

/** Answers a query from a list of flows, each of which counts in the bucket of its `lastMs`. */
export function answerQuery(query: FlowQuery, all: readonly RecordedFlow[], options: RecordOptions): FlowRecord {
  const nowMs = Date.now();
  const lastHour = Array.from({ length: 13 }, (_, i) => floorTo(nowMs, BUCKET_MS) - (12 - i) * BUCKET_MS);
  const { gaps = [], recordStartMs = 0, buckets = lastHour } = options;
  const fromMs = Math.max(floorTo(query.sinceMs ?? 0, BUCKET_MS), recordStartMs);
  const withTimeline = (flow: RecordedFlow): RecordedFlow => {
    const own = buckets.findLast((startMs) => startMs <= flow.lastMs);
    return { ...flow, timeline: buckets.map((startMs) => (startMs === own ? flow.count : 0)) };
  };
  const flows = select(all, query).slice(0, query.limit);
  return {
    fromMs,
    toMs: query.untilMs ?? nowMs,
    recordStartMs,
    nodes: 2,
    ...(query.timeline ? { buckets, flows: flows.map(withTimeline) } : { flows }),
    gaps,
    coverage: [{ namespace: "shop", fromMs, runningMs: 1000, observedMs: 990 }],
  };
}

function select(all: readonly RecordedFlow[], query: FlowQuery): RecordedFlow[] {
  if (!query.bothEnds) return all.filter((flow) => matchesQuery(flow, query));
  const { node: _node, policy: _policy, ...atEitherEnd } = query;
  const connections = connectionsOf(all).filter(({ flows }) => flows.some((flow) => matchesQuery(flow, query)));
  const selected = new Set(connections.flatMap(({ flows }) => flows));
  return all.filter((flow) => selected.has(flow) && matchesQuery(flow, atEitherEnd));
}
