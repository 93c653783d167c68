import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { build, type BuildOptions, type Plugin } from "esbuild";

const ROOT = join(import.meta.dirname, "..");

/**
 * Node.js built-ins to stub in the browser bundle. The protocol package imports them, but the console never uses them.
 */
const STUBBED_EXPORTS: Readonly<Record<string, readonly string[]>> = {
  "node:zlib": ["constants", "zstdCompressSync", "zstdDecompressSync"],
  "node:crypto": ["createHash", "hash"],
};

/** An esbuild plugin that replaces Node's built-in modules with stubs that throw when called. */
const stubNodeModules: Plugin = {
  name: "without-node",
  setup(hooks) {
    hooks.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace: "missing" }));
    hooks.onLoad({ filter: /.*/, namespace: "missing" }, ({ path }) => {
      const names = STUBBED_EXPORTS[path];
      if (names === undefined) return { errors: [{ text: `${path} is not available in a browser` }] };
      const stub = `() => { throw new Error(${JSON.stringify(`${path} is not available in a browser`)}); }`;
      const contents = names.map((name) => `export const ${name} = ${name === "constants" ? "{}" : stub};`).join("\n");
      return { contents };
    });
  },
};

/**
 * Builds the console into `directory`: index.html, console.css, console.js, two web workers, and the chunks that
 * console.js loads on demand. Returns the absolute paths of the files that went into them.
 *
 * @throws The esbuild error if the sources fail to build.
 */
export async function buildConsole(directory: string): Promise<string[]> {
  mkdirSync(directory, { recursive: true });
  const options = {
    absWorkingDir: ROOT,
    outdir: directory,
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2023",
    platform: "browser",
    conditions: ["bulrush-source"],
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "eof",
    plugins: [stubNodeModules],
    metafile: true,
  } satisfies BuildOptions;
  const results = await Promise.all([
    build({ ...options, entryPoints: { console: "src/main.tsx" }, splitting: true }),
    build({ ...options, entryPoints: { "graph-worker": "src/graph/graph-worker.ts" } }),
    build({ ...options, entryPoints: { "layout-worker": "elkjs/lib/elk-worker.min.js" }, format: "iife" }),
  ]);
  for (const name of ["index.html", "console.css"]) copyFileSync(join(ROOT, "static", name), join(directory, name));
  return results.flatMap(({ metafile }) => Object.keys(metafile.inputs).map((path) => join(ROOT, path)));
}
