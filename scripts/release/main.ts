/** `npm run release`: builds every artifact of a release from one version number. See `--help`. */
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { progress } from "../../e2e/src/harness/real-cluster/cache.ts";
import { isOnPath } from "../../e2e/src/harness/real-cluster/tools.ts";
import type { Build } from "./build.ts";
import { buildChart } from "./chart.ts";
import { buildCli } from "./cli.ts";
import { buildImages } from "./images.ts";
import { HELP, type Options, parseOptions } from "./options.ts";
import { buildPackages } from "./packages.ts";
import { buildPayload } from "./payload.ts";
import { preparePublishing, publishChart, publishImage, writeChecksums } from "./publish.ts";

async function release(build: Build): Promise<void> {
  const { version, registry, signed, parts, run, notRun } = build;
  if (parts.includes("images") && !isOnPath("buildah"))
    throw new Error("buildah is not on PATH. Install it, for example with `apt-get install buildah`.");
  await preparePublishing(build);

  const images = parts.includes("images") ? await buildImages(build) : undefined;
  const digests = Object.entries(images ?? {}).map(([target, { digest }]) => [`bulrush-${target}`, digest]);
  const chartArchive = parts.includes("chart") ? await buildChart(build, Object.fromEntries(digests)) : undefined;
  if (parts.includes("cli")) await buildCli(build);
  for (const arch of parts.includes("packages") ? build.architectures : []) {
    progress(`Building the deb and rpm packages for ${arch}`);
    const payload = join(build.work, `packages-${arch}`);
    await buildPayload(payload, version, `linux/${arch}`);
    for (const path of await buildPackages({ version, arch, payload, outDirectory: build.files }))
      notRun.push(basename(path));
  }

  // Nothing is pushed until everything is built, and the chart only after the images that it names.
  if (registry !== undefined) for (const image of Object.values(images ?? {})) await publishImage(build, image);
  const chart =
    registry !== undefined && chartArchive !== undefined ? await publishChart(build, chartArchive) : undefined;

  const references = Object.entries(images ?? {}).map(([target, { name, digest }]) => [target, { name, digest }]);
  const summary = { version, registry, signed, images: Object.fromEntries(references), chart, run, notRun };
  writeFileSync(join(build.files, "release.json"), `${JSON.stringify(summary, undefined, 2)}\n`);
  progress("Writing SHA256SUMS");
  await writeChecksums(build);
  // cosign makes its files private, but these are all meant to be published.
  for (const name of readdirSync(build.files)) chmodSync(join(build.files, name), 0o644);
  rmSync(build.out, { recursive: true, force: true });
  cpSync(build.files, build.out, { recursive: true });

  const pushed =
    registry === undefined ? [] : [...Object.values(images ?? {}), ...(chart === undefined ? [] : [chart])];
  const sections = {
    [`Wrote Bulrush ${version} to ${build.out}`]: readdirSync(build.out),
    "Pushed and signed": pushed.map(({ name, digest }) => `${name}:${version}@${digest}`),
    "Not signed": signed === "no" ? ["SHA256SUMS, because there is no --key"] : [],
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
  options = parseOptions(args, process.env);
} catch (error) {
  fail(error, 2);
}
const work = mkdtempSync(join(tmpdir(), "bulrush-release-"));
process.on("exit", () => rmSync(work, { recursive: true, force: true }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => fail(new Error(`Stopped by ${signal}`), 1));
const files = join(work, "files");
mkdirSync(files);
await release({ ...options, work, files, run: [], notRun: [] }).catch((error: unknown) => fail(error, 1));
