/** Renders both copies of a repository with a command of the CI job. */
import { globSync } from "node:fs";
import { dirname, join } from "node:path";
import { type PartListing, NO_INPUTS, omittedEntries, type Part } from "./parts.ts";
import { type RenderedPart, renderOutput, unrendered } from "./render.ts";
import { type Files, type ProgramOutcome, run, withFiles } from "./run.ts";
import { holdsPolicy } from "./skipped.ts";
import { isDirectory, isInDirectory, realPath, type Tree } from "./tree.ts";

export interface RenderCommand {
  /** A shell command that prints manifests. It runs in the root of each copy. */
  readonly command: string;
  /** A glob. If set, the command runs once for each path that matches, which it gets as `$1`. */
  readonly each?: string | undefined;
}

/** The name of the temporary file that lists the changed paths for the command, one on each line. */
const CHANGED_LIST = "changed";

/** Returns the runs of a command in each tree. Which files a run reads is unknown, so all of them always run. */
export function listRuns(trees: readonly Tree[], command: RenderCommand): readonly PartListing[] {
  const changed = changedPaths(trees);
  const changedText = changed.map((path) => `${path}\n`).join("");
  const temporaryFiles = new Map([[CHANGED_LIST, { text: changedText }]]);
  const editedPolicies = changed.filter((path) => {
    const versions = new Set(trees.map((tree) => policyTextOf(tree, path)));
    return versions.size > 1;
  });
  return trees.map((tree) => {
    const runs = runsIn(tree, command, changed, temporaryFiles);
    return { parts: [...runs, omittedEntries(tree)], inputs: NO_INPUTS, editedPolicies };
  });
}

/** Returns the relative paths of the files and links that differ between two trees. */
function changedPaths(trees: readonly Tree[]): readonly string[] {
  const [before = new Map(), after = new Map()] = trees.map(fingerprintsOf);
  const paths = new Set([...before.keys(), ...after.keys()]);
  return [...paths].filter((path) => before.get(path) !== after.get(path));
}

/** Returns the digest of each file and the target of each link to a directory, by relative path. */
function fingerprintsOf(tree: Tree): ReadonlyMap<string, string> {
  const fingerprints = new Map<string, string>();
  for (const file of tree.list(tree.root)) fingerprints.set(tree.id(file), tree.digest(file));
  for (const [path, target] of tree.links) fingerprints.set(path, target);
  return fingerprints;
}

function policyTextOf(tree: Tree, path: string): string {
  const documents = tree.text(join(tree.root, path)).split(/^---/m);
  return documents.filter(holdsPolicy).join();
}

function runsIn(tree: Tree, command: RenderCommand, changed: readonly string[], temporaryFiles: Files): Part[] {
  const paths = command.each === undefined ? [""] : globSync(command.each, { cwd: tree.root }).sort();
  const directories = paths.map((path) => {
    const real = realPath(join(tree.root, path)) ?? tree.root;
    return isDirectory(real) ? real : dirname(real);
  });
  const belongsToAnyRun = (file: string): boolean => directories.some((directory) => isInDirectory(directory, file));
  const changedFiles = changed.map((path) => join(tree.root, path));
  return paths.map((path, index): Part => {
    const entry = join(tree.root, path);
    const directory = directories[index] ?? "";
    // If a run fails, the changed files decide whether that matters, except those that belong to other runs.
    const files = changedFiles.filter((file) => isInDirectory(directory, file) || !belongsToAnyRun(file));
    const render = async (): Promise<RenderedPart> => {
      const result = await runCommand(tree, command, path, temporaryFiles);
      if (result === undefined || "error" in result)
        return unrendered(tree, entry, files, "failed", `The render command failed: ${result?.error ?? "no shell"}`);
      const name = tree.name(entry);
      return renderOutput(tree, result.output, name, { namespace: tree.options.namespace }, () => name);
    };
    return { type: "command", tree, entry, files, id: `command ${path}`, render };
  });
}

/** Runs the command for one path. Returns undefined if there is no shell. */
function runCommand(
  tree: Tree,
  { command, each }: RenderCommand,
  path: string,
  temporaryFiles: Files,
): Promise<ProgramOutcome | undefined> {
  const argv = ["/bin/sh", "-c", command, "sh"];
  // A path that starts with "-" would be read as a flag.
  if (each !== undefined) argv.push(path.replace(/^-/, "./-"));
  return withFiles(temporaryFiles, (directory) => {
    // Git protocols other than HTTPS let the address of a remote base run a command.
    const variables = { BULRUSH_CHANGED_FILES: join(directory, CHANGED_LIST), GIT_ALLOW_PROTOCOL: "https" };
    return run(argv, tree.root, tree.options.env ?? process.env, variables);
  });
}
