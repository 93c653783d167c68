/** Replays the flow record against the change that `diff` compares. */
import { type BrokenConnection, replayChange, type ReplayResult } from "@bulrush/analysis/replay";
import { formatList, hasCode, messageOf, pluralize, printable } from "@bulrush/base";
import { formatTimestamp, type Key, sameValue, SERVICE_ACCOUNT_PROFILE_PREFIX, type Update } from "@bulrush/model";
import { whyIncomplete } from "@bulrush/proto/flows";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import type { SavedRecord } from "../flows/flow-file.ts";
import {
  defaultPeriodWarnings,
  freshnessNotes,
  gapTexts,
  minCoverage,
  periodText,
  readRecordedFlows,
} from "../flows/read-record.ts";
import { analysisInput, type EvaluatedState } from "../input/cluster-state.ts";
import { messageWidth, wrapLine } from "../output/wrap.ts";

/** The maximum number of namespaces that a query may name. */
const MAX_NAMESPACES = 1000;

/** The field `replay` of the JSON output. */
export type Replay =
  | (ReplayResult &
      Omit<SavedRecord, "flows"> & { readonly incomplete: readonly string[]; readonly warnings: readonly string[] })
  | { readonly unavailable: string };

/**
 * Replays the record that the options select, if any.
 *
 * @throws CtlError for invalid options, or if a record that an option names cannot be read.
 */
export async function replayRecord(
  before: EvaluatedState,
  after: EvaluatedState,
  args: Arguments,
  io: CommandIo,
): Promise<Replay | undefined> {
  const hasExplicitSource = ["flows", "admin", "socket"].some((option) => args.has(option));
  if (!hasExplicitSource && !args.has("live")) {
    const stray = ["since", "until", "min-coverage", "recorded-only"].find((option) => args.has(option));
    if (stray !== undefined) throw usageError(`--${stray} needs --flows or --live`);
    return undefined;
  }
  const affected = affectedNamespaces(before, after);
  // A tenant can ask only about its own namespaces.
  const queried = before.unread?.outside ?? affected;
  // The whole record of a large cluster does not fit in an answer.
  const isScoped =
    !args.has("flows") && queried !== undefined && queried.length > 0 && queried.length <= MAX_NAMESPACES;
  const scope = isScoped ? { namespaces: queried } : {};
  let record: SavedRecord;
  try {
    record = { ...scope, ...(await readRecordedFlows(args, io, { verdict: "allow", ...scope })) };
  } catch (error) {
    if (hasCode(error, "CTL_USAGE") || !args.has("live") || args.has("flows")) throw error;
    return { unavailable: messageOf(error) };
  }
  const { flows, ...period } = record;
  // No policy applies to a host without a HostEndpoint.
  const hasHosts = [before, after].some(({ updates }) => updates.some(({ key }) => key.type === "HostEndpoint"));
  const coverage = period.coverage.filter(({ namespace }) => namespace !== "" || hasHosts);
  const unsaved = affected?.filter((namespace) => period.namespaces?.includes(namespace) === false) ?? [];
  const incomplete = [...whyIncomplete({ ...period, coverage }, affected, minCoverage(args))];
  if (affected === undefined && before.unread?.outside)
    incomplete.push("the change can affect namespaces that you may not read");
  if (unsaved.length > 0) incomplete.push(`the record was not saved for namespace ${formatList(unsaved)}`);
  // Agents delay the reports of repeated connections. That matters only with --since, because the default period
  // includes the first report of every connection.
  const warnings = args.has("since") ? freshnessNotes(period) : defaultPeriodWarnings(period, args);
  return { ...period, incomplete, warnings, ...replayChange(analysisInput(before), analysisInput(after), flows) };
}

/** Returns namespaces that have an end of every flow whose verdict can change, or undefined if any flow's can. */
function affectedNamespaces(before: EvaluatedState, after: EvaluatedState): string[] | undefined {
  const changed = [...differing(before, after), ...differing(after, before)];
  const namespaces = new Set(changed.map(({ key }) => scopeOf(key)));
  return namespaces.has("") ? undefined : [...namespaces];
}

/**
 * Returns the namespace whose flows a key can affect. Returns "" for global objects, and for those that rules of other
 * namespaces can use as peers, such as NetworkSets and Services.
 */
function scopeOf(key: Key): string {
  if (key.type === "Policy") return key.namespace;
  if (key.type === "WorkloadEndpoint") return /^([^/]+)\//.exec(key.workload)?.[1] ?? "";
  const isProfile =
    key.type === "ProfileRules" || key.type === "ProfileLabels" || (key.type === "Resource" && key.kind === "Profile");
  if (!isProfile || !key.name.startsWith(SERVICE_ACCOUNT_PROFILE_PREFIX)) return "";
  const [, namespace = ""] = key.name.split(".");
  return namespace;
}

function differing(state: EvaluatedState, other: EvaluatedState): Update[] {
  const values = new Map(other.updates.map(({ path, value }) => [path, value]));
  return state.updates.filter(({ path, value }) => !sameValue(value, values.get(path)));
}

/** Returns 1 if a recorded connection breaks, 0 if none does, and 2 if the replay cannot tell. */
export function replayExitCode(replay: Replay): number {
  if ("unavailable" in replay) return 2;
  if (replay.broken.length > 0) return 1;
  // A namespace may have no connections, as before its first deployment, but a whole cluster always has some.
  const isEmpty = replay.replayed === 0 && (replay.namespaces === undefined || replay.nodes === 0);
  return isEmpty || replay.unknown.length > 0 ? 2 : 0;
}

/** The parts of a report, in plain text. Only `title` is free of text from the record. */
export interface ReplayReport {
  readonly title: string;
  readonly rows: readonly (BrokenConnection & { readonly effect: "breaks" | "unknown"; readonly seen: string })[];
  readonly notes: readonly string[];
}

export function replayReport(replay: Replay): ReplayReport {
  if ("unavailable" in replay)
    return { title: "Recorded connections were not checked", rows: [], notes: replay.unavailable.split("\n") };
  const { broken, unknown, replayed, gaps } = replay;
  const rows = [
    ...broken.map((each) => ({ ...each, effect: "breaks" as const })),
    ...unknown.map((each) => ({ ...each, effect: "unknown" as const })),
  ].map((row) => ({ ...row, seen: pluralize(row.count, "time") + (row.answered > 0 ? "" : ", never answered") }));
  const mayBreak = unknown.length > 0 ? `, and may break ${unknown.length}` : "";
  const title = `This change breaks ${broken.length} of ${pluralize(replayed, "recorded connection")}${mayBreak}`;
  return {
    title: replayed > 0 ? title : "The record has no allowed connections to check",
    // Connections that got a reply come first.
    rows: rows.sort((a, b) => Math.sign(b.answered) - Math.sign(a.answered)),
    notes: [...exclusionNotes(replay), `Observed ${periodText(replay)}`, ...replay.warnings, ...gapTexts(gaps)],
  };
}

/** Describes the recorded connections that do not count as broken. */
function exclusionNotes({ alreadyDenied, neverConnected }: ReplayResult): string[] {
  const notes: string[] = [];
  if (alreadyDenied > 0) notes.push(`The baseline already denies ${pluralize(alreadyDenied, "recorded connection")}`);
  if (neverConnected > 0) {
    const connections = pluralize(neverConnected, "TCP connection");
    const datagrams = neverConnected === 1 ? "datagram" : "datagrams";
    notes.push(`Not counted as broken: ${connections} or stray ${datagrams} that never got a reply`);
  }
  return notes;
}

/** Formats a replay for a terminal. */
export function replayText(replay: Replay, out: Output): string {
  const { title, rows, notes } = replayReport(replay);
  const lines = rows.flatMap(({ effect, from, to, traffic, seen, lastMs, causes }) => [
    out.style(effect === "breaks" ? "red" : "yellow", effect) +
      printable(`  ${from} -> ${to}  ${traffic}  ${seen}, last seen ${formatTimestamp(lastMs)}`),
    ...causes.map((cause) => `    ${printable(cause)}`),
  ]);
  const shownNotes = notes.map((note) => printable(note));
  return [title, ...lines, ...shownNotes, ""].map((line) => wrapLine(line, messageWidth(out))).join("\n");
}
