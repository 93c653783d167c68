import * as v from "valibot";
import { pluralize, printable } from "@bulrush/base";
import type { Infer } from "../admin/schemas.ts";
import { list, text, uint } from "./schema.ts";

/**
 * Size limits of a node's protection report: the number of problems, and each field's length in UTF-16 code units. They
 * ensure that every report fits in a client frame.
 */
export const REPORT_LIMITS = { problems: 5, kind: 64, subject: 320, message: 800, remedy: 800 } as const;

export const reportedProblem = v.object({
  kind: text(0, REPORT_LIMITS.kind),
  subject: text(0, REPORT_LIMITS.subject),
  message: text(0, REPORT_LIMITS.message),
  remedy: text(0, REPORT_LIMITS.remedy),
});
/** A condition that leaves pod traffic on a node unprotected or cut off. Newer agents may send new kinds. */
export type ReportedProblem = Infer<typeof reportedProblem>;

export const protection = v.object({
  /** Number of running local pods, protected or not. */
  workloads: uint(),
  problems: list(reportedProblem, REPORT_LIMITS.problems),
  /** Number of problems that did not fit in `problems`. */
  omitted: uint(),
});
/** Reports whether policy is enforced for a node's pods. The agent sends this report with each ack. */
export type ProtectionReport = Infer<typeof protection>;

/** Truncates a node's problems to {@link REPORT_LIMITS}, keeping the first of each kind ahead of the rest. */
export function protectionReport({ workloads, problems }: Omit<ProtectionReport, "omitted">): ProtectionReport {
  const firstOfEachKind = problems.filter((problem) => problems.find(({ kind }) => kind === problem.kind) === problem);
  const included = [...new Set([...firstOfEachKind, ...problems])]
    .slice(0, REPORT_LIMITS.problems)
    .map(truncateProblem);
  return { workloads, problems: included, omitted: problems.length - included.length };
}

/** Truncates each field of a problem to {@link REPORT_LIMITS}. */
export function truncateProblem(problem: ReportedProblem): ReportedProblem {
  const truncate = (field: keyof ReportedProblem): string =>
    problem[field].slice(0, REPORT_LIMITS[field]).toWellFormed();
  return {
    kind: truncate("kind"),
    subject: truncate("subject"),
    message: truncate("message"),
    remedy: truncate("remedy"),
  };
}

/**
 * Combines a node's DegradedIdentity notices into at most one, because the usual cause affects every pod of the node.
 * Notices of other kinds are ignored.
 */
export function degradedIdentitySummary<T extends ReportedProblem>(notices: readonly T[]): T[] {
  const degraded = notices.filter(({ kind }) => kind === "DegradedIdentity");
  const others = new Set(degraded.map(({ subject }) => subject)).size - 1;
  const suffix = others > 0 ? ` (and ${pluralize(others, "more pod")} with a degraded identity)` : "";
  return degraded.slice(0, 1).map((first) => ({ ...first, message: first.message + suffix }));
}

/** Formats a problem and its remedy as one line that is safe to print to a terminal. */
export function problemText({ kind, message, remedy }: ReportedProblem): string {
  return printable(`${kind}: ${message}. ${remedy}.`);
}
