import * as v from "valibot";
import { pluralize, printable } from "@bulrush/base";
import { doc, type Infer } from "../schema.ts";
import { list, text, uint } from "./schema.ts";

/** The maximum size of each field of a problem in a report, in UTF-8 bytes. */
const PROBLEM_LIMITS = { kind: 64, subject: 320, message: 800, remedy: 800 } as const;
/** Problems listed in one protection report. The rest are only counted. */
const MAX_PROTECTION_PROBLEMS = 5;

/** A condition on a node that an operator should know about. `kind` and `subject` identify it. */
export interface NodeProblem<Kind extends string = string> {
  readonly kind: Kind;
  /** The affected object: a pod, as `namespace/name`, an address, or the name of a host, HostEndpoint, file, device or firewall chain. */
  readonly subject: string;
  /** Description of the problem: a sentence that names the subject, without a final period. */
  readonly message: string;
  /** Recommended operator action: an imperative sentence, without a final period. */
  readonly remedy: string;
}

/** Accepts any kind, because newer agents may send new ones. */
export const nodeProblem: v.GenericSchema<unknown, NodeProblem> = v.object({
  kind: text(0, PROBLEM_LIMITS.kind),
  subject: text(0, PROBLEM_LIMITS.subject),
  message: text(0, PROBLEM_LIMITS.message),
  remedy: text(0, PROBLEM_LIMITS.remedy),
});

export const protection = v.object({
  workloads: doc(uint(), "Running local pods, whether or not policy can be enforced on them."),
  problems: doc(list(nodeProblem, MAX_PROTECTION_PROBLEMS), "What leaves pod traffic unprotected or cut off."),
  omitted: doc(uint(1_000_000), "Problems that did not fit in problems."),
});
/** Reports whether policy is enforced for a node's pods. */
type ProtectionReport = Infer<typeof protection>;

/** Truncates a node's problems to the limits of a report, keeping the first of each kind ahead of the rest. */
export function protectionReport({ workloads, problems }: Omit<ProtectionReport, "omitted">): ProtectionReport {
  const firstOfEachKind = problems.filter((problem) => problems.find(({ kind }) => kind === problem.kind) === problem);
  const included = [...new Set([...firstOfEachKind, ...problems])]
    .slice(0, MAX_PROTECTION_PROBLEMS)
    .map(truncateProblem);
  return { workloads, problems: included, omitted: problems.length - included.length };
}

/** Returns the longest prefix of `value` that has at most `maxBytes` in UTF-8, with lone surrogates replaced. */
export function truncateText(value: string, maxBytes: number): string {
  const { read: fittingLength } = new TextEncoder().encodeInto(value, new Uint8Array(maxBytes));
  return value.slice(0, fittingLength).toWellFormed();
}

/** Truncates each field of a problem to the limits of a report. */
export function truncateProblem(problem: NodeProblem): NodeProblem {
  const cut = (field: keyof NodeProblem): string => truncateText(problem[field], PROBLEM_LIMITS[field]);
  return { kind: cut("kind"), subject: cut("subject"), message: cut("message"), remedy: cut("remedy") };
}

/**
 * Combines a node's DegradedIdentity notices into at most one, because the usual cause affects every pod of the node.
 * Notices of other kinds are ignored.
 */
export function degradedIdentitySummary<T extends NodeProblem>(notices: readonly T[]): T[] {
  const degraded = notices.filter(({ kind }) => kind === "DegradedIdentity");
  const others = new Set(degraded.map(({ subject }) => subject)).size - 1;
  const suffix = others > 0 ? ` (and ${pluralize(others, "more pod")} with a degraded identity)` : "";
  return degraded.slice(0, 1).map((first) => ({ ...first, message: first.message + suffix }));
}

/** Formats a problem and its remedy as one line that is safe to print to a terminal. */
export function problemText({ kind, message, remedy }: NodeProblem): string {
  return printable(`${kind}: ${message}. ${remedy}.`);
}
