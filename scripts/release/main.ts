/** `npm run release`: builds every artifact of a release from one version number. See `--help`. */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { progress } from "../../packages/lib/testkit/src/tools/cache.ts";
import { isOnPath } from "../../packages/lib/testkit/src/tools/programs.ts";
import { type Build, sha256Of } from "./build.ts";
import { buildChart } from "./chart.ts";
import { buildCli } from "./cli.ts";
import { buildImages } from "./images.ts";
import { buildNpmArchive } from "./npm.ts";
import { HELP, type Options, parseOptions } from "./options.ts";
import { buildPackages } from "./packages.ts";
import { buildPayload } from "./payload.ts";
import { checkPublishing, publish } from "./publish.ts";

async function release(build: Build): Promise<void> {
  const { version, registry, docsUrl, key, parts, run, notRun } = build;
  if (parts.includes("images") && !isOnPath("buildah"))
    throw new Error("buildah is not on PATH. Install it, for example with `apt-get install buildah`.");
  if (key !== undefined) await checkPublishing(build, key);
  if (docsUrl === undefined)
    progress("Messages and alerts get no URLs of the documentation, because --download-url names no GitHub release");

  const images = parts.includes("images") ? await buildImages(build) : {};
  const digests = Object.entries(images).map(([target, { digest }]) => [`bulrush-${target}`, digest]);
  if (parts.includes("chart")) await buildChart(build, Object.fromEntries(digests));
  if (parts.includes("cli")) await buildCli(build);
  if (parts.includes("packages")) await buildNpmArchive(build);
  for (const arch of parts.includes("packages") ? build.architectures : []) {
    progress(`Building the deb and rpm packages for ${arch}`);
    const payload = join(build.work, `packages-${arch}`);
    await buildPayload(payload, version, `linux/${arch}`, `--docs-url=${docsUrl ?? ""}`);
    for (const path of await buildPackages({ version, arch, payload, docsUrl, outDirectory: build.files }))
      notRun.push(basename(path));
  }

  const summary = { version, registry, images, run, notRun };
  writeFileSync(join(build.files, "release.json"), `${JSON.stringify(summary, undefined, 2)}\n`);
  if (key === undefined) {
    const lines = readdirSync(build.files).map((name) => `${sha256Of(join(build.files, name))}  ${name}\n`);
    writeFileSync(join(build.files, "SHA256SUMS"), lines.join(""));
  } else {
    progress(registry === undefined ? "Signing" : `Pushing to ${registry} and signing`);
    await publish(build, key);
  }
  rmSync(build.out, { recursive: true, force: true });
  cpSync(build.files, build.out, { recursive: true });

  const artifacts = Object.values(images).map(({ name, digest }) => `${name}:${version}@${digest}`);
  if (parts.includes("chart")) artifacts.push(`${registry}/charts/bulrush:${version}`);
  const sections = {
    [`Wrote Bulrush ${version} to ${build.out}`]: readdirSync(build.out),
    "Pushed and signed": key === undefined || registry === undefined ? [] : artifacts,
    "Neither pushed nor signed": key === undefined ? ["Everything, because there is no --key"] : [],
    "Started with --version": run,
    "Built but not run": notRun,
  };
  for (const [title, lines] of Object.entries(sections))
    if (lines.length > 0) process.stdout.write(`${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`);
}

function fail(error: unknown, exitCode: number): never {
  process.stderr.write(`error: ${(error as Error).message}\n`);
  process.exit(exitCode);
}

const args = process.argv.slice(2);
if (args.includes("--help") || args.includes("-h")) {
  process.stdout.write(HELP);
  process.exit(0);
}
let options: Options;
try {
  options = parseOptions(args);
} catch (error) {
  fail(error, 2);
}
const work = mkdtempSync(join(tmpdir(), "bulrush-release-"));
process.on("exit", () => rmSync(work, { recursive: true, force: true }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => fail(new Error(`Stopped by ${signal}`), 1));
const files = join(work, "files");
mkdirSync(files);
await release({ ...options, work, files, run: [], notRun: [] }).catch((error: unknown) => fail(error, 1));
