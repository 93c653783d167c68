/** Chooses one definition of each object that a repository defines several times. */
import { dirname } from "node:path";
import { must, pluralize } from "@bulrush/base";
import { type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { replacedProblem } from "@bulrush/datastore/manifests";
import { sameValue, validateResource } from "@bulrush/model";
import { formatNames, definitionKey, type Repository, type RepositoryResource, writtenName } from "./repository.ts";
import { asWorkloadProblem } from "./workloads.ts";

/**
 * Keeps the last definition of each object, as `kubectl apply` does. Definitions that are not used are still validated.
 * A different definition in the same input gets a warning.
 */
export function chooseDefinitions(
  inputs: readonly (readonly RepositoryResource[])[],
): Pick<Repository, "resources" | "alternatives" | "problems" | "notes"> {
  const definitions = inputs.flatMap((entries, input) => entries.map((entry) => ({ entry, input })));
  const groups = Map.groupBy(definitions, ({ entry }) => definitionKey(entry));
  const resources: RepositoryResource[] = [];
  const alternatives: RepositoryResource[] = [];
  const problems: Problem[] = [];
  const conflicting = new Set<RepositoryResource>();
  for (const group of groups.values()) {
    const chosen = must(group.at(-1), "the last definition");
    resources.push(chosen.entry);
    for (const { entry, input } of group.slice(0, -1)) {
      const { resource, source, workload } = entry;
      const isSameInput = input === chosen.input;
      const isSameDeployment = isSameInput && originOf(entry) === originOf(chosen.entry);
      const isIdentical = sameValue(resource, chosen.entry.resource);
      if (isSameInput && !isSameDeployment) alternatives.push(entry);
      if (isIdentical) continue;

      // Even within one directory, a deployer may apply the files in another order.
      if (isSameDeployment) alternatives.push({ ...entry, isReplaced: true });
      else conflicting.add(chosen.entry);

      const issues = validateResource(resource);
      const found = issues.map((issue) => problemOf(resourceIdOf(resource), issue, source, "ignored"));
      if (isSameInput) found.push(replacedProblem(entry, chosen.entry));
      for (const problem of found) problems.push(workload ? asWorkloadProblem(problem, workload) : problem);
    }
  }
  return { resources, alternatives, problems, notes: conflictNotes(conflicting) };
}

/** Returns one note that names the chosen definitions, or none if there was no conflict. */
function conflictNotes(chosen: ReadonlySet<RepositoryResource>): readonly string[] {
  if (chosen.size === 0) return [];
  const choices = Array.from(chosen, (entry) => `${writtenName(entry)} from ${entry.source.file}`);
  const objects = pluralize(choices.length, "object");
  return [`Found different definitions of ${objects}; using ${formatNames(choices)}. Pass one directory to choose`];
}

function originOf({ origin, source }: RepositoryResource): string {
  return origin ?? dirname(source.file);
}
