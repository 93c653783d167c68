// Builds the npm package into dist/npm. npm runs this for `npm pack`, for an install from Git, and after `npm install` in a clone.
// package.json skips it under pnpm, which the setup itself runs. Must run on Node 20.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./setup.mjs";

const target = join(ROOT, "dist/npm");
rmSync(target, { recursive: true, force: true });
// npm passes its options on as variables. These describe the user's install, and would break the setup's.
const isInstallOption = (name) => /^npm_config_(global|location|omit|dry_run)$/i.test(name);
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !isInstallOption(name)));
// `npm pack` prints the archive's name on standard output, so the build writes only to standard error.
const { status } = spawnSync(process.execPath, ["scripts/run.mjs", "scripts/bundle.ts", "--platform=npm", target], {
  cwd: ROOT,
  env,
  stdio: ["ignore", 2, 2],
});
process.exit(status ?? 1);
