/**
 * Builds the documentation site into site/dist. Usage: npm run docs -- [--base /PATH/] [--serve]
 *
 * The site's packages are installed here and not by the setup, because no other command needs them.
 */
import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { execa } from "execa";

const SITE = join(import.meta.dirname, "../site");
const LOCKFILE = join(SITE, "package-lock.json");
const INSTALLED = join(SITE, "node_modules/.bulrush-stamp");

const { values } = parseArgs({ options: { base: { type: "string", default: "/" }, serve: { type: "boolean" } } });

async function run(program: string, ...args: string[]): Promise<void> {
  const env = { SITE_BASE: join("/", values.base, "/") };
  const result = await execa(program, args, { cwd: SITE, env, preferLocal: true, stdio: "inherit", reject: false });
  if (!result.failed) return;
  console.error(result.shortMessage);
  process.exit(1);
}

if (!existsSync(INSTALLED) || !readFileSync(INSTALLED).equals(readFileSync(LOCKFILE))) {
  await run("npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund");
  cpSync(LOCKFILE, INSTALLED);
}
await run("vitepress", "build");
if (values.serve) await run("vitepress", "preview");
else console.log('The site is in site/dist. To view it, run "npm run docs -- --serve".');
