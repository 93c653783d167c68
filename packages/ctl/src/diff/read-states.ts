import { assumeCluster, planAddresses, type Repository } from "@bulrush/analysis/repository";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { type ClusterState, readLiveState } from "../input/cluster-state.ts";
import { affectsEnforcement, reportProblems } from "../input/manifests.ts";
import { convertRepository, readRepositoryPaths, reportNotes, requireContent } from "../input/repository.ts";
import { omissions } from "./omissions.ts";
import { withRunningPods } from "./running-pods.ts";
import { applyChange } from "./state-change.ts";

/**
 * Reads the baseline and the proposed state that the options of `diff` describe, and prints their notes and problems.
 * `incomplete` lists the changes that the states do not reflect.
 *
 * @throws CtlError CTL_USAGE for conflicting options, or CTL_INPUT if there is nothing to compare.
 */
export async function readStates(
  args: Arguments,
  io: CommandIo,
): Promise<{ readonly before: ClusterState; readonly after: ClusterState; readonly incomplete: readonly string[] }> {
  checkUsage(args);
  const live = args.has("live") ? await readLiveState(io) : undefined;
  const read = (option: string): Promise<Repository> => readRepositoryPaths(args.all(option), args, io);
  const inputs = [await read("against"), await read("file"), await read("delete")] as const;
  const addresses = planAddresses([
    ...inputs.flatMap(({ resources }) => resources.map(({ resource }) => resource)),
    ...(live?.updates ?? []).map(({ key, value }) => ({ kind: key.type, spec: value })),
  ]);
  const against = convertRepository(assumeCluster(inputs[0], { addresses }), io);
  const before = live ?? against;
  const change = (input: Repository): Repository => withRunningPods(assumeCluster(input, { addresses }), before);
  const applied = convertRepository(change(inputs[1]), io);
  const removed = change(inputs[2]);

  await reportNotes(new Set([...against.notes, ...applied.notes, ...inputs[2].notes]), io);
  const problems = [...applied.problems, ...removed.problems];
  await reportProblems([...against.problems, ...problems].filter(affectsEnforcement), io);
  if (args.has("against")) requireContent(against, "--against");
  if (args.has("file")) requireContent(applied, "-f");
  if (args.has("delete")) requireContent(removed, "--delete");

  const after: ClusterState = args.has("prune")
    ? applied
    : {
        updates: applyChange(before.updates, { apply: applied.resources, remove: removed.resources }),
        resources: [...before.resources, ...applied.resources],
        problems,
      };
  return { before, after, incomplete: omissions(...inputs, args.has("prune")) };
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
  if (["against", "file", "delete"].flatMap((option) => args.all(option)).filter((path) => path === "-").length > 1)
    throw usageError("Only one of --against, -f and --delete can read standard input");
}
