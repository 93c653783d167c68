/**
 * Builds what a guest needs to run the kernel smoke test without this checkout:
 * `node scripts/bundle-smoke-test.ts OS/ARCH DIRECTORY`. The directory gets the programs and Node.js as the packages
 * ship them, and `smoke-test.js`, which shares their native addons.
 */
import { join } from "node:path";
import { build } from "esbuild";
import { REPOSITORY } from "../packages/lib/testkit/src/tools/paths.ts";
import { readManifest } from "./npm-package.ts";
import { buildPayload } from "./release/payload.ts";

const [platform, directory] = process.argv.slice(2);
if (platform === undefined || directory === undefined) throw new Error("Usage: bundle-smoke-test.ts OS/ARCH DIRECTORY");

await buildPayload(directory, readManifest(REPOSITORY).version, platform);
await build({
  entryPoints: [join(REPOSITORY, "e2e/src/tests/vm/kernel-smoke.vm.test.ts")],
  outfile: join(directory, "smoke-test.js"),
  bundle: true,
  platform: "node",
  format: "esm",
  conditions: ["bulrush-source"],
  external: ["koffi"],
  banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
  logLevel: "warning",
});
