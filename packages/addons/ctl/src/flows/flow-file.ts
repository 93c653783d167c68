/**
 * Answers flow queries without a manager, from saved records and exported JSON lines. Exported lines state no period or
 * coverage, so this module derives both from their flows and gaps.
 */
import { messageOf, pluralize, printable, pushAll } from "@bulrush/base";
import { isObject } from "@bulrush/model";
import { flowQuery, flowRecord, recordedFlow } from "@bulrush/proto/admin";
import {
  addFlows,
  type FlowCoverage,
  type FlowGap,
  flowKey,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  matchesQuery,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import * as v from "valibot";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { readLines } from "../input/lines.ts";

/** Characters of one JSON document in a flow file, without indentation. A longer document is an input error. */
const MAX_DOCUMENT_CHARS = 400_000_000;
const savedRecord = v.object({
  ...flowRecord.entries,
  coverage: v.optional(flowRecord.entries.coverage, []),
  namespaces: flowQuery.entries.namespaces,
});

/** A record that may come from a file. With `namespaces`, it has only the flows from and to these. */
export type SavedRecord = FlowRecord & Pick<FlowQuery, "namespaces">;

/**
 * Answers a query from files that hold a saved record or exported JSON lines. A line that was cut off becomes a gap.
 *
 * @throws CtlError CTL_INPUT if a file is unreadable or has other content, or if all files are empty.
 */
export async function readFlowFiles(paths: readonly string[], query: FlowQuery, io: CommandIo): Promise<SavedRecord> {
  const { sinceMs = 0, untilMs = Infinity, limit = Infinity } = query;
  const flows = new Map<string, RecordedFlow>();
  const gaps: FlowGap[] = [];
  const coverage: FlowCoverage[] = [];
  /** The gaps of the parts that do not state their coverage. */
  const unmeasured: FlowGap[] = [];
  const seenNamespaces = new Set(query.namespaces);
  /** The gaps that arise while reading, by message. */
  const losses = new Map<string, FlowGap["kind"]>();
  const nodeNames = new Set<string>();
  let namespaces: readonly string[] | undefined = [];
  let origin: Pick<FlowRecord, "recordStartMs" | "lostFromMs"> = {};
  let fromMs = Infinity;
  let toMs = 0;
  let completeMs = 0;
  let nodes = 0;
  for (const path of paths)
    for await (const part of readParts(path, io, (message) => losses.set(message, "storage"))) {
      fromMs = Math.min(fromMs, part.fromMs);
      toMs = Math.max(toMs, part.toMs);
      // The latest part counts. Otherwise, the last minutes of the first daily file would discredit all later days.
      completeMs = Math.max(completeMs, part.completeMs ?? part.toMs);
      nodes = Math.max(nodes, part.nodes);
      namespaces = mergeScopes(namespaces, part.namespaces);
      const { recordStartMs = Infinity, lostFromMs } = part;
      if (recordStartMs < (origin.recordStartMs ?? Infinity))
        origin = { recordStartMs, ...(lostFromMs !== undefined && { lostFromMs }) };
      pushAll(gaps, part.gaps);
      pushAll(coverage, part.coverage);
      if (part.coverage.length === 0) pushAll(unmeasured, part.gaps);
      for (const flow of part.flows) {
        nodeNames.add(flow.node);
        seenNamespaces.add(localEnd(flow).namespace ?? "");
        if (!matchesQuery(flow, query)) continue;
        const key = flowKey(flow);
        if (flows.size < limit || flows.has(key)) flows.set(key, addFlows(flows.get(key), withinPeriod(flow, query)));
        else losses.set(`only the first ${limit} flows were read`, "truncated");
      }
    }
  if (fromMs === Infinity) throw inputError([`No flows found in ${paths.join(", ")}`, ...losses.keys()].join(": "));
  toMs = Math.min(toMs, untilMs);
  fromMs = Math.min(Math.max(fromMs, sinceMs), toMs);
  const estimated = [...seenNamespaces].flatMap((namespace) => estimateCoverage(namespace, unmeasured, fromMs, toMs));
  return {
    fromMs,
    toMs,
    ...(completeMs < toMs && { completeMs: Math.max(completeMs, fromMs) }),
    ...origin,
    nodes: Math.max(nodes, nodeNames.size),
    ...(namespaces && { namespaces }),
    flows: [...flows.values()].sort((a, b) => b.lastMs - a.lastMs),
    gaps: [
      ...Array.from(losses, ([message, kind]) => ({ kind, node: "", fromMs, toMs, message })),
      ...gaps.filter((gap) => gap.toMs >= sinceMs && gap.fromMs <= untilMs),
    ],
    coverage: [...coverage, ...estimated].filter(({ namespace }) => query.namespaces?.includes(namespace) ?? true),
  };
}

/** Returns the union of two lists of namespaces. Undefined stands for all namespaces. */
function mergeScopes(a: readonly string[] | undefined, b: readonly string[] | undefined): string[] | undefined {
  if (a === undefined || b === undefined) return undefined;
  return [...new Set([...a, ...b])];
}

/** A file has no buckets, so a total that reaches beyond the period proves at most its first or last connection. */
function withinPeriod(flow: RecordedFlow, { sinceMs = 0, untilMs = Infinity }: FlowQuery): RecordedFlow {
  const hasFirst = flow.firstMs >= sinceMs;
  const hasLast = flow.lastMs <= untilMs;
  const count = hasFirst || hasLast ? Math.min(flow.count, 1) : 0;
  if ((hasFirst && hasLast) || count === flow.count) return flow;
  const answered = Math.min(flow.answered, count);
  const undated = {
    count: flow.count - count + (flow.undated?.count ?? 0),
    answered: flow.answered - answered + (flow.undated?.answered ?? 0),
  };
  return { ...flow, count, answered, undated };
}

/** Returns the coverage that gaps leave. They do not say which pods a node had, so each counts for all of them. */
function estimateCoverage(namespace: string, gaps: readonly FlowGap[], fromMs: number, toMs: number): FlowCoverage[] {
  // These two kinds describe the answer and the node's abilities, and not a time without observation.
  const losses = gaps.filter(
    (gap) => (gap.namespace ?? namespace) === namespace && !["partial", "truncated"].includes(gap.kind),
  );
  let lostMs = 0;
  let countedUntilMs = fromMs;
  for (const gap of losses.sort((a, b) => a.fromMs - b.fromMs)) {
    // Gaps can overlap, so only the time after the previous ones counts.
    const startMs = Math.max(gap.fromMs, countedUntilMs);
    const endMs = Math.min(gap.toMs, toMs);
    lostMs += Math.max(0, endMs - startMs);
    countedUntilMs = Math.max(countedUntilMs, gap.toMs);
  }
  return lostMs > 0 ? [{ namespace, fromMs, runningMs: toMs - fromMs, observedMs: toMs - fromMs - lostMs }] : [];
}

/** Yields each JSON value of a file as a record. A value is one line, or is indented between the lines `{` and `}`. */
async function* readParts(path: string, io: CommandIo, onLoss: (message: string) => void): AsyncGenerator<SavedRecord> {
  let document = "";
  let cutLines = 0;
  for await (const { number, text: line } of readLines(path, io)) {
    // Only nested braces are indented. Other space is what joining two files leaves, such as a byte order mark.
    const text = /^[ \t]/.test(line) ? line.trimEnd() : line.trim();
    // The export can be cut off after its first character.
    if (document === "{" && text.startsWith("{")) {
      document = "";
      cutLines = cutLines + 1;
    }
    const isIndented = document !== "" || text === "{";
    document += text.trim();
    if (document.length > MAX_DOCUMENT_CHARS) throw inputError(`${path} is too large; save a shorter period`);
    if (isIndented && text !== "}") continue;
    try {
      yield asRecord(JSON.parse(document));
    } catch (error) {
      const field = v.isValiError(error) && v.getDotPath(error.issues[0]);
      const reason = printable(`${field ? `${field}: ` : ""}${messageOf(error)}`);
      if (error instanceof SyntaxError && !isIndented && text.startsWith("{")) cutLines++;
      else throw inputError(`${path}:${number}: Not a flow record or an exported flow: ${reason}`, error);
    }
    document = "";
  }
  if (document !== "") throw inputError(`${path} ends in the middle of a flow record`);
  if (cutLines > 0) onLoss(`${path} has ${pluralize(cutLines, "incomplete line")}`);
}

function asRecord(value: unknown): SavedRecord {
  if (isObject(value) && "flows" in value) return v.parse(savedRecord, value);
  if (isObject(value) && "gap" in value) {
    const gaps = v.parse(flowRecord.entries.gaps, [value["gap"]]);
    // A gap does not extend the observed period.
    return { fromMs: Infinity, toMs: 0, nodes: 0, flows: [], gaps, coverage: [] };
  }
  const flow = v.parse(recordedFlow, value);
  return { fromMs: flow.firstMs, toMs: flow.lastMs, nodes: 0, flows: [flow], gaps: [], coverage: [] };
}
