import { compareStrings, pluralize, printable, truncate } from "@bulrush/base";
import { networkPeer } from "@bulrush/analysis";
import type { Comparison, FlowChange, PartyMember } from "@bulrush/analysis/diff";
import { type Direction, formatTimestamp } from "@bulrush/model";
import { foldOpenWorkloads } from "./open-workloads.ts";
import { changedTrafficText, DNS_ADVICE } from "./print.ts";
import { type Replay, replayReport } from "./replay.ts";

/** GitHub rejects a comment of more than 65,536 characters. The rest is left for the text that a CI job adds. */
const MAX_BYTES = 60_000;
/** Reserved for the closing note about omitted rows. */
const NOTE_BYTES = 200;
/** The shares of the table of recorded connections, and of the notes below it. */
const REPLAY_BYTES = { rows: 20_000, notes: 5_000 };
/** Default number of names shown in one list. The rest are only counted. */
const MAX_NAMES = 20;
/** A list takes no more names once it is this long, so that the summary always fits. */
const MAX_LIST_LENGTH = 2_000;
/** Default number of characters shown of a text, before escaping. Longer text is truncated. */
const MAX_TEXT_LENGTH = 300;
/** Characters of one reason before escaping, enough for its inputs and its remedy. Longer text is truncated. */
const MAX_REASON_LENGTH = 1_000;
/** Characters of one list of reasons. Reasons that do not fit are only counted. */
const MAX_REASONS_LENGTH = 4_000;
/** A report with at most this many rows is shown expanded. */
const MAX_EXPANDED_ROWS = 15;

/** The changes of one class of workloads that have the same direction, traffic and cause. */
interface Row {
  readonly subject: string;
  readonly isOpened: boolean;
  readonly text: string;
}

/**
 * Formats a comparison as a pull-request comment of at most 60,000 bytes: a summary, then a collapsible table for each
 * workload. If rows must be omitted, opened connections are kept before closed ones.
 *
 * @param unevaluated The names of the policies that the comparison did not take into account.
 * @param notRendered What else the change touches that was not evaluated.
 */
export function comparisonMarkdown(
  comparison: Comparison,
  unevaluated: readonly string[] = [],
  replay?: Replay,
  notRendered: readonly string[] = [],
): string {
  const { changes, open } = foldOpenWorkloads(comparison);
  const rows = rowsOf({ ...comparison, changes });
  const caveat = unevaluated.length === 0 ? "" : `Policies that were not evaluated: ${formatNames(unevaluated)}\n\n`;
  const skipped = notRendered.length === 0 ? "" : `**Not rendered:** ${formatReasons(notRendered)}\n\n`;
  const head = summary(comparison, rows, open) + skipped + caveat + (replay ? replayMarkdown(replay) : "");
  const titleOf = (subject: string): string => formatNames(memberNames(comparison.members[subject] ?? []));
  const section = (subject: string, shown: readonly Row[], all: readonly Row[]): string =>
    [
      `<details${rows.length <= MAX_EXPANDED_ROWS ? " open" : ""}><summary>${titleOf(subject)}: ${totals(all)}</summary>`,
      "",
      "| Change | Peers | Traffic | Now decided by |",
      "|---|---|---|---|",
      ...shown.map(({ text }) => text),
      "",
      "</details>\n\n",
    ].join("\n");
  const bySubject = Map.groupBy(rows, ({ subject }) => subject);
  const kept = new Map<string, Row[]>();
  let room = MAX_BYTES - NOTE_BYTES - Buffer.byteLength(head);
  let omitted = rows.length;
  for (const row of rows) {
    // A subject's first row also pays for the heading and the table header of its section.
    const frame = kept.has(row.subject) ? "" : section(row.subject, [], bySubject.get(row.subject) ?? []);
    room -= Buffer.byteLength(`${frame}${row.text}\n`);
    if (room < 0) break;
    kept.set(row.subject, [...(kept.get(row.subject) ?? []), row]);
    omitted--;
  }
  const sections = [...kept].map(([subject, shown]) => section(subject, shown, bySubject.get(subject) ?? []));
  const note = `**${omitted} of ${rows.length} changes are not shown.** Run \`bulrushctl diff\` without \`-o markdown\` to list all.`;
  return `${[head, ...sections, omitted === 0 ? "" : note].join("").trimEnd()}\n`;
}

type OpenClasses = ReadonlyMap<string, ReadonlySet<Direction>>;

function summary(comparison: Comparison, rows: readonly Row[], open: OpenClasses): string {
  const { removed, incomplete, losesDns } = comparison;
  return [
    `### Network connectivity: ${headline(comparison, rows)}`,
    ...incompleteNote(incomplete),
    ...(losesDns.length === 0 ? [] : [`> **This change breaks DNS** for ${formatNames(losesDns)}: ${DNS_ADVICE}.`]),
    ...addedLines(comparison, open),
    ...(removed.length === 0 ? [] : [`Removed: ${formatNames(removed)}`]),
    "",
  ].join("\n\n");
}

function headline({ changes, added, removed, incomplete }: Comparison, rows: readonly Row[]): string {
  if (rows.length > 0) return totals(rows);
  if (changes.length > 0) return `${pluralize(added.length, "workload")} added, ${removed.length} removed`;
  return incomplete.length === 0 ? "no changes" : "incomplete";
}

/** Lists the added workloads, on one line for each combination of directions in which they are not isolated. */
function addedLines({ added, members }: Comparison, open: OpenClasses): string[] {
  const byWorkload = new Map(open);
  for (const [name, directions] of open) for (const { id } of members[name] ?? []) byWorkload.set(id, directions);
  const groups = Map.groupBy(added, (name) => {
    const directions = (["ingress", "egress"] as const).filter((it) => byWorkload.get(name)?.has(it));
    return directions.length > 0 ? ` (not isolated for ${directions.join(" or ")})` : "";
  });
  return Array.from(groups, ([remark, names]) => `Added: ${formatNames(names)}${remark}`);
}

/** Formats the recorded connections that a change breaks. `incomplete` lists what the states do not reflect. */
export function replayMarkdown(replay: Replay, incomplete: readonly string[] = []): string {
  const { title, rows, notes } = replayReport(replay);
  const table = rows.map(({ effect, from, to, traffic, seen, lastMs, causes }) => {
    const cells = [
      effect,
      code(from),
      code(to),
      escapeText(traffic),
      seen,
      formatTimestamp(lastMs),
      formatNames(causes),
    ];
    return `| ${cells.join(" | ")} |`;
  });
  if (table.length > 0)
    table.unshift("| Effect | From | To | Traffic | Seen | Last seen | Cause |", `${"|---".repeat(7)}|`);
  const list = notes.map((note) => `- ${code(note)}`);
  const parts = [
    `**${title}.**`,
    ...incompleteNote(incomplete),
    joinWithin(table, REPLAY_BYTES.rows),
    joinWithin(list, REPLAY_BYTES.notes),
  ];
  return `${parts.filter(Boolean).join("\n\n")}\n\n`;
}

function incompleteNote(reasons: readonly string[]): string[] {
  return reasons.length === 0 ? [] : [`> **The comparison is incomplete:** ${formatReasons(reasons)}`];
}

/** Joins the first ASCII lines that fit, and counts the others. */
function joinWithin(lines: readonly string[], maxBytes: number): string {
  let room = maxBytes;
  const shown: string[] = [];
  for (const line of lines) {
    room -= line.length + 1;
    if (room < 0) break;
    shown.push(line);
  }
  const omitted = lines.length - shown.length;
  const note = omitted > 0 ? `\n\nNot shown: ${omitted} more.` : "";
  return shown.join("\n") + note;
}

function totals(rows: readonly Row[]): string {
  const opened = rows.filter(({ isOpened }) => isOpened).length;
  return `${opened} opened, ${rows.length - opened} closed`;
}

/** Returns the rows with opened connections first. Each change is listed once, under the end that caused it. */
function rowsOf({ changes, members, added, removed }: Comparison): readonly Row[] {
  const addedOrRemoved = new Set([...added, ...removed]);
  const isPossible = (name: string): boolean => members[name]?.[0]?.isPossible === true;
  const entries = changes.map((change) => {
    const isInbound = belongsToDestination(change, members, addedOrRemoved);
    const cells = {
      subject: isInbound ? change.to : change.from,
      isOpened: change.after === "allow",
      direction: isInbound ? "from" : "to",
      traffic: trafficCell(change),
      cause: causeCell(change),
    };
    return { peer: isInbound ? change.from : change.to, cells };
  });
  // Changes that differ only in their peer share a row.
  const groups = Map.groupBy(entries, ({ peer, cells }) => JSON.stringify([isPossible(peer), cells]));
  const rows = [...groups.values()].flatMap((group) => {
    if (group[0] === undefined) return [];
    const { subject, isOpened, direction, traffic, cause } = group[0].cells;
    const peers = memberNames(group.flatMap(({ peer }) => members[peer] ?? []));
    const effect = isOpened ? "**opened**" : "closed";
    return { subject, isOpened, text: `| ${effect} | ${direction} ${formatNames(peers)} | ${traffic} | ${cause} |` };
  });
  return rows.sort(
    (a, b) =>
      Number(b.isOpened) - Number(a.isOpened) ||
      Number(isPossible(a.subject)) - Number(isPossible(b.subject)) ||
      compareStrings(a.subject, b.subject),
  );
}

/** Returns whether a change is listed under its destination rather than its source. */
function belongsToDestination(
  { from, to, sides }: FlowChange,
  members: Comparison["members"],
  addedOrRemoved: ReadonlySet<string>,
): boolean {
  const isAddress = (name: string): boolean => members[name]?.[0]?.cidr !== undefined;
  if (addedOrRemoved.has(to) || isAddress(from)) return true;
  if (addedOrRemoved.has(from) || isAddress(to)) return false;
  return sides.some(({ side, before, after }) => side.startsWith("ingress") && before.verdict !== after.verdict);
}

function trafficCell(change: FlowChange): string {
  const traffic = escapeText(changedTrafficText(change));
  return change.deployments ? `${traffic}<br>in ${formatNames(change.deployments, Infinity)}` : traffic;
}

function causeCell(change: FlowChange): string {
  if (change.after === "absent") return "removed";
  const deciding = change.sides.filter(
    ({ before, after }) => after.verdict === change.after && before.verdict !== after.verdict,
  );
  return deciding.map(({ side, after }) => `${escapeText(side)}: ${code(after.by)}`).join("<br>");
}

/** Returns distinct names. An address range that fills an exception of another is merged into it. */
function memberNames(members: readonly PartyMember[]): readonly string[] {
  const exceptions = new Map(members.flatMap(({ cidr, except = [] }) => (cidr === undefined ? [] : [[cidr, except]])));
  const filled = new Set([...exceptions.values()].flat());
  const remaining = (except: readonly string[]): readonly string[] =>
    except.flatMap((cidr) => (exceptions.has(cidr) ? remaining(exceptions.get(cidr) ?? []) : cidr));
  const ids = members.flatMap(({ id, cidr, except = [] }) => {
    if (cidr === undefined) return id;
    return filled.has(cidr) ? [] : networkPeer(cidr, remaining(except)).id;
  });
  return [...new Set(ids)];
}

/** Formats each reason on a line of its own. */
function formatReasons(reasons: readonly string[]): string {
  let room = MAX_REASONS_LENGTH;
  const lines: string[] = [];
  for (const reason of reasons) {
    const line = `<br>${code(reason, MAX_REASON_LENGTH)}`;
    if (line.length > room) continue;
    room -= line.length;
    lines.push(line);
  }
  if (lines.length < reasons.length) lines.push(`<br>Not shown: ${reasons.length - lines.length} more.`);
  return lines.join("");
}

export function formatNames(list: readonly string[], maxNames: number = MAX_NAMES): string {
  const shown: string[] = [];
  for (const name of list.slice(0, maxNames)) if (shown.join("").length < MAX_LIST_LENGTH) shown.push(code(name));
  return shown.join(", ") + (shown.length < list.length ? ` and ${list.length - shown.length} more` : "");
}

/** GitHub does not turn text in a code element into mentions, issue links or emoji. */
function code(text: string, maxLength?: number): string {
  return `<code>${escapeText(text, maxLength)}</code>`;
}

/** Replaces everything that Markdown or HTML could interpret with character references. */
function escapeText(text: string, maxLength = MAX_TEXT_LENGTH): string {
  const shortened = truncate(printable(text), maxLength);
  return shortened.replaceAll(/[^A-Za-z0-9 .,;/()-]/gu, (char) => `&#${char.codePointAt(0)};`);
}
