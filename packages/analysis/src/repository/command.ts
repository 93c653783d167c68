/** Renders both copies of a repository with a command of the CI job. */
import { globSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Listing, NO_INPUTS, omittedEntries, type Part } from "./parts.ts";
import { renderOutput, unrendered } from "./render.ts";
import { run, withFiles } from "./run.ts";
import { holdsPolicy } from "./skipped.ts";
import { isDirectory, isWithin, realPath, type Tree } from "./tree.ts";

export interface RenderCommand {
  /** A shell command that prints manifests. It runs in the root of each copy. */
  readonly command: string;
  /** A glob. If set, the command runs once for each path that matches, which it gets as `$1`. */
  readonly each?: string | undefined;
}

/** Returns the runs of a command in each tree. Which files a run reads is unknown, so all of them always run. */
export function listRuns(trees: readonly Tree[], { command, each }: RenderCommand): readonly Listing[] {
  const sides = trees.map(
    (tree) => new Map([...tree.list(tree.root).map((it) => [tree.id(it), tree.digest(it)] as const), ...tree.links]),
  );
  const [before = new Map(), after = new Map()] = sides;
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter((it) => before.get(it) !== after.get(it));
  const list = new Map([["changed", { text: changed.map((path) => `${path}\n`).join("") }]]);
  const policiesIn = (tree: Tree, path: string): string =>
    tree.text(join(tree.root, path)).split(/^---/m).filter(holdsPolicy).join();
  const editedPolicies = changed.filter((path) => new Set(trees.map((tree) => policiesIn(tree, path))).size > 1);
  return trees.map((tree) => {
    const paths = each === undefined ? [""] : globSync(each, { cwd: tree.root }).sort();
    const directories = paths.map((path) => {
      const real = realPath(join(tree.root, path)) ?? tree.root;
      return isDirectory(real) ? real : dirname(real);
    });
    const parts = paths.map((path, i): Part => {
      const entry = join(tree.root, path);
      // If a run fails, the changed files decide whether that matters, except those that belong to other runs.
      const files = changed
        .map((it) => join(tree.root, it))
        .filter((file) => isWithin(directories[i] ?? "", file) || !directories.some((it) => isWithin(it, file)));
      const render: Part["render"] = async () => {
        const argv = ["/bin/sh", "-c", command, "sh", ...(each === undefined ? [] : [path.replace(/^-/, "./-")])];
        const result = await withFiles(list, (directory) => {
          // Other protocols let the address of a remote base run a command.
          const added = { BULRUSH_CHANGED_FILES: join(directory, "changed"), GIT_ALLOW_PROTOCOL: "https" };
          return run(argv, tree.root, tree.options.env ?? process.env, added);
        });
        if (result === undefined || "error" in result)
          return unrendered(tree, entry, files, "failed", `The render command failed: ${result?.error ?? "no shell"}`);
        return renderOutput(tree, result.output, tree.name(entry), { namespace: tree.options.namespace }, () =>
          tree.name(entry),
        );
      };
      return { type: "command", tree, entry, files, id: `command ${path}`, render };
    });
    return { parts: [...parts, omittedEntries(tree)], inputs: NO_INPUTS, editedPolicies };
  });
}
