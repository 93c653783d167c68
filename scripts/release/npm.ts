/** Builds the archive that `npm install --global` takes. One archive serves every platform. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { progress } from "../../packages/lib/testkit/src/tools/cache.ts";
import { REPOSITORY } from "../../packages/lib/testkit/src/tools/paths.ts";
import { type Build, checkVersion, exec } from "./build.ts";

export async function buildNpmArchive(build: Build): Promise<void> {
  const { version, docsUrl = "", work } = build;
  // npm's own name for the archive is that of the chart.
  const file = `bulrush-npm_${version}.tgz`;
  progress(`Building ${file}`);
  const directory = join(work, "npm");
  const flags = ["--platform=npm", `--version=${version}`, `--docs-url=${docsUrl}`];
  await exec(process.execPath, join(REPOSITORY, "scripts/bundle.ts"), ...flags, join(directory, "dist/npm"));
  const source = JSON.parse(readFileSync(join(REPOSITORY, "package.json"), "utf8")) as object;
  const manifest = { ...source, version, scripts: undefined, devDependencies: undefined };
  writeFileSync(join(directory, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  const packed = await exec("npm", "pack", "--loglevel=error", `--pack-destination=${work}`, directory);
  const archive = join(build.files, file);
  renameSync(join(work, packed), archive);

  const prefix = join(work, "npm-prefix");
  await exec("npm", "install", "--global", `--prefix=${prefix}`, archive);
  await checkVersion(build, join(prefix, "bin/bulrushctl"));
  build.run.push(file);
}
