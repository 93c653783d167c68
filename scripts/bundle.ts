/**
 * Builds the programs that the images ship: `node scripts/bundle.ts DIRECTORY`.
 *
 *     bin/           bulrush-typha, bulrush-agent and bulrushctl
 *     lib/           their bundles, shared chunks and source maps
 *     node_modules/  the few modules that are loaded with require(), such as native addons
 *     LICENSES.txt   the licenses of the bundled packages
 */
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { findPackageJSON } from "node:module";
import { dirname, join, resolve } from "node:path";
import { build, type BuildOptions, type Plugin } from "esbuild";

const ROOT = join(import.meta.dirname, "..");

/**
 * The entry points of one build share chunks, and each loads all the code in them. The agent's two threads run on every
 * node, so they are built separately. The code that starts a worker expects its script beside it, under this name.
 */
const BUILDS: readonly Record<string, string>[] = [
  { "bulrush-agent": "packages/agent/bin/bulrush-agent.ts" },
  { "dataplane-worker": "packages/dataplane/src/worker/dataplane-worker.ts" },
  {
    "bulrush-typha": "packages/typha/bin/bulrush-typha.ts",
    bulrushctl: "packages/ctl/bin/bulrushctl.ts",
    "manifest-worker": "packages/datastore/src/manifest/manifest-worker.ts",
  },
];
const PROGRAMS = ["bulrush-agent", "bulrush-typha", "bulrushctl"];
/** Modules that the programs load synchronously on demand, which esbuild cannot see. Each is bundled on its own. */
const ON_DEMAND = {
  "@bulrush/kube/yaml": "packages/kube/src/yaml.ts",
  "pino-pretty": "packages/service/node_modules/pino-pretty/index.js",
};
/** Native addons, each with a package that depends on it. They are copied with their dependencies. */
const ADDONS = {
  koffi: "packages/netlink",
  "msgpackr-extract": "proto/node_modules/msgpackr",
};

/**
 * Loads Node.js's built-in modules as `require` does. An `import` evaluates all their lazy exports: that of node:http,
 * for example, loads a WebSocket client that no program uses.
 */
const LAZY_BUILTINS: Plugin = {
  name: "lazy-builtins",
  setup(bundler) {
    bundler.onResolve({ filter: /^node:/ }, ({ path, kind }) =>
      kind === "import-statement" ? { path, namespace: "builtin", sideEffects: false } : undefined,
    );
    bundler.onLoad({ filter: /./, namespace: "builtin" }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule("${path}")`,
    }));
  },
};

const OPTIONS = {
  absWorkingDir: ROOT,
  bundle: true,
  platform: "node",
  target: "node24",
  conditions: ["bulrush-source"],
  plugins: [LAZY_BUILTINS],
  // V8 keeps the source text in memory. Names are preserved for stack traces.
  minifyWhitespace: true,
  minifySyntax: true,
  legalComments: "none",
  sourcemap: true,
  sourcesContent: false,
  metafile: true,
  logLevel: "warning",
} satisfies BuildOptions;

/** Gives bundled CommonJS modules a way to load Node.js's built-in modules. */
const REQUIRE =
  'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url);';

interface Manifest {
  readonly version: string;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
}

function readManifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as Manifest;
}

/** Copies a package and its dependencies into `modules`. Optional packages for other platforms are not installed. */
function copyPackage(name: string, dependent: string, modules: string, isOptional = false): void {
  let source: string;
  try {
    source = realpathSync(dirname(findPackageJSON(name, join(realpathSync(dependent), "package.json")) ?? ""));
  } catch (error) {
    if (isOptional) return;
    throw error;
  }
  cpSync(source, join(modules, name), { recursive: true, filter: (path) => path !== join(source, "node_modules") });
  const { dependencies = {}, optionalDependencies = {} } = readManifest(source);
  for (const next of Object.keys(dependencies)) copyPackage(next, source, modules);
  for (const next of Object.keys(optionalDependencies)) copyPackage(next, source, modules, true);
}

/** Returns the license files of the third-party packages that contain the given files, as one text. */
function licensesOf(inputs: readonly string[]): string {
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));
  const sections = [...packages].sort().flatMap((directory) =>
    globSync("{[Ll][Ii][Cc][Ee][Nn][CcSs][Ee],NOTICE}*", { cwd: join(ROOT, directory) }).map((file) => {
      const name = directory.replace(/.*node_modules\//, "");
      return `===== ${name} =====\n${readFileSync(join(ROOT, directory, file), "utf8")}`;
    }),
  );
  return sections.join("\n");
}

/** Returns a script that starts a program with the memory settings that a running process cannot change. */
function launcherOf(name: string): string {
  return `#!/bin/sh
# By default, glibc keeps a heap per thread and stops returning large buffers to the operating system.
export MALLOC_ARENA_MAX="\${MALLOC_ARENA_MAX:-1}" MALLOC_MMAP_THRESHOLD_="\${MALLOC_MMAP_THRESHOLD_:-131072}"
exec node --max-semi-space-size=8 "\${0%/*}/../lib/${name}.js" "$@"
`;
}

if (process.argv[2] === undefined || existsSync(join(process.argv[2], "lib"))) {
  process.stderr.write("Usage: bundle.ts DIRECTORY\nThe directory must not contain an earlier build.\n");
  process.exit(2);
}
const target = resolve(process.argv[2]);
const modules = join(target, "node_modules");
const results = await Promise.all([
  ...BUILDS.map((entryPoints) =>
    build({
      ...OPTIONS,
      entryPoints,
      outdir: join(target, "lib"),
      format: "esm",
      // Splitting keeps dynamic imports lazy, so a program parses only the commands and datastore driver that it uses.
      splitting: true,
      banner: { js: REQUIRE },
    }),
  ),
  build({ ...OPTIONS, entryPoints: ON_DEMAND, outdir: modules, format: "cjs" }),
]);
for (const [name, dependent] of Object.entries(ADDONS)) copyPackage(name, join(ROOT, dependent), modules);

const { version } = readManifest(ROOT);
writeFileSync(join(target, "package.json"), `${JSON.stringify({ name: "bulrush", version, type: "module" })}\n`);
writeFileSync(
  join(target, "LICENSES.txt"),
  licensesOf(results.flatMap(({ metafile }) => Object.keys(metafile.inputs))),
);
mkdirSync(join(target, "bin"), { recursive: true });
for (const name of PROGRAMS) writeFileSync(join(target, "bin", name), launcherOf(name), { mode: 0o755 });
