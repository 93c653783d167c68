/** Reads the flow record from the manager or from files. */
import { formatList, parseDurationNs, pluralize, printable, systemClock } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import {
  coverageText,
  type FlowGap,
  type FlowQuery,
  MIN_COVERAGE_PERCENT,
  type RecordedFlow,
  recordWarnings,
  whyIncomplete,
} from "@bulrush/proto/flows";
import { SOCKET_OPTION } from "../agent/agent-client.ts";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { reportWarnings } from "../cli/report.ts";
import { usageError } from "../errors.ts";
import { ADMIN_OPTIONS } from "../fleet/admin-client.ts";
import { writeMessage } from "../output/wrap.ts";
import { flowReader } from "./flow-reader.ts";
import { addressesLocalHost } from "../standalone/find-host.ts";
import { readFlowFiles, type SavedRecord } from "./flow-file.ts";

/** The largest limit that a query may have. */
const MAX_FLOWS = 100_000;
const AGE_UNITS = [
  { suffix: "d", ms: 86_400_000 },
  { suffix: "h", ms: 3_600_000 },
  { suffix: "m", ms: 60_000 },
];
/** Lines that describe coverage gaps. The rest are replaced by a pointer to the JSON output. */
const MAX_GAP_LINES = 10;

/** The options that select the source and the period of the record. */
export const RECORD_OPTIONS: readonly OptionSpec[] = [
  {
    name: "since",
    value: "TIME",
    doc: "Use the flows since a time, such as 2030-01-01T12:00:00Z, or of a last period, such as 30m or 7d. Time before the record began counts as a gap. Default: the whole record.",
  },
  { name: "until", value: "TIME", doc: "Use the flows until a time, in the forms of --since." },
  {
    name: "flows",
    value: "FILE",
    doc: 'Read flows from the output of "flows -o json" or from exported JSON lines, or - for standard input. Can be repeated.',
  },
  {
    name: "min-coverage",
    value: "PERCENT",
    doc: `Treat the record as incomplete if it observed less of a namespace's pod running time. Default: ${MIN_COVERAGE_PERCENT}.`,
  },
  // Selects this host, as it does for status.
  { ...SOCKET_OPTION, isHidden: true },
  ...ADMIN_OPTIONS,
];

export interface RecordSource {
  readonly kind: "cluster" | "host" | "file";
  /** Returns the latest 100,000 matching flows of the selected period. Throws CTL_INPUT if the source fails. */
  read(query: FlowQuery): Promise<SavedRecord>;
}

/** Returns the source that {@link RECORD_OPTIONS} select. Throws CTL_USAGE if they are invalid. */
export async function openRecord(args: Arguments, io: CommandIo): Promise<RecordSource> {
  if (args.has("flows") && args.has("admin")) throw usageError("--flows cannot be used with --admin");
  // Reject an invalid value before the record is read.
  minCoverage(args);
  const sinceMs = timeOption(args, "since");
  const untilMs = timeOption(args, "until");
  if ((sinceMs ?? 0) > (untilMs ?? Date.now())) throw usageError("--since must be in the past, and before --until");
  const defaults = {
    limit: MAX_FLOWS,
    ...(sinceMs !== undefined && { sinceMs }),
    ...(untilMs !== undefined && { untilMs }),
  };
  const clock = systemClock({ keepAlive: false });
  const source = (kind: RecordSource["kind"], read: RecordSource["read"]): RecordSource => ({
    kind,
    read: (query) => withProgress(io.err, clock, () => "Reading the flow record", read({ ...defaults, ...query })),
  });
  if (args.has("flows")) return source("file", (query) => readFlowFiles(args.all("flows"), query, io));
  const isLocal = await addressesLocalHost(args, io);
  return source(isLocal ? "host" : "cluster", flowReader(args, io));
}

/** Reads the flows that a check or a draft must consider. See {@link openRecord}. */
export async function readRecordedFlows(args: Arguments, io: CommandIo, query: FlowQuery = {}): Promise<SavedRecord> {
  const sinceMs = timeOption(args, "since") ?? 0;
  const untilMs = timeOption(args, "until") ?? Infinity;
  const source = await openRecord(args, io);
  const record = await source.read(query);
  // The answer has whole buckets, but a user who excludes an incident by its time must not get a rule for it.
  const flows = record.flows.filter(
    ({ firstMs, lastMs, isOpen }) => firstMs <= untilMs && (isOpen || lastMs >= sinceMs),
  );
  const toMs = Math.min(record.toMs, untilMs);
  const fromMs = Math.min(Math.max(record.fromMs, sinceMs), toMs);
  const gaps = record.gaps.filter((gap) => gap.toMs >= sinceMs && gap.fromMs <= untilMs);
  return { ...record, fromMs, toMs, gaps, flows: flows.map(assumeInPeriod) };
}

/** Counts undated connections as part of the period, so that a check or a draft does not break them. */
function assumeInPeriod(flow: RecordedFlow): RecordedFlow {
  if (flow.undated === undefined) return flow;
  const { undated, ...dated } = flow;
  return { ...dated, count: flow.count + undated.count, answered: flow.answered + undated.answered };
}

/** Returns the warnings about a young or lost record. With --since, such time is a gap instead. */
export function defaultPeriodWarnings(record: Omit<SavedRecord, "flows">, args: Arguments): string[] {
  return args.has("since") ? [] : recordWarnings(record);
}

/** Returns a sentence that says up to when the counts are complete, or nothing if they all are. */
export function freshnessNotes({ completeMs, toMs }: Omit<SavedRecord, "flows">): string[] {
  if (completeMs === undefined || completeMs >= toMs) return [];
  return [`Counts are complete up to ${formatTimestamp(completeMs)}; new flows and denials show within 30s`];
}

/** Returns the value of --min-coverage. Throws CTL_USAGE if it is invalid. */
export function minCoverage(args: Arguments): number {
  const text = args.get("min-coverage") ?? String(MIN_COVERAGE_PERCENT);
  if (/^\d+(?:\.\d+)?%?$/.test(text) && Number.parseFloat(text) <= 100) return Number.parseFloat(text);
  throw usageError(`--min-coverage ${text} is not a percentage from 0 to 100`);
}

function timeOption(args: Arguments, name: string): number | undefined {
  const text = args.get(name);
  if (text === undefined) return undefined;
  const withDaysAsHours = text.replace(/^(\d+)d/, (_, days: string) => `${Number(days) * 24}h`);
  const agoNs = parseDurationNs(withDaysAsHours);
  if (agoNs !== undefined && agoNs >= 0) return Math.max(0, Math.floor(Date.now() - agoNs / 1e6));
  const ms = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  if (ms >= 0) return ms;
  throw usageError(`--${name} ${text} is neither a duration, such as 30m or 7d, nor a time in RFC 3339 format`);
}

/** Formats a duration in one unit, such as 90s, 5m, 36h or 7d. */
export function ageText(ms: number): string {
  const unit = AGE_UNITS.find((each) => ms >= 2 * each.ms) ?? { suffix: "s", ms: 1000 };
  const count = Math.max(0, Math.floor(ms / unit.ms));
  return `${count}${unit.suffix}`;
}

/** Returns "FROM to TO (7d) on 3 nodes, coverage 99.9%". */
export function periodText(record: Omit<SavedRecord, "flows">): string {
  const { fromMs, toMs, nodes, namespaces, coverage, recordStartMs = 0 } = record;
  const scope = namespaces ? printable(`, only for namespace ${formatList(namespaces)}`) : "";
  const askedFromMs = coverage[0]?.fromMs ?? fromMs;
  const basis = askedFromMs < recordStartMs ? ` of the requested ${ageText(toMs - askedFromMs)}` : "";
  const period = `${formatTimestamp(fromMs)} to ${formatTimestamp(toMs)} (${ageText(toMs - fromMs)})`;
  return `${period} on ${pluralize(nodes, "node")}${scope}, ${printable(coverageText(coverage))}${basis}`;
}

/** Describes gaps in a few lines, one for each cause, that are safe to print to a terminal. */
export function gapTexts(gaps: readonly FlowGap[]): string[] {
  const causes = Map.groupBy(gaps, ({ namespace, message }) => JSON.stringify([namespace, message]));
  const lines = [...causes.values()].map((group) => {
    const { namespace, message } = group[0] as FlowGap;
    const nodes = [...new Set(group.flatMap(({ node }) => node || []))].sort();
    const fromMs = group.reduce((min, gap) => Math.min(min, gap.fromMs), Infinity);
    const toMs = group.reduce((max, gap) => Math.max(max, gap.toMs), 0);
    const longestMs = group.reduce((max, gap) => Math.max(max, gap.toMs - gap.fromMs), 0);
    const whose = namespace === undefined ? "" : ` of namespace ${namespace}`;
    const where = nodes.length === 0 ? "" : ` on ${formatList(nodes)}`;
    const parts = longestMs < toMs - fromMs ? ` (${group.length} gaps of up to ${ageText(longestMs)})` : "";
    const when = `from ${formatTimestamp(fromMs)} to ${formatTimestamp(toMs)}${parts}`;
    return printable(`Flows${whose} may be missing${where} ${when}: ${message}`);
  });
  if (lines.length <= MAX_GAP_LINES) return lines;
  return [...lines.slice(0, MAX_GAP_LINES), `"bulrushctl flows -o json" lists all ${gaps.length} gaps`];
}

/** Prints the observed period and its coverage to standard error. */
export async function reportPeriod(record: SavedRecord, io: CommandIo): Promise<void> {
  await writeMessage(io.err, `Observed ${periodText(record)}.`);
}

/** Prints the observed period, its coverage and its gaps to standard error. */
export async function reportCoverage(record: SavedRecord, args: Arguments, io: CommandIo): Promise<void> {
  await io.out.flush();
  await reportPeriod(record, io);
  for (const note of freshnessNotes(record)) await io.err.write(`${note}.\n`);
  const reasons = whyIncomplete({ ...record, gaps: [] }, undefined, minCoverage(args));
  // Without running pods there is no gap to explain an empty answer.
  if (record.nodes === 0 && !args.has("flows"))
    reasons.push("the agents are not connected to the manager, or do not record");
  await reportWarnings([...reasons.map((reason) => printable(`Incomplete: ${reason}`)), ...gapTexts(record.gaps)], io);
}
