import { type ManifestResource, type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { formatPath } from "@bulrush/model";
import { lint } from "../lint/lint.ts";
import type { ManifestInput } from "./manifests.ts";

/** One thing that is wrong, as printed. */
interface Complaint {
  /** Dotted path of the field; "" when the whole is meant. */
  readonly path: string;
  readonly message: string;
  /** Of a warning about what is legal: see the README. */
  readonly code?: string;
}

/** What is to be said about one resource. */
export interface Judgement {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** No errors; warnings do not count. */
  readonly valid: boolean;
  readonly errors: readonly Complaint[];
  readonly warnings: readonly Complaint[];
  /** "-" for standard input. */
  readonly file: string;
  /** From 1; 0 when not known. */
  readonly line: number;
}

export interface Judged {
  /** Every resource once, in their order; then what belongs to none (an unreadable file, a second definition). */
  readonly judgements: readonly Judgement[];
  /** The same as a list for people. */
  readonly problems: readonly Problem[];
}

/** Groups the problems found by loading and conversion by resource, and adds lint warnings for valid resources. */
export function judgeManifests({ resources, updates, problems }: ManifestInput): Judged {
  const bySource = Map.groupBy(problems, ({ source }) => source);
  // What is said of a field stands at the field's own line.
  const byName = Map.groupBy(
    problems.filter(({ path }) => path?.length),
    ({ source, kind, namespace, name }) => nameIn(source, kind, namespace, name),
  );
  const rest = new Set(problems);
  const byEntry = new Map<ManifestResource, Problem[]>();
  for (const entry of resources) {
    // Positions are made one per resource and handed on: the same object means the same resource.
    const { kind, metadata } = entry.resource;
    const named = byName.get(nameIn(entry.source, kind, metadata.namespace, metadata.name)) ?? [];
    const found = [...new Set([...(bySource.get(entry.source) ?? []), ...named])];
    for (const problem of found) rest.delete(problem);
    byEntry.set(entry, found);
  }
  const good = resources.filter((entry) => !byEntry.get(entry)?.some(({ severity }) => severity === "error"));
  for (const { entry, ...warning } of lint(good, updates))
    byEntry
      .get(entry)
      ?.push(problemOf(resourceIdOf(entry.resource), { ...warning, severity: "warning" }, entry.source));
  const judgements = [...byEntry].map(([{ resource, source }, own]) => {
    const { kind, metadata } = resource;
    return judgement({ kind, namespace: metadata.namespace ?? "", name: metadata.name }, own, source);
  });
  for (const problem of rest) {
    const { kind = "", namespace = "", name = "" } = problem;
    judgements.push(judgement({ kind, namespace, name }, [problem], problem.source));
  }
  return { judgements, problems: [...[...byEntry.values()].flat(), ...rest] };
}

/** A resource by its name, in the document that it stands in. */
function nameIn(source: Problem["source"], kind = "", namespace = "", name = ""): string {
  return JSON.stringify([source?.file, source?.document, kind, namespace, name]);
}

function judgement(
  subject: Pick<Judgement, "kind" | "namespace" | "name">,
  problems: readonly Problem[],
  source: Problem["source"],
): Judgement {
  const of = (severity: Problem["severity"]): Complaint[] =>
    problems
      .filter((problem) => problem.severity === severity)
      .map(({ path = [], message, code }) => ({
        path: formatPath(path),
        message,
        ...(code !== undefined && { code }),
      }));
  const errors = of("error");
  const position = { file: source?.file ?? "", line: source?.line ?? 0 };
  return { ...subject, valid: errors.length === 0, errors, warnings: of("warning"), ...position };
}
