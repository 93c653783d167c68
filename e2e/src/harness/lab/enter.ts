import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";
import { mountTmpfs } from "./posix.ts";

const LAB_ENV_VARIABLE = "BULRUSH_LAB";

/** Returns whether this process runs in a lab: private user, network, mount and PID namespaces for a test. */
export function isInsideLab(): boolean {
  return process.env[LAB_ENV_VARIABLE] === "1";
}

/**
 * File descriptor of the control pipe that the isolated test process inherits. The pipe closes when the parent process
 * exits or requests a shutdown.
 */
const CONTROL_PIPE_FD = 3;

/** Options of unshare(1) for a PID namespace whose processes are all killed when its PID 1 exits. */
export const PID_NAMESPACE: readonly string[] = ["--pid", "--fork", "--kill-child=SIGKILL"];
const ROOT_NAMESPACES = ["--net", "--mount", ...PID_NAMESPACE];
/** Root is mapped first, so that it owns the files in /proc/net. */
const LAB_NAMESPACES = ["--user", "--map-root-user", "unshare", ...ROOT_NAMESPACES];

/** Returns the reason why this machine cannot create a lab, or undefined if it can. */
export function labProblem(): string | undefined {
  const { error, status, stderr } = spawnSync("unshare", [...LAB_NAMESPACES, "true"], { encoding: "utf8" });
  return status === 0 ? undefined : (error?.message ?? stderr.trim());
}

/**
 * Runs a Node program in new user, network, mount and PID namespaces. The machine's network and mounts are unaffected,
 * and no descendant outlives the program. Root is not needed if the kernel allows unprivileged user namespaces.
 *
 * `unshare` ignores signals while it waits, so use {@link stopLab} to stop the program.
 */
function spawnInsideLab(args: readonly string[], stdout: "pipe" | "inherit", keepRoot: boolean): ChildProcess {
  const child = spawn("unshare", [...(keepRoot ? ROOT_NAMESPACES : LAB_NAMESPACES), process.execPath, ...args], {
    stdio: ["inherit", stdout, "inherit", "pipe"],
    env: { ...process.env, [LAB_ENV_VARIABLE]: "1" },
  });
  controlPipeOf(child).on("error", () => {}); // The lab process may already have exited.
  return child;
}

/** Asks a process started by {@link spawnInsideLab} to shut down, by closing its control pipe. */
function stopLab(child: ChildProcess): void {
  controlPipeOf(child).end();
}

function controlPipeOf(child: ChildProcess): Writable {
  return child.stdio[CONTROL_PIPE_FD] as Writable;
}

/**
 * Re-executes the current program in private Linux namespaces ({@link spawnInsideLab}) and returns its exit code.
 * With `onOutput`, the program's standard output goes there instead of to this process's. `keepRoot` omits the user
 * namespace, and requires root.
 */
export async function runInsideLab({
  onOutput,
  keepRoot = false,
}: {
  readonly onOutput?: (text: string) => void;
  readonly keepRoot?: boolean;
} = {}): Promise<number> {
  const child = spawnInsideLab(
    [...process.execArgv, ...process.argv.slice(1)],
    onOutput ? "pipe" : "inherit",
    keepRoot,
  );
  if (onOutput) child.stdout?.setEncoding("utf8").on("data", onOutput);
  const stop = (): void => stopLab(child);
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) {
    process.on(signal, stop);
    child.once("exit", () => process.off(signal, stop));
  }
  const failed = once(child, "error").then(([error]) => {
    const reason = (error as Error).message;
    process.stderr.write(`Cannot create namespaces: ${reason}. Install 'unshare' (util-linux).\n`);
    return 1;
  });
  const drained = child.stdout && once(child.stdout, "end");
  const exited = Promise.all([once(child, "exit"), drained]).then(() => child.exitCode ?? 1);
  return Promise.race([failed, exited]);
}

/** Returns a signal that aborts on SIGTERM or SIGINT, or when the parent process exits or requests a shutdown. */
export function labSignal(): AbortSignal {
  const controller = new AbortController();
  const stop = (): void => controller.abort(new Error("stopped"));
  const controlPipe = new Socket({ fd: CONTROL_PIPE_FD, readable: true, writable: false });
  controlPipe.on("error", stop).on("close", stop).resume().unref();
  for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, stop);
  return controller.signal;
}

/** Mounts a private /run for sockets and namespace files. Call it first after entering the test's mount namespace. */
export function prepareLab(): void {
  mountTmpfs("/run");
  mkdirSync("/run/netns");
  if (!existsSync("/var/run")) mkdirSync("/var/run", { recursive: true });
}
