/** Replays the flow record against the change that `diff` compares. */
import { type BrokenConnection, replayChange, type ReplayResult } from "@bulrush/analysis/replay";
import { addCount, hasCode, messageOf, pluralize, printable } from "@bulrush/base";
import { sameValue, type Update } from "@bulrush/model";
import { type FlowGap, type FlowRecord, isUnread } from "@bulrush/proto/flows";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { gapTexts, periodText, readRecord, timeText } from "../flows/read-record.ts";
import { analysisInput, type ClusterState } from "../input/cluster-state.ts";

/** Unanswered connections that are listed from one source, and to one port of a destination. More are likely a scan. */
const MAX_UNANSWERED = 5;
/** Gaps in which a recording node lost flows. Downtime is not among them, because every restart leaves a gap. */
const LOSSES: ReadonlySet<FlowGap["kind"]> = new Set(["storage", "over-limit", "lost-events"]);

/** The field `replay` of the JSON output. */
export type Replay = (ReplayResult & Omit<FlowRecord, "flows">) | { readonly unavailable: string };

/**
 * Replays the record that the options select, if any.
 *
 * @throws CtlError for invalid options, or if a record that an option names cannot be read.
 */
export async function replayRecord(
  before: ClusterState,
  after: ClusterState,
  args: Arguments,
  io: CommandIo,
): Promise<Replay | undefined> {
  const isNamed = ["flows", "admin", "socket"].some((option) => args.has(option));
  if (!isNamed && !args.has("live")) {
    const stray = ["since", "until", "recorded-only"].find((option) => args.has(option));
    if (stray !== undefined) throw usageError(`--${stray} needs --flows or --live`);
    return undefined;
  }
  let record: FlowRecord;
  try {
    record = await readRecord(args, io, { verdict: "allow" });
  } catch (error) {
    if (hasCode(error, "CTL_USAGE") || !args.has("live") || args.has("flows")) throw error;
    return { unavailable: messageOf(error) };
  }
  const { flows, ...coverage } = record;
  return { ...coverage, ...replayChange(analysisInput(before), analysisInput(after), flows) };
}

/** Returns a reason if the record lost flows that the change could break. One tenant's flood fails no other's check. */
export function lostHistory(replay: Replay | undefined, before: ClusterState, after: ClusterState): string[] {
  const losses = replay && "gaps" in replay ? replay.gaps.filter(({ kind }) => LOSSES.has(kind)) : [];
  if (losses.length === 0) return [];
  const changed = [...differing(before, after), ...differing(after, before)];
  // Anything but a namespaced policy can affect the flows of every namespace.
  const scopes = new Set(changed.map(({ key }) => (key.type === "Policy" ? key.namespace : "")));
  const relevant = losses.filter(({ namespace }) => namespace === undefined || scopes.has("") || scopes.has(namespace));
  if (relevant.length === 0) return [];
  const untilMs = relevant.reduce((latest, { toMs }) => Math.max(latest, toMs), 0);
  return [`the record lost flows until ${timeText(untilMs)}; set --since to check only a later period`];
}

function differing(state: ClusterState, other: ClusterState): Update[] {
  const values = new Map(other.updates.map(({ path, value }) => [path, value]));
  return state.updates.filter(({ path, value }) => !sameValue(value, values.get(path)));
}

/** Returns 1 if a recorded connection breaks, 0 if none does, and 2 if the replay cannot tell. */
export function replayExitCode(replay: Replay): number {
  if ("unavailable" in replay) return 2;
  if (replay.broken.length > 0) return 1;
  const isPartial = replay.gaps.some(isUnread);
  return isPartial || replay.unknown.length > 0 || replay.replayed === 0 ? 2 : 0;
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
  const { broken, unknown, replayed, alreadyDenied, neverConnected, gaps } = replay;
  const listed = new Map<string, number>();
  const isListed = ({ answered, from, to, traffic }: BrokenConnection): boolean => {
    const keys = answered > 0 ? [] : [from, `${to} ${traffic}`];
    return keys.map((key) => addCount(listed, key, 1)).every((count) => count <= MAX_UNANSWERED);
  };
  const rows = [
    ...broken.filter(isListed).map((each) => ({ ...each, effect: "breaks" as const })),
    ...unknown.filter(isListed).map((each) => ({ ...each, effect: "unknown" as const })),
  ].map((row) => ({ ...row, seen: pluralize(row.count, "time") + (row.answered > 0 ? "" : ", never answered") }));
  const omitted = broken.length + unknown.length - rows.length;
  const doubt = unknown.length > 0 ? `, and may break ${unknown.length}` : "";
  const title = `This change breaks ${broken.length} of ${pluralize(replayed, "recorded connection")}${doubt}`;
  return {
    title: replayed > 0 ? title : "The record has no allowed connections to check",
    rows: rows.sort((a, b) => Math.sign(b.answered) - Math.sign(a.answered)),
    notes: [
      ...(omitted > 0 ? [`Not shown: ${pluralize(omitted, "unanswered connection")}, which -o json lists`] : []),
      ...(alreadyDenied > 0 ? [`The baseline already denies ${pluralize(alreadyDenied, "recorded connection")}`] : []),
      ...(neverConnected > 0
        ? [`Not counted as broken: ${pluralize(neverConnected, "TCP connection")} that never got a reply`]
        : []),
      `Observed ${periodText(replay)}`,
      ...gapTexts(gaps),
    ],
  };
}

/** Formats a replay for a terminal. */
export function replayText(replay: Replay, out: Output): string {
  const { title, rows, notes } = replayReport(replay);
  const lines = rows.flatMap(({ effect, from, to, traffic, seen, lastMs, causes }) => [
    out.style(effect === "breaks" ? "red" : "yellow", effect) +
      printable(`  ${from} -> ${to}  ${traffic}  ${seen}, last seen ${timeText(lastMs)}`),
    ...causes.map((cause) => `    ${printable(cause)}`),
  ]);
  return [title, ...lines, ...notes.map((note) => printable(note)), ""].join("\n");
}
