import { printable, truncate } from "@bulrush/base";
import { type FieldPath, formatPath, type Issue, objectName } from "@bulrush/model";
import type { ItemSubject } from "./item.ts";

/** A location in a manifest file. */
export interface SourcePosition {
  /** The file path, starting with the path that the user supplied, or "-" for standard input. */
  readonly file: string;
  /** The 1-based index of the YAML document, or 0 for the whole file. */
  readonly document: number;
  /** The 1-based line number, or 0 if unknown. */
  readonly line: number;
}

/** An issue with its location in the datastore. `path` is absent if the issue concerns a file rather than a field. */
export interface Problem extends Omit<Issue, "path"> {
  readonly path?: FieldPath;
  readonly source?: SourcePosition;
  /** The resource kind as written in the manifest, if known. */
  readonly kind?: string;
  readonly namespace?: string;
  readonly name?: string;
  /** How the problem was handled, such as "ignored". */
  readonly effect?: string;
  /** The time at which the problem was first observed, in milliseconds, if it is tracked. */
  readonly sinceMs?: number;
}

/** Builds a {@link Problem} from a validation issue and the identity of the resource that has the issue. */
export function problemOf(
  { kind, namespace, name }: ItemSubject,
  issue: Issue,
  source?: SourcePosition,
  effect?: string,
): Problem {
  return truncateProblem({
    ...issue,
    kind,
    ...(namespace && { namespace }),
    name,
    ...(source && { source }),
    ...(effect && { effect }),
  });
}

/** Characters of a problem's message. Longer text is truncated. */
const MAX_MESSAGE_LENGTH = 1000;
/** Characters of a problem's kind, namespace, name and each part of its path. Longer text is truncated. */
const MAX_NAME_LENGTH = 320;

/**
 * Truncates the fields of a conversion problem that can contain user input. Problems are kept in memory, logged and
 * served over HTTP, so their size must be bounded.
 */
export function truncateProblem(problem: Problem): Problem {
  const { message, path, kind, namespace, name } = problem;
  return {
    ...problem,
    message: truncate(message, MAX_MESSAGE_LENGTH),
    ...(path && { path: path.map((part) => (typeof part === "string" ? truncate(part, MAX_NAME_LENGTH) : part)) }),
    ...(kind && { kind: truncate(kind, MAX_NAME_LENGTH) }),
    ...(namespace && { namespace: truncate(namespace, MAX_NAME_LENGTH) }),
    ...(name && { name: truncate(name, MAX_NAME_LENGTH) }),
  };
}

/**
 * Formats a problem as one line, with control characters escaped: `policies/web.yaml:12 (document 2): NetworkPolicy
 * shop/web: spec.order: ...`.
 */
export function formatProblem(problem: Problem): string {
  const { source, kind, namespace, name = "" } = problem;
  const parts: string[] = [];
  if (source !== undefined) {
    const line = source.line > 0 ? `:${source.line}` : "";
    parts.push(`${source.file}${line}${source.document > 1 ? ` (document ${source.document})` : ""}`);
  }
  if (kind !== undefined) parts.push(objectName({ kind, namespace, name }).trim());
  if (problem.path?.length) parts.push(formatPath(problem.path));
  parts.push(problem.effect === undefined ? problem.message : `${problem.message}; ${problem.effect}`);
  return printable(parts.join(": "));
}

/**
 * Truncates a list of problems to `max` entries, so that bad input cannot flood the log. The last entry counts the
 * omitted problems and has their highest severity.
 */
export function boundedProblems(problems: readonly Problem[], max: number): readonly Problem[] {
  if (problems.length <= max) return problems;
  const omitted = problems.slice(max - 1);
  const { source } = omitted[0] ?? {};
  const summary: Problem = {
    severity: omitted.some(({ severity }) => severity === "error") ? "error" : "warning",
    message: `${omitted.length} more problems`,
    ...(source !== undefined && { source }),
  };
  return [...problems.slice(0, max - 1), summary];
}
