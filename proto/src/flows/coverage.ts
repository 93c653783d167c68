/** The one definition of a complete record, for bulrushctl, the advice webhook and the console. */
import { formatList, pluralize } from "@bulrush/base";
import type { FlowCoverage, FlowRecord } from "./schemas.ts";

/** The coverage below which a check is incomplete, in percent. */
export const MIN_COVERAGE_PERCENT = 95;
/** A loss that amounts to this much time for all pods never counts, so that a young record survives a restart. */
const NEGLIGIBLE_MS = 5000;

/** A record younger than this has not seen the daily jobs. */
const YOUNG_RECORD_MS = 86_400_000;

type Answer = Pick<FlowRecord, "toMs" | "coverage" | "gaps">;

/**
 * Returns the reasons why a check must not pass on an answer: a namespace's coverage is too low, or the answer lacks
 * recorded flows because of its size.
 *
 * @param namespaces Those on which the check depends, with "" for hosts. Undefined stands for all.
 */
export function whyIncomplete(
  answer: Answer,
  namespaces?: readonly string[],
  minPercent = MIN_COVERAGE_PERCENT,
): string[] {
  const matters = (namespace: string | undefined): boolean => {
    if (namespaces === undefined) return true;
    // A gap without a namespace affects all of them.
    return namespace === undefined ? namespaces.length > 0 : namespaces.includes(namespace);
  };
  const low = lowestFirst(answer.coverage).filter((each) => {
    const lostMs = (1 - shareOf(each)) * (answer.toMs - each.fromMs);
    return matters(each.namespace) && 100 * shareOf(each) < minPercent && lostMs > NEGLIGIBLE_MS;
  });
  const reasons: string[] = [];
  if (low.length > 0) {
    const list = formatList(low.map(namespaceText), 5);
    reasons.push(`the record's coverage is below ${minPercent}%: ${list}`);
  }
  const truncation = answer.gaps.find(({ kind, namespace }) => kind === "truncated" && matters(namespace));
  if (truncation) reasons.push(`the record is truncated: ${truncation.message}`);
  return reasons;
}

/**
 * Returns what a user must know before trusting the default period, which starts with the present record: that the
 * record is young, and whether it replaced a lost one. This fails no check, because a new install must be usable at once.
 */
export function recordWarnings(answer: Pick<FlowRecord, "toMs" | "recordStartMs" | "lostFromMs">): string[] {
  const { toMs, recordStartMs, lostFromMs } = answer;
  if (recordStartMs === undefined) return [];
  const ageMs = Math.max(0, toMs - recordStartMs);
  if (ageMs >= YOUNG_RECORD_MS) return [];
  const minutes = Math.max(1, Math.round(ageMs / 60_000));
  const age = minutes < 120 ? pluralize(minutes, "minute") : pluralize(Math.round(minutes / 60), "hour");
  if (lostFromMs !== undefined)
    return [`An earlier flow record was lost. The present one covers only ${age}, so it may lack rarer connections`];
  return [`The flow record covers only ${age}, so it may lack rarer connections, such as those of daily jobs`];
}

/** Returns "coverage 99.2%", and names the least covered namespace if it differs. */
export function coverageText(coverage: readonly FlowCoverage[]): string {
  const [lowest] = lowestFirst(coverage);
  if (lowest === undefined) return "coverage unknown";
  const sum = (field: "observedMs" | "runningMs"): number => coverage.reduce((total, each) => total + each[field], 0);
  const total = percentText({ observedMs: sum("observedMs"), runningMs: sum("runningMs") });
  if (percentText(lowest) === total) return `coverage ${total}`;
  return `coverage ${total} (lowest: ${namespaceText(lowest)})`;
}

function lowestFirst(coverage: readonly FlowCoverage[]): FlowCoverage[] {
  return coverage.filter(({ runningMs }) => runningMs > 0).sort((a, b) => shareOf(a) - shareOf(b));
}

function shareOf({ observedMs, runningMs }: Pick<FlowCoverage, "observedMs" | "runningMs">): number {
  return Math.min(1, observedMs / runningMs);
}

/** Rounds down, so that 100% means that nothing was lost. */
function percentText(times: Pick<FlowCoverage, "observedMs" | "runningMs">): string {
  return `${Math.floor(1000 * shareOf(times)) / 10}%`;
}

function namespaceText(coverage: FlowCoverage): string {
  return `${percentText(coverage)} ${coverage.namespace === "" ? "on hosts" : `in namespace ${coverage.namespace}`}`;
}
