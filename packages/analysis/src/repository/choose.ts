/** Chooses one definition of each object that a repository defines several times. */
import { dirname } from "node:path";
import { pluralize } from "@bulrush/base";
import { type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { replacedProblem } from "@bulrush/datastore/manifests";
import { sameValue, validateResource } from "@bulrush/model";
import { formatNames, keyOf, type Repository, type RepositoryResource, writtenName } from "./repository.ts";
import { asWorkloadProblem } from "./workloads.ts";

/**
 * Keeps the last definition of each object, as `kubectl apply` does. Definitions that are not used are still validated.
 * A different definition in the same input gets a warning.
 */
export function chooseDefinitions(
  inputs: readonly (readonly RepositoryResource[])[],
): Pick<Repository, "resources" | "alternatives" | "problems" | "notes"> {
  const definitions = inputs.flatMap((entries, input) => entries.map((entry) => ({ entry, input })));
  const groups = Map.groupBy(definitions, ({ entry }) => keyOf(entry));
  const resources: RepositoryResource[] = [];
  const alternatives: RepositoryResource[] = [];
  const problems: Problem[] = [];
  const conflicting: RepositoryResource[] = [];
  for (const group of groups.values()) {
    const chosen = group.reduce((_, next) => next);
    resources.push(chosen.entry);
    for (const { entry, input } of group.slice(0, -1)) {
      const isSameDeployment = input === chosen.input && originOf(entry) === originOf(chosen.entry);
      const { resource, source, workload } = entry;
      const isSame = sameValue(resource, chosen.entry.resource);
      // Even within one directory, a deployer may apply the files in another order.
      if (input === chosen.input && isSameDeployment && !isSame) alternatives.push({ ...entry, isReplaced: true });
      if (input === chosen.input && !isSameDeployment) alternatives.push(entry);
      if (isSame) continue;
      const found = validateResource(resource).map((it) => problemOf(resourceIdOf(resource), it, source, "ignored"));
      if (input === chosen.input) found.push(replacedProblem(entry, chosen.entry));
      if (!isSameDeployment && conflicting.at(-1) !== chosen.entry) conflicting.push(chosen.entry);
      for (const problem of found) problems.push(workload ? asWorkloadProblem(problem, workload) : problem);
    }
  }
  const choices = conflicting.map((entry) => `${writtenName(entry)} from ${entry.source.file}`);
  const note = `Found different definitions of ${pluralize(choices.length, "object")}; using ${formatNames(choices)}. Pass one directory to choose`;
  return { resources, alternatives, problems, notes: choices.length > 0 ? [note] : [] };
}

function originOf({ origin, source }: RepositoryResource): string {
  return origin ?? dirname(source.file);
}
