import { minOf, pluralize } from "@bulrush/base";
import type { KindReport } from "@bulrush/datastore";
import { formatProblem } from "@bulrush/convert";
import { formatTimestamp } from "@bulrush/model";

/** Maximum length of an error reason, to keep the readiness table readable. */
const MAX_REASON_LENGTH = 240;

/**
 * Formats the problems of resource kinds for the readiness text, or returns "" if there are none. Kinds that are not in
 * sync come first because they block the stream. Kinds with the same error code are grouped. Invalid objects come last.
 *
 *     NetworkPolicy is not in sync: ... (DATASTORE_UNAUTHORIZED, since ...); 2 invalid Tier objects (since ...), ...
 */
export function formatKindProblems(reports: readonly KindReport[]): string {
  const degraded = reports
    .filter(({ reason }) => reason !== undefined)
    .toSorted((a, b) => Number(a.status === "in-sync") - Number(b.status === "in-sync"));
  const groups = Map.groupBy(degraded, ({ status, code = "" }) => `${status === "in-sync"} ${code}`);
  return [...[...groups.values()].map(formatGroup), ...reports.flatMap(formatInvalidObjects)].join("; ");
}

function formatGroup(group: readonly KindReport[]): string {
  const kinds = group.map(({ kind }) => kind);
  const names = kinds.length === 1 ? kinds.join("") : `${kinds.slice(0, -1).join(", ")} and ${kinds.at(-1)}`;
  const isOutOfSync = group[0]?.status !== "in-sync";
  const state = isOutOfSync ? ` ${kinds.length === 1 ? "is" : "are"} not in sync` : "";
  const code = group[0]?.code;
  const sinceMs = minOf(group.flatMap((report) => report.sinceMs ?? []));
  const suffix = kinds.length === 1 ? "" : ", and similar errors";
  const reason = (group[0]?.reason ?? "").slice(0, MAX_REASON_LENGTH);
  return `${names}${state}: ${reason}${suffix} (${code === undefined ? "" : `${code}, `}since ${formatTimestamp(sinceMs)})`;
}

function formatInvalidObjects({ kind, invalid }: KindReport): readonly string[] {
  if (invalid === undefined) return [];
  const { items, sinceMs, oldest } = invalid;
  const first = formatProblem(oldest).slice(0, MAX_REASON_LENGTH);
  const count = pluralize(items, `invalid ${kind} object`);
  return [`${count} (since ${formatTimestamp(sinceMs)})${items === 1 ? "" : ", the oldest"}: ${first}`];
}
