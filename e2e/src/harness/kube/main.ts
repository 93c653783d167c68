/**
 * npm run setup:kube: builds kube-apiserver, etcd and etcdctl for the tests that run against real ones. Where they are
 * built already it says so and ends.
 */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { tryLock, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import {
  binariesIn,
  BUILD_FLAGS,
  goEnvironment,
  KUBE_PROGRAMS,
  kubeCacheDirectory,
  TOOLS_DIRECTORY,
} from "./binaries.ts";

const LIMIT_MS = 20 * 60_000;
const PROGRESS_MS = 20_000;
const startedMs = performance.now();

function say(text: string): void {
  process.stderr.write(`setup:kube: ${text}\n`);
}

function fail(text: string): never {
  say(text);
  process.exit(1);
}

function seconds(): string {
  return `${Math.round((performance.now() - startedMs) / 1000)} s`;
}

/** Builds one binary, or exits with the compiler's output. */
async function build(output: string, path: string): Promise<void> {
  const progress = setInterval(() => say(`still building ${basename(output)} (${seconds()})`), PROGRESS_MS);
  const run = execa({
    cwd: TOOLS_DIRECTORY,
    env: goEnvironment(),
    timeout: LIMIT_MS,
    killDescendants: true,
    reject: false,
  });
  const { failed, shortMessage, stderr } = await run`go build ${BUILD_FLAGS} -o ${output} ${path}`;
  clearInterval(progress);
  if (failed) fail(`${shortMessage}\n${stderr.slice(-4000)}`);
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => process.exit(1));

const directory = kubeCacheDirectory();
if (directory === undefined) fail("there is no Go on this machine; install Go 1.26 or newer (https://go.dev/dl)");
if (binariesIn(directory) !== undefined) {
  say("nothing to do");
  process.exit(0);
}

const lock = async (): Promise<boolean> => (await tryLock(basename(directory))) !== undefined;
if (!(await lock())) {
  say("another process is building; waiting for it");
  await waitFor("the other build has finished", lock, { timeoutMs: LIMIT_MS });
}
if (binariesIn(directory) !== undefined) {
  say("built by another process");
  process.exit(0);
}

say(
  "building kube-apiserver, etcd and etcdctl from source (the first time: 84 MB from the Go proxy, 5 minutes or more)",
);
mkdirSync(dirname(directory), { recursive: true });
// What a killed build left behind: only the holder of the lock is here.
for (const name of readdirSync(dirname(directory)))
  if (name.startsWith(`${basename(directory)}.`)) rmSync(join(dirname(directory), name), { recursive: true });
const temporary = mkdtempSync(`${directory}.`);
process.on("exit", () => rmSync(temporary, { recursive: true, force: true }));
for (const [name, path] of Object.entries(KUBE_PROGRAMS)) {
  await build(join(temporary, name), path);
  say(`${name} is built (${seconds()})`);
}
rmSync(directory, { recursive: true, force: true });
renameSync(temporary, directory);
say(`done: ${directory}`);
process.exit(0);
