import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";

const REEXEC_ENV = "BULRUSH_KERNEL_TESTS";
/**
 * A second unshare(1) creates the other namespaces. If a network namespace is created before root is mapped, its files
 * in /proc/net belong to the machine's root, and an ordinary user cannot read those of netfilter.
 */
const USER_NAMESPACE = ["--user", "--map-root-user", "unshare"];
const NAMESPACES = ["--net", "--mount"];
const PATH = `${process.env["PATH"] ?? ""}:/usr/sbin:/sbin`;
const PROGRAMS = ["unshare", "mount", "ip", "tc", "nft", "sysctl"];

/**
 * Returns the reason why this machine cannot run tests in network namespaces, or false if it can. With CI=true it
 * always returns false, so that those tests fail instead of being skipped.
 */
export function skipWithoutNamespaces(): string | false {
  if (process.env["CI"] === "true") return false;
  const missing = PROGRAMS.filter((name) => !PATH.split(":").some((directory) => existsSync(join(directory, name))));
  if (missing.length > 0) return `missing programs: ${missing.join(", ")}`;
  const { status, stderr } = spawnSync("unshare", [...USER_NAMESPACE, ...NAMESPACES, "true"], { encoding: "utf8" });
  return status !== 0 && `cannot create user and network namespaces: ${stderr.trim()}`;
}

/**
 * Returns the reason why nftables rules cannot set the DSCP here, or false if they can. Recent kernels refuse payload
 * writes in a user namespace. Call it inside {@link kernelTests}, with `keepRoot`.
 */
export function skipWithoutDscp(): string | false {
  const { status, stderr } = spawnSync("nft", ["-c", "table ip t { chain c { ip dscp set 1; }; }"], {
    encoding: "utf8",
    env: { PATH },
  });
  if (status === 0) return false;
  assert.match(stderr, /Operation not permitted/);
  return "this kernel does not let a user namespace set the DSCP; run as root";
}

interface KernelTestOptions {
  /** Omit the user namespace if the process is privileged enough to create the other namespaces without it. */
  readonly keepRoot?: boolean;
  /** Additional options for unshare(1). */
  readonly unshare?: readonly string[];
}

/**
 * Runs the tests that `define` registers against the real kernel, in new user, network and mount namespaces. Needs no
 * root and does not touch the machine's network. Reports a skip if {@link skipWithoutNamespaces} returns a reason.
 *
 * The process replaces itself with `unshare node FILE` and keeps its output, so results reach the test runner directly.
 * Code above the call runs twice; create files and processes inside `define`.
 *
 * @param file `import.meta.filename` of the test file.
 */
export function kernelTests(file: string, define: () => void, options: KernelTestOptions = {}): void {
  if (process.env[REEXEC_ENV] === file) {
    define();
    return;
  }
  const skip = skipWithoutNamespaces();
  if (skip !== false) {
    void test(relative(".", file), { skip });
    return;
  }
  const asRoot = options.keepRoot === true && spawnSync("unshare", [...NAMESPACES, "true"]).status === 0;
  const namespaces = [...(asRoot ? [] : USER_NAMESPACE), ...NAMESPACES, ...(options.unshare ?? [])];
  const command = ["unshare", ...namespaces, process.execPath, ...process.execArgv, file];
  assert.ok(process.execve !== undefined, "process.execve() is not available on this platform");
  process.execve("/usr/bin/env", ["env", ...command], { ...process.env, [REEXEC_ENV]: file, PATH });
}

/** Returns true in the namespaces that {@link kernelTests} creates, including in the processes that a test starts. */
export function isInsideKernelTests(): boolean {
  return process.env[REEXEC_ENV] !== undefined;
}

/** Creates an additional network namespace that exists until `done` is called. Use only inside {@link kernelTests}. */
export async function otherNamespace(): Promise<{ readonly path: string; readonly done: () => void }> {
  const child = spawn("unshare", ["-n", "sh", "-c", "echo ready; exec cat"], { stdio: ["pipe", "pipe", "inherit"] });
  await new Promise((resolve) => child.stdout.once("data", resolve));
  return { path: `/proc/${child.pid}/ns/net`, done: () => child.stdin.end() };
}
