/** Chooses one definition of each object that a repository defines several times. */
import { dirname } from "node:path";
import { pluralize } from "@bulrush/base";
import { identityOf, type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { errorAt, objectName, sameValue, validateResource } from "@bulrush/model";
import { formatNames, type Repository, type RepositoryResource } from "./repository.ts";
import { asWorkloadProblem } from "./workloads.ts";

/**
 * Keeps the first definition within an input. A later input replaces an earlier one, as with `kubectl apply`.
 * Definitions that are not used are still validated. Different definitions in one directory are an error, which does
 * not prevent analysis.
 */
export function chooseDefinitions(
  inputs: readonly (readonly RepositoryResource[])[],
): Omit<Repository, "skippedPolicies" | "skipped"> {
  const definitions = inputs.flatMap((entries, input) => entries.map((entry) => ({ entry, input })));
  const groups = Map.groupBy(definitions, ({ entry }) => `${entry.workload?.kind} ${identityOf(entry.resource)}`);
  const resources: RepositoryResource[] = [];
  const alternatives: RepositoryResource[] = [];
  const problems: Problem[] = [];
  const conflicting: RepositoryResource[] = [];
  for (const group of groups.values()) {
    const chosen = group.reduce((best, next) => (next.input > best.input ? next : best));
    resources.push(chosen.entry);
    for (const other of group) if (other !== chosen && other.input === chosen.input) alternatives.push(other.entry);
    const different = group.filter(({ entry }) => !sameValue(entry.resource, chosen.entry.resource));
    if (different.length > 0) conflicting.push(chosen.entry);
    for (const { entry, input } of different) {
      const { resource, source, workload } = entry;
      const issues = [...validateResource(resource)];
      const { file, line } = chosen.entry.source;
      if (input === chosen.input && dirname(file) === dirname(source.file))
        issues.push({ ...errorAt([], `Already defined in ${file}${line > 0 ? `:${line}` : ""}`), enforceable: true });
      for (const issue of issues) {
        const problem = problemOf(resourceIdOf(resource), issue, source, "ignored");
        problems.push(workload ? asWorkloadProblem(problem, workload) : problem);
      }
    }
  }
  const choices = conflicting.map(
    ({ resource: { kind, metadata }, source, workload }) =>
      `${objectName({ ...metadata, kind: workload?.kind ?? kind })} from ${source.file}`,
  );
  const note = `Found different definitions of ${pluralize(choices.length, "object")}; using ${formatNames(choices)}. Pass one directory to choose`;
  return { resources, alternatives, problems, notes: choices.length > 0 ? [note] : [] };
}
