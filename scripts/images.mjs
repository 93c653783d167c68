#!/usr/bin/env node
// `npm run images`: builds the images, pushes or loads them, and prints the `helm install`. See --help.
// The Dockerfile installs all that the build needs. This script uses no package, so it runs in a new clone, also on macOS.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BUILDERS, HELP, parseOptions, plan } from "./release/image-plan.mjs";
import { ROOT } from "./setup.mjs";

function log(text) {
  process.stderr.write(`${text}\n`);
}

/** Returns a command's output, or the reason why it failed. */
function query(program, ...args) {
  const options = { encoding: "utf8", timeout: 120_000, maxBuffer: 2 ** 29 };
  const { status, stdout, stderr, error } = spawnSync(program, args, options);
  if (status === 0) return { output: stdout.trim() };
  if (error?.code === "ENOENT") return { failure: `${program} is not on PATH` };
  return { failure: `${program}: ${error?.message ?? stderr.trim().split("\n").at(-1)}` };
}

function findBuilder() {
  const failures = [];
  for (const builder of BUILDERS) {
    const { output, failure } = query(builder, "info");
    // Podman can be installed under the name docker, but takes its own options.
    if (failure === undefined) return builder === "docker" && output.includes("buildahVersion") ? "podman" : builder;
    failures.push(failure);
  }
  throw new Error(`Cannot build images. Install or start Docker, Podman or buildah.\n  ${failures.join("\n  ")}`);
}

function kubectl(...args) {
  const { output, failure } = query("kubectl", ...args);
  if (failure === undefined) return output;
  throw new Error(
    `Cannot read the cluster's nodes. Select its context, or pass --registry and --platforms.\n  ${failure}`,
  );
}

function readCluster() {
  const context = kubectl("config", "current-context");
  const { items } = JSON.parse(kubectl("get", "nodes", "--output=json", "--request-timeout=60s"));
  log(`Building for the cluster "${context}"`);
  return { context, nodes: items };
}

function run([program, ...args]) {
  // Docker before version 23 defaults to a builder that cannot build this Dockerfile.
  const env = { ...process.env, DOCKER_BUILDKIT: "1" };
  // Standard output is kept for the install command.
  const { status, signal, error } = spawnSync(program, args, { cwd: ROOT, env, stdio: ["ignore", 2, 2] });
  if (error !== undefined) throw new Error(`Cannot run ${program}: ${error.message}`);
  if (status !== 0) throw new Error(`${program} ${args[0]} failed with ${signal ?? `exit code ${status}`}`);
}

function main(args, scratch) {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(HELP);
    return;
  }
  const options = parseOptions(args);
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const builder = options.builder ?? findBuilder();
  const { commands, install, upgrade } = plan(options, { builder, version, now: new Date(), scratch, readCluster });
  for (const command of commands) {
    log(`+ ${command.map((word) => (word.includes(" ") ? `'${word}'` : word)).join(" ")}`);
    if (!options.dryRun) run(command);
  }
  log(`\nIf Bulrush is already installed, run in ${ROOT}:\n${upgrade}\n\nOtherwise, install it:`);
  process.stdout.write(`${install}\n`);
}

const scratch = mkdtempSync(join(tmpdir(), "bulrush-images-"));
// The terminal also sends SIGINT to the running command, whose failure ends this script and removes the archives.
process.on("SIGINT", () => {});
try {
  main(process.argv.slice(2), scratch);
} catch (error) {
  log(`error: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
