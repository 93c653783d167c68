import { assumeCluster, ignoreRulesOfChange, planAddresses, type Repository } from "@bulrush/analysis/repository";
import type { Problem } from "@bulrush/convert";
import { objectName, type Policy, rollbackOf, sameValue, stateInEffect } from "@bulrush/model";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { usageError } from "../errors.ts";
import { type ClusterState, readLiveState } from "../input/cluster-state.ts";
import { affectsEnforcement, reportProblems } from "../input/manifests.ts";
import { convertRepository, readRepositoryPaths, requireContent, rollbackNotes } from "../input/repository.ts";
import { fieldChanges } from "./fields.ts";
import { omissions } from "./omissions.ts";
import { withRunningPods } from "./running-pods.ts";
import { applyChange, missingFrom } from "./state-change.ts";

/**
 * Reads the baseline and the proposed state that the options of `diff` describe, and prints their notes and problems.
 * `incomplete` lists the changes that the states do not reflect, and `unevaluated` names the policies of other projects.
 *
 * @throws CtlError CTL_USAGE for conflicting options, or CTL_INPUT if there is nothing to compare.
 */
export async function readStates(
  args: Arguments,
  io: CommandIo,
): Promise<{
  readonly before: ClusterState;
  readonly after: ClusterState;
  readonly incomplete: readonly string[];
  readonly unevaluated: readonly string[];
}> {
  checkUsage(args);
  const live = args.has("live") ? await readLiveState(io) : undefined;
  const prune = args.has("prune");
  const ignore = ignoreRulesOfChange(args.all("against"), args.all("file"));
  // Two copies of a repository are read with the same rules, so that ignoring a file does not appear to delete it.
  const inputs = [
    await readRepositoryPaths(args.all("against"), args, io, prune ? ignore : []),
    await readRepositoryPaths(args.all("file"), args, io, args.has("against") ? ignore : []),
    await readRepositoryPaths(args.all("delete"), args, io),
  ] as const;
  const addresses = planAddresses([
    ...inputs.flatMap(({ resources }) => resources.map(({ resource }) => resource)),
    ...(live?.updates ?? []).map(({ key, value }) => ({ kind: key.type, spec: value })),
  ]);
  const against = convertRepository(assumeCluster(inputs[0], { addresses }), io);
  const before = live ?? against;
  const change = (input: Repository): Repository => withRunningPods(assumeCluster(input, { addresses }), before);
  const applied = convertRepository(change(inputs[1]), io);
  const removed = change(inputs[2]);

  const missing = missingFrom(before.updates, removed.resources).map(
    ({ resource: { kind, metadata }, workload }) =>
      `Cannot delete ${objectName({ ...metadata, kind: workload?.kind ?? kind })}: the baseline does not have it`,
  );
  await reportNotes(new Set([...against.notes, ...applied.notes, ...inputs[2].notes, ...missing]), io);
  const problems = [...applied.problems, ...removed.problems];
  await reportProblems([...against.problems, ...problems].filter(affectsEnforcement), io);
  // The reader's own errors are covered by the files that it lists as skipped.
  const converted = ({ problems }: Repository, input: Repository): readonly Problem[] =>
    problems.slice(input.problems.length);
  const incomplete = omissions(
    { baseline: inputs[0], applied: inputs[1], removed: inputs[2], prune },
    { baseline: converted(against, inputs[0]), applied: converted(applied, inputs[1]) },
  );
  // An incomplete result must reach the report, and a repository of HelmReleases is not a mistaken path.
  const needsContent = ({ resources, skipped }: Repository): boolean =>
    incomplete.length === 0 && (resources.length > 0 || !skipped.some(({ reason }) => reason === "object"));
  // A directory is empty before its first commit and after its last, but empty standard input is a failed build.
  const mayBeEmpty = (option: string, { skipped }: Repository, other: Repository): boolean =>
    prune && skipped.length === 0 && other.resources.length > 0 && !args.all(option).includes("-");
  if (args.has("against") && needsContent(against) && !mayBeEmpty("against", against, applied))
    requireContent(against, "--against");
  if (args.has("file") && needsContent(applied) && !mayBeEmpty("file", applied, against)) requireContent(applied, "-f");
  if (args.has("delete") && needsContent(removed)) requireContent(removed, "--delete");

  const after: ClusterState = prune
    ? applied
    : {
        updates: stateInEffect(
          applyChange(before.updates, { apply: applied.resources, remove: removed.resources }),
          Date.now(),
        ),
        resources: [...before.resources, ...applied.resources],
        problems,
      };
  const policies = (prune ? inputs[1].skipped : [...inputs[0].skipped, ...inputs[1].skipped]).filter(
    ({ reason }) => reason === "policy",
  );
  const unevaluated = [...new Set(policies.map(({ id }) => id))];
  const fields = fieldChanges(before, after, { hasManifests: !live, followsServices: !args.has("recorded-only") });
  return { before, after, incomplete: [...incomplete, ...fields, ...unseenRollbacks(before, after)], unevaluated };
}

/** Describes the policies that will revert to something other than the baseline, which the comparison does not cover. */
function unseenRollbacks(before: ClusterState, after: ClusterState): string[] {
  const baseline = new Map(before.updates.map(({ path, value }) => [path, value as Policy]));
  const unseen = after.updates.filter((update) => {
    const [rollback, old] = [rollbackOf(update), baseline.get(update.path)];
    if (rollback === undefined || sameValue(rollback.previous, old && { ...old, rollback: undefined })) return false;
    return !old?.rollback || !sameValue(rollback.previous, old.rollback.previous);
  });
  return rollbackNotes(unseen, Date.now()).map((note) => `${note}, and the baseline does not have that state`);
}

function checkUsage(args: Arguments): void {
  if (args.has("live") === args.has("against"))
    throw usageError("Specify the baseline with exactly one of --against PATH and --live");
  if (args.has("enforce-staged") && args.has("delete"))
    throw usageError(
      "--enforce-staged cannot be used with --delete; omit the resources from -f and use --prune instead",
    );
  if (!args.has("file") && !args.has("delete") && (args.has("prune") || !args.has("enforce-staged")))
    throw usageError("No change specified: use -f PATH, --delete PATH or --enforce-staged");
  if (args.has("prune") && args.has("delete"))
    throw usageError("--prune already deletes resources that are not in -f; remove --delete");
  const paths = ["against", "file", "delete", "flows"].flatMap((option) => args.all(option));
  if (paths.filter((path) => path === "-").length > 1)
    throw usageError("Only one of --against, -f, --delete and --flows can read standard input");
}
