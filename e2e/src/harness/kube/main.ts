/** `npm run setup:kube`: builds kube-apiserver, etcd and etcdctl for tests, unless they are already cached. */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { tryLock, waitFor } from "@bulrush/testkit";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { binariesIn, BUILD_FLAGS, KUBE_PROGRAMS, kubeCacheDirectory, TOOLS_DIRECTORY } from "./binaries.ts";

const TIMEOUT_MS = 20 * 60_000;
const PROGRESS_MS = 20_000;
const startedMs = performance.now();

function log(text: string): void {
  process.stderr.write(`setup:kube: ${text}\n`);
}

function fail(text: string): never {
  log(text);
  process.exit(1);
}

function elapsed(): string {
  return `${Math.round((performance.now() - startedMs) / 1000)} s`;
}

/** Builds one binary, or exits with the compiler's output. */
async function build(output: string, path: string): Promise<void> {
  const progress = setInterval(() => log(`still building ${basename(output)} (${elapsed()})`), PROGRESS_MS);
  const run = execa({
    cwd: TOOLS_DIRECTORY,
    env: goEnvironment(),
    timeout: TIMEOUT_MS,
    killDescendants: true,
    reject: false,
  });
  const { failed, shortMessage, stderr } = await run`go build ${BUILD_FLAGS} -o ${output} ${path}`;
  clearInterval(progress);
  if (failed) fail(`${shortMessage}\n${stderr.slice(-4000)}`);
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => process.exit(1));

const directory = kubeCacheDirectory();
if (directory === undefined) fail("Go was not found; install Go 1.26 or newer (https://go.dev/dl)");
if (binariesIn(directory) !== undefined) {
  log("nothing to do");
  process.exit(0);
}

const lock = async (): Promise<boolean> => (await tryLock(basename(directory))) !== undefined;
if (!(await lock())) {
  log("another process is building; waiting for it");
  await waitFor("the other build has finished", lock, { timeoutMs: TIMEOUT_MS });
}
if (binariesIn(directory) !== undefined) {
  log("built by another process");
  process.exit(0);
}

log(
  "building kube-apiserver, etcd and etcdctl from source (the first time: 84 MB from the Go proxy, 5 minutes or more)",
);
mkdirSync(dirname(directory), { recursive: true });
// Remove the leftovers of interrupted builds. The lock guarantees that no other build is running.
for (const name of readdirSync(dirname(directory)))
  if (name.startsWith(`${basename(directory)}.`)) rmSync(join(dirname(directory), name), { recursive: true });
const temporary = mkdtempSync(`${directory}.`);
process.on("exit", () => rmSync(temporary, { recursive: true, force: true }));
for (const [name, path] of Object.entries(KUBE_PROGRAMS)) {
  await build(join(temporary, name), path);
  log(`built ${name} (${elapsed()})`);
}
rmSync(directory, { recursive: true, force: true });
renameSync(temporary, directory);
log(`done: ${directory}`);
process.exit(0);
