/** Reads a policy author's repository for analysis. Commands that write to a datastore use `manifests.ts` instead. */
import {
  asWorkloadProblem,
  loadRepository,
  type Repository,
  type RepositoryOptions,
} from "@bulrush/analysis/repository";
import { type BudgetLedger, resourceInEffect } from "@bulrush/convert";
import {
  describeChanges,
  isPendingEndpoint,
  objectName,
  type PolicyKey,
  policyKeyOf,
  rollbackOf,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { inputError } from "../errors.ts";
import { asDatastore, convertManifests, failUnlessUsable, FILE_OPTION, NAMESPACE_OPTION } from "./manifests.ts";

export const EXCLUDE_OPTION: OptionSpec = {
  name: "exclude",
  value: "PATTERN",
  doc: "Leave out the files that match a gitignore pattern, relative to each directory, in addition to those in .bulrushignore. Can be repeated.",
};

export const REPOSITORY_OPTIONS: readonly OptionSpec[] = [
  {
    ...FILE_OPTION,
    doc: "A manifest file, a directory, or - for standard input. Workloads stand for their pods, kustomizations and Helm charts are rendered, and other kinds are skipped. Can be repeated.",
  },
  NAMESPACE_OPTION,
  EXCLUDE_OPTION,
];

export const NO_REPOSITORY: Repository = {
  resources: [],
  alternatives: [],
  problems: [],
  notes: [],
  skippedPolicies: [],
  skipped: [],
};

/** A repository with the v1 key-value pairs that Typha would send for it. */
export interface ConvertedRepository extends Repository {
  readonly updates: readonly Update[];
  readonly ledger: BudgetLedger;
}

/** Returns the options for reading a repository, with -n as the default namespace. */
export function repositoryOptions(args: Arguments, { stdin, env }: CommandIo): RepositoryOptions {
  return { stdin, env, namespace: args.get("namespace"), exclude: args.all("exclude") };
}

/** Converts the result of `assumeCluster` to the versions in effect now. Problems of a stand-in Pod are reported for its workload. */
export function convertRepository(repository: Repository, io: CommandIo): ConvertedRepository {
  const converted = convertManifests({ resources: repository.resources, problems: [] }, io);
  const { updates, problems } = asDatastore(converted);
  const workloads = new Map(
    repository.resources.flatMap(({ source, workload }) => (workload ? [[source, workload]] : [])),
  );
  const attributed = problems.map((problem) => {
    const workload = problem.source && workloads.get(problem.source);
    return workload ? asWorkloadProblem(problem, workload) : problem;
  });
  const nowMs = Date.now();
  return {
    ...repository,
    // A policy whose creation was reverted stays among the resources, because applying it removes the stored policy.
    resources: repository.resources.map((entry) => {
      const resource = resourceInEffect(entry.resource, nowMs) ?? entry.resource;
      return resource === entry.resource ? entry : { ...entry, resource };
    }),
    ledger: converted.ledger,
    updates: stateInEffect(updates, nowMs),
    notes: [...repository.notes, ...rollbackNotes(updates, nowMs)],
    problems: [...repository.problems, ...attributed],
  };
}

/** Describes each unconfirmed change in a state, as of Unix time `nowMs`. */
export function rollbackNotes(updates: readonly Update[], nowMs: number): string[] {
  const policies = updates.flatMap((update) => {
    const rollback = rollbackOf(update);
    if (rollback === undefined) return [];
    const { deadlineMs, previous } = rollback;
    return { policy: objectName(update.key as PolicyKey), deadlineMs, hasPrevious: previous !== undefined };
  });
  return describeChanges(policies, nowMs).map(({ message }) => message);
}

/**
 * Reads and converts paths, and prints the notes to standard error. See {@link failUnlessUsable} for the problems.
 *
 * @throws CtlError CTL_INPUT if {@link requireContent} fails.
 */
export async function readAnalysisState(
  paths: readonly string[],
  args: Arguments,
  io: CommandIo,
  extend = (loaded: Repository): Repository => loaded,
): Promise<ConvertedRepository> {
  const repository = await loadRepository(paths, repositoryOptions(args, io));
  const state = convertRepository(extend(repository), io);
  await reportNotes(state.notes, io);
  await failUnlessUsable(state.problems, io);
  requireContent(state, "the input");
  return state;
}

/**
 * Throws CTL_INPUT if a repository has no resources, or if all of its policies are in directories that were skipped.
 * A repository with errors passes, because the caller reports those.
 *
 * @param input Names the input in the message.
 */
export function requireContent({ resources, problems, skippedPolicies }: Repository, input: string): void {
  if (problems.some(({ severity }) => severity === "error")) return;
  if (skippedPolicies.length > 0 && !resources.some(({ resource }) => policyKeyOf(resource)))
    throw inputError(`Nothing to check: all policies in ${input} were skipped (${skippedPolicies.join(", ")})`);
  if (resources.length === 0)
    throw inputError(`Nothing to check: ${input} contains no policy, workload or other resource that Bulrush reads`);
}

/** Returns whether a key-value pair is a workload endpoint with an address, or a host endpoint. */
export function isEndpoint({ key, value }: Update): boolean {
  return (key.type === "WorkloadEndpoint" && !isPendingEndpoint({ key, value })) || key.type === "HostEndpoint";
}

/** Returns its argument. Throws CTL_INPUT if there is no endpoint, because every flow would then be allowed. */
export function requireEndpoints<State extends { readonly updates: readonly Update[] }>(state: State): State {
  if (state.updates.some(isEndpoint)) return state;
  throw inputError("Nothing to check: found no pod, workload or host endpoint that policy can apply to");
}
