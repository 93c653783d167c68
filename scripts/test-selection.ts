/** Selects the test files that a change can affect, for `npm test -- --changed`. All paths are relative to the root. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, extname, join, relative, resolve } from "node:path";
import { build, type Plugin } from "esbuild";

/** For each module, the modules that it loads at run time. */
type ImportGraph = ReadonlyMap<string, readonly string[]>;

/** A change to one of these files can affect every test. */
const AFFECTS_ALL = /^(?:package\.json|pnpm-[^/]*|scripts\/(?:test(?:-\w+)?\.ts|supervise-test\.sh|[^/]*\.mjs))$/;

/** Returns the folder of the workspace package that contains `file`, or else the file's first path segment. */
export function packageOf(file: string): string {
  return /^(?:packages\/(?:lib\/|addons\/)?)?[^/]+/.exec(file)?.[0] ?? file;
}

/** Returns the default branch of `origin`, or HEAD in a repository without one. */
export function defaultBase(): string {
  return spawnSync("git", ["rev-parse", "--verify", "origin/HEAD"]).status === 0 ? "origin/HEAD" : "HEAD";
}

/**
 * Lists the files that differ from the commit where this branch left `base`, including uncommitted, untracked and
 * deleted ones.
 *
 * @throws Error if `base` is not a commit.
 */
export function changedFiles(base: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync("git", args, { encoding: "utf8", stdio: "pipe" }).split("\0").filter(Boolean);
  return [
    ...git("diff", "-z", "--name-only", "--no-renames", "--merge-base", base, "--"),
    ...git("ls-files", "-z", "--others", "--exclude-standard"),
  ];
}

const workspaceOnly: Plugin = {
  name: "workspace-only",
  setup(esbuild) {
    esbuild.onResolve({ filter: /^[^./]/ }, ({ path }) => (path.startsWith("@bulrush/") ? null : { external: true }));
    // Workers and spawned programs are not imported. They are named by a string, relative to the module or the root.
    esbuild.onLoad({ filter: /\.tsx?$/ }, ({ path }) => {
      const source = readFileSync(path, "utf8");
      const named = [...source.matchAll(/(?<!from )"([\w./-]+\.tsx?)"/g)]
        .flatMap(([, name = ""]) => [join(dirname(path), name), resolve(name)])
        .filter((file) => existsSync(file) && !file.endsWith(".test.ts"));
      const imports = named.map((file) => `\nimport ${JSON.stringify(file)};`);
      return { contents: source + imports.join(""), loader: extname(path) === ".tsx" ? "tsx" : "ts" };
    });
  },
};

/** Reads the graph with esbuild, which takes seconds and leaves out imports of types: those cannot affect a test. */
async function readImportGraph(entries: readonly string[]): Promise<ImportGraph> {
  const { metafile } = await build({
    stdin: { contents: entries.map((file) => `import "./${file}";`).join("\n"), resolveDir: process.cwd() },
    absWorkingDir: process.cwd(),
    bundle: true,
    write: false,
    metafile: true,
    platform: "node",
    format: "esm",
    conditions: ["bulrush-source"],
    ignoreAnnotations: true,
    logLevel: "silent",
    plugins: [workspaceOnly],
  });
  return new Map(
    Object.entries(metafile.inputs).map(([file, { imports }]) => [
      relative(".", file),
      imports.map(({ path }) => path),
    ]),
  );
}

/** Returns whether a module has a string such as "../testdata/" that is the path of one of `files` or of its folder. */
function namesAny(module: string, files: readonly string[]): boolean {
  if (files.length === 0 || !existsSync(module)) return false;
  return readFileSync(module, "utf8")
    .matchAll(/"(\.\.\/[\w./-]+)"/g)
    .some(([, name = ""]) => files.some((file) => `${file}/`.startsWith(join(dirname(module), name, "/"))));
}

/**
 * Returns those of `tests` that load a file in `changed`, directly or not. No import leads to data, manifests or
 * documents, so a change to one selects all tests of its package, the tests of `e2e` and `scripts`, and those that load
 * a module with a relative path to it.
 *
 * @throws Error if a module has a syntax error, or imports a file that does not exist.
 */
export async function affectedTests(tests: readonly string[], changed: readonly string[]): Promise<string[]> {
  if (changed.some((file) => AFFECTS_ALL.test(file))) return [...tests];
  const graph = await readImportGraph(tests);
  const importers = new Map<string, string[]>();
  for (const [file, imports] of graph)
    for (const imported of imports) importers.set(imported, [...(importers.get(imported) ?? []), file]);

  const data = changed.filter((file) => !/\.tsx?$/.test(file));
  const affected = new Set([...changed, ...graph.keys().filter((module) => namesAny(module, data))]);
  // A Set's iterator also visits the elements that are added on the way.
  for (const file of affected) for (const importer of importers.get(file) ?? []) affected.add(importer);

  const readers = new Set(data.length === 0 ? [] : [...data.map(packageOf), "e2e", "scripts"]);
  return tests.filter((file) => affected.has(file) || readers.has(packageOf(file)));
}
