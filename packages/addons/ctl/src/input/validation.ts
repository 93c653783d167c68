import { type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { asWorkloadProblem, type RepositoryResource } from "@bulrush/analysis/repository";
import { formatPath } from "@bulrush/model";
import { lint } from "@bulrush/analysis/lint";
import type { EvaluatedState } from "./cluster-state.ts";

/** A validation error or warning, as printed in JSON output. */
interface Diagnostic {
  /** Dotted path of the field, or "" for the whole resource. */
  readonly path: string;
  readonly message: string;
  /** Warning code, as listed in docs/reference/problem-codes.md. */
  readonly code?: string;
}

/** The validation result for one resource. */
export interface ValidationResult {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** Whether the resource has no errors. Warnings do not make a resource invalid. */
  readonly valid: boolean;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Path of the manifest file, or "-" for standard input. */
  readonly file: string;
  /** One-based line of the resource, or 0 if unknown. */
  readonly line: number;
}

export interface ValidationReport {
  /** One result per resource in input order, then one per unattributed problem, such as a malformed file. */
  readonly validations: readonly ValidationResult[];
  /** All errors and warnings as a flat list, for text output. */
  readonly problems: readonly Problem[];
}

/**
 * Returns each resource's loading and conversion problems, plus lint warnings for the valid resources.
 *
 * @param ignored The codes of the warnings to omit.
 */
export function validateManifests(
  { resources, updates, problems: all }: EvaluatedState,
  ignored: readonly string[] = [],
): ValidationReport {
  const problems = all.filter(({ severity, code = "" }) => severity === "error" || !ignored.includes(code));
  const bySource = Map.groupBy(problems, ({ source }) => source);
  // Field errors carry the field's line instead of the resource's position, so match them by resource name.
  const byName = Map.groupBy(
    problems.filter(({ path }) => path?.length),
    ({ source, kind, namespace, name }) => resourceKey(source, kind, namespace, name),
  );
  const unattributed = new Set(problems);
  const byEntry = new Map<RepositoryResource, Problem[]>();
  for (const entry of resources) {
    // Each resource has its own `source` position object, so that object can be the key for finding the resource's
    // problems.
    const { kind, namespace, name } = subjectOf(entry);
    const named = byName.get(resourceKey(entry.source, kind, namespace, name)) ?? [];
    const found = [...new Set([...(bySource.get(entry.source) ?? []), ...named])];
    for (const problem of found) unattributed.delete(problem);
    byEntry.set(entry, found);
  }
  const validResources = resources.filter((entry) => !byEntry.get(entry)?.some(({ severity }) => severity === "error"));
  for (const { entry, selector: _selector, ...warning } of lint(validResources, updates)) {
    if (ignored.includes(warning.code)) continue;
    const { workload }: RepositoryResource = entry;
    const problem = problemOf(resourceIdOf(entry.resource), { ...warning, severity: "warning" }, entry.source);
    byEntry.get(entry)?.push(workload ? asWorkloadProblem(problem, workload) : problem);
  }
  const validations = [...byEntry].map(([entry, found]) => toValidationResult(subjectOf(entry), found, entry.source));
  for (const problem of unattributed) {
    const { kind = "", namespace = "", name = "" } = problem;
    validations.push(toValidationResult({ kind, namespace, name }, [problem], problem.source));
  }
  return { validations, problems: [...[...byEntry.values()].flat(), ...unattributed] };
}

type Subject = Pick<ValidationResult, "kind" | "namespace" | "name">;

/** Names a resource as its manifest does: a stand-in Pod by its workload. */
function subjectOf({ resource: { kind, metadata }, workload }: RepositoryResource): Subject {
  return { kind: workload?.kind ?? kind, namespace: metadata.namespace ?? "", name: workload?.name ?? metadata.name };
}

/** Returns a map key that identifies a resource by file, document, kind, namespace and name. */
function resourceKey(source: Problem["source"], kind = "", namespace = "", name = ""): string {
  return JSON.stringify([source?.file, source?.document, kind, namespace, name]);
}

function toValidationResult(
  subject: Subject,
  problems: readonly Problem[],
  source: Problem["source"],
): ValidationResult {
  const withSeverity = (severity: Problem["severity"]): Diagnostic[] =>
    problems
      .filter((problem) => problem.severity === severity)
      .map(({ path = [], message, code }) => ({
        path: formatPath(path),
        message,
        ...(code !== undefined && { code }),
      }));
  const errors = withSeverity("error");
  const position = { file: source?.file ?? "", line: source?.line ?? 0 };
  return { ...subject, valid: errors.length === 0, errors, warnings: withSeverity("warning"), ...position };
}
