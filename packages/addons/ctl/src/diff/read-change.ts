/** Reads the inputs of `diff`, and finds what the change touches that cannot be evaluated. */
import { isAbsolute, join, relative } from "node:path";
import {
  commonIgnoreRules,
  DECLARATION_FILE,
  type Deployment,
  ignoreRulesOfChange,
  readChange,
  readRepository,
  type Repository,
  withRenamedWorkloads,
} from "@bulrush/analysis/repository";
import { formatProblem } from "@bulrush/convert";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { usageError } from "../errors.ts";
import { affectsEnforcement, reportProblems } from "../input/manifests.ts";
import { NO_REPOSITORY, repositoryOptions, requireContent } from "../input/repository.ts";
import { formatDeclaration, readDeclarations } from "./declaration.ts";
import { differsInEffect } from "./fields.ts";
import { skippedChanges } from "./omissions.ts";
import { readLiveBaseline } from "./live-baseline.ts";
import { readStates, type States } from "./read-states.ts";

export interface Change {
  /** The states to compare: one pair for each set of parts that is deployed together, or none if nothing differs. */
  readonly deployments: Iterable<Omit<Deployment, "units"> & { read(): Promise<States> }>;
  readonly incomplete: readonly string[];
  /** Notes on changed inputs that were not rendered, and on which no policy is known to depend. */
  readonly notRendered: readonly string[];
  /** The names of the policies of other projects. */
  readonly unevaluated: readonly string[];
}

/**
 * Reads the change that the options of `diff` describe. Reading a deployment prints its notes and problems.
 *
 * @throws CtlError CTL_USAGE for conflicting options or a render command that always fails, or CTL_INPUT if there is nothing to compare.
 */
export async function readInputs(args: Arguments, io: CommandIo, onProgress: (text: string) => void): Promise<Change> {
  checkUsage(args);
  const comparesRepositories = args.has("prune") && !args.has("live");
  return comparesRepositories ? readRepositoryChange(args, io, onProgress) : readSingleDeployment(args, io);
}

/** Two copies of a repository are read with the same rules, so that ignoring a file does not appear to delete it. */
function ignoreRules(args: Arguments): ReturnType<typeof ignoreRulesOfChange> {
  return args.has("against") ? ignoreRulesOfChange(args.all("against"), args.all("file")) : [];
}

/** Returns a function that prints each note and problem only once, because deployments share manifests. */
function createReporter(io: CommandIo): (input: Pick<Repository, "notes" | "problems">) => Promise<void> {
  const printed = new Set<string>();
  function isFirstOccurrence(text: string): boolean {
    const isFirst = !printed.has(text);
    printed.add(text);
    return isFirst;
  }
  return async ({ notes, problems }) => {
    await reportNotes(notes.filter(isFirstOccurrence), io);
    const newProblems = problems.filter(
      (problem) => affectsEnforcement(problem) && isFirstOccurrence(formatProblem(problem)),
    );
    await reportProblems(newProblems, io);
  };
}

/** Reads -f and --delete as a change to one deployment: the live cluster, or the manifests of --against. */
async function readSingleDeployment(args: Arguments, io: CommandIo): Promise<Change> {
  const prune = args.has("prune");
  const options = repositoryOptions(args, io);
  const ignore = ignoreRules(args);
  const report = createReporter(io);
  const baseline = await readRepository(args.all("against"), options);
  const applied = await readRepository(args.all("file"), {
    ...options,
    ignore,
    policyInputs: args.has("live") ? undefined : baseline.policyInputs,
  });
  const removed = await readRepository(args.all("delete"), options);
  const live = args.has("live") ? await readLiveBaseline([applied, removed], args, io) : undefined;
  const states = await readStates({ baseline, applied, removed }, live, args, io);
  await report(states);
  const skipped = skippedChanges({ baseline, applied, removed, prune });
  for (const [option, input] of Object.entries({ against: baseline, file: applied, delete: removed })) {
    // An incomplete result must reach the report, and a repository of HelmReleases is not a mistaken path.
    const isExplained =
      skipped.incomplete.length + states.incomplete.length > 0 ||
      (input.resources.length === 0 && input.skipped.some(({ reason }) => reason === "object"));
    if (args.has(option) && !isExplained) requireContent(input, option === "file" ? "-f" : `--${option}`);
  }
  const unevaluated = [...baseline.skipped, ...applied.skipped].flatMap((it) => (it.reason === "policy" ? it.id : []));
  return {
    ...skipped,
    unevaluated,
    deployments: [
      { names: [], digest: "", isEnvironment: false, isOptional: false, read: () => Promise.resolve(states) },
    ],
  };
}

/** Reads --against and -f as two versions of a whole repository, which may have several deployments. */
async function readRepositoryChange(
  args: Arguments,
  io: CommandIo,
  onProgress: (text: string) => void,
): Promise<Change> {
  const options = repositoryOptions(args, io);
  const ignore = ignoreRules(args);
  const report = createReporter(io);
  const command = args.get("render");
  const declared = readDeclarations(args);
  const change = await readChange([args.all("against"), args.all("file")], {
    ...options,
    ignore: ignore.map(commonIgnoreRules),
    declarations: declared.declarations,
    render: command === undefined ? undefined : { command, each: args.get("render-each") },
    differs: differsInEffect,
    needsState: args.has("enforce-staged") || args.has("flows") || args.has("recorded-only"),
    onProgress: (done, total) => onProgress(`Rendered ${done} of ${total} parts`),
  });
  if (change.commandFailure) throw usageError(`--render never succeeded. ${change.commandFailure}`);
  const [baseline, applied] = change.touched;
  await report(applied);
  for (const [i, roots] of change.inferredRoots.entries()) {
    if (roots.length === 0) continue;
    const file = join(args.all("file")[i] ?? "", DECLARATION_FILE);
    await reportNotes([`Inferred these roots. To correct them or add Helm values, commit them as ${file}`], io);
    await io.err.write(formatDeclaration(roots));
  }
  const { incomplete, notRendered } = skippedChanges({ baseline, applied, removed: NO_REPOSITORY, prune: true });
  // A directory is empty before its first commit and after its last, but empty standard input is a failed build.
  if (args.all("against").join() === "-") requireContent(baseline, "--against");
  if (args.all("file").join() === "-" || change.isEmpty) requireContent(applied, "-f");
  return {
    incomplete: [...declared.incomplete, ...change.incomplete, ...incomplete].map((text) =>
      withProposedPaths(text, args),
    ),
    notRendered: [...declared.notes, ...notRendered, ...change.notRendered].map((text) =>
      withProposedPaths(text, args),
    ),
    unevaluated: change.foreignPolicies,
    deployments: Iterator.from(change.deployments).map((deployment) => ({
      ...deployment,
      names: deployment.names.map((name) => withProposedPaths(name, args)),
      async read(): Promise<States> {
        const [before, after] = deployment.read();
        const statesFrom = (start: Repository): Promise<States> =>
          readStates({ baseline: start, applied: after, removed: NO_REPOSITORY }, undefined, args, io);
        const renamed = withRenamedWorkloads(before, after);
        const states = await statesFrom(renamed);
        await report(states);
        if (renamed === before) return states;
        const original = await statesFrom(before);
        return { ...states, recorded: original.before };
      },
    })),
  };
}

/**
 * Replaces the absolute paths of the baseline in a message with those that the files would have in -f. Only the
 * baseline has a deleted file, and in a CI job it is a temporary directory that means nothing to the reader.
 */
function withProposedPaths(message: string, args: Arguments): string {
  const baselines = args.all("against");
  const proposals = args.all("file");
  if (baselines.length !== proposals.length || proposals.includes("-")) return message;
  return message.replaceAll(/(?<!\S)\/[^\s,]+/g, (path) => {
    const containsPath = (root: string): boolean => isAbsolute(root) && relative(root, path).split("/")[0] !== "..";
    const index = baselines.findIndex(containsPath);
    const baseline = baselines[index];
    const proposal = proposals[index];
    if (baseline === undefined || proposal === undefined || proposals.some(containsPath)) return path;
    return join(proposal, relative(baseline, path));
  });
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
  if (args.has("roots") && (!args.has("prune") || args.has("live") || args.has("render")))
    throw usageError("--roots needs --against and --prune, and cannot be used with --render");
  if (args.has("render-each") && !args.has("render")) throw usageError("--render-each needs --render COMMAND");
  if (args.has("render") && (!args.has("prune") || args.all("against").length !== args.all("file").length))
    throw usageError("--render needs --prune, and one --against directory for each -f directory");
  const paths = ["against", "file", "delete", "flows"].flatMap((option) => args.all(option));
  if (paths.filter((path) => path === "-").length > 1)
    throw usageError("Only one of --against, -f, --delete and --flows can read standard input");
}
