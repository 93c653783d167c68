import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { basename, join } from "node:path";
import { text } from "node:stream/consumers";
import { execa } from "execa";
import type { Cgroup } from "./cgroups.ts";

const NAMESPACES = "--net --mount --pid --uts --ipc --cgroup --time";

/**
 * The shell script that runs as PID 1 in a sandbox's PID namespace. It prints its PID as seen from outside the sandbox,
 * then reaps orphans until its standard input closes. Killing the test harness closes that input too. When the script
 * exits, the kernel kills every process in the sandbox.
 */
const INIT = 'read -r pid _ </proc/self/stat; mount -t proc proc /proc; echo "$pid"; read -r _';

/** Quotes one word for a POSIX shell. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

function joinScript(cgroup: Cgroup): string {
  return cgroup.directories.map((directory) => `echo 0 >${quote(directory)}/cgroup.procs`).join("\n");
}

/**
 * A simulated machine, made of Linux namespaces and a cgroup. It has no network link to the machine that runs the test.
 */
export class Sandbox {
  /** Working directory of all commands. Holds configuration and logs. Its last component is the hostname. */
  readonly directory: string;
  /** Path of a script that runs its arguments inside the sandbox. */
  readonly enter: string;
  readonly #environment: Readonly<Record<string, string>>;
  #init: { readonly process: ChildProcess; readonly pid: number; readonly exited: Promise<unknown> } | undefined;

  constructor(directory: string, environment: Readonly<Record<string, string>>) {
    this.directory = directory;
    this.enter = join(directory, "enter");
    this.#environment = environment;
    mkdirSync(directory);
  }

  /** PID of the sandbox's init process, as the harness sees it. */
  get pid(): number {
    assert(this.#init !== undefined, `${this.directory} is not running`);
    return this.#init.pid;
  }

  /** Creates `cgroup` and the sandbox's Linux namespaces. Processes in the sandbox see `cgroup` as the root cgroup. */
  async start(cgroup: Cgroup): Promise<void> {
    // The sandbox's uptime starts now, so that an agent can tell whether its node is older than the installation.
    const boot = `--boottime=-${Math.floor(uptime())}`;
    const script = `${joinScript(cgroup.create())}\nexec unshare ${NAMESPACES} ${boot} --kill-child bash --norc -ec ${quote(INIT)}`;
    const child = spawn("sh", ["-ec", script], { detached: true });
    const [exited, errors] = [once(child, "exit"), text(child.stderr)];
    const output = await Promise.race([once(child.stdout, "data"), exited.then(() => undefined)]);
    if (output === undefined || child.pid === undefined) throw new Error(`Cannot create namespaces: ${await errors}`);
    this.#init = { process: child, pid: Number(String(output[0])), exited };

    // On cgroup v2 the kubelet can create its cgroups only if the root has no processes.
    const system = cgroup.child("system").create();
    for (const pid of [child.pid, this.pid]) system.addProcess(pid);
    cgroup.delegate();

    const variables = Object.entries(this.#environment).map(([name, value]) => quote(`${name}=${value}`));
    const enter = `exec nsenter --target ${this.pid} ${NAMESPACES} env -i -C "$PWD" ${variables.join(" ")} "$@"`;
    writeFileSync(this.enter, `#!/bin/sh -e\n${joinScript(system)}\n${enter}\n`, { mode: 0o755 });
    await this.shell(`hostname ${basename(this.directory)}; ip link set lo up`);
  }

  /** Kills every process at once, like a power failure. Files stay. */
  async stop(): Promise<void> {
    this.#init?.process.stdin?.end();
    await this.#init?.exited;
    this.#init = undefined;
  }

  /** Runs a command and returns its standard output. Throws with all output if it fails or takes over 10 minutes. */
  async run(command: readonly string[], input = ""): Promise<string> {
    // Run timeout(1) inside the sandbox's namespaces, because nsenter does not forward signals to the command.
    return (await execa(this.enter, ["timeout", "-v", "-k5", "10m", ...command], { cwd: this.directory, input }))
      .stdout;
  }

  /**
   * Runs a Bash script that stops at the first error. Passes --norc because Node's pipes are sockets, and Bash reads
   * .bashrc when its standard input is a socket.
   */
  shell(script: string): Promise<string> {
    return this.run(["bash", "--norc", "-euo", "pipefail", "-c", script]);
  }

  /**
   * Starts a program that runs until the sandbox stops. Writes its output to `PROGRAM.log`, and its PID inside the
   * sandbox to `PROGRAM.pid`.
   */
  daemon(program: string, args: readonly string[]): void {
    const log = openSync(join(this.directory, `${basename(program)}.log`), "a");
    const command = ["sh", "-c", `echo $$ >${basename(program)}.pid; exec "$@"`, "-", program, ...args];
    spawn(this.enter, command, { cwd: this.directory, stdio: ["ignore", log, log], detached: true });
    closeSync(log);
  }

  /** Writes a file in the sandbox's directory. Objects become JSON, which YAML parsers also accept. */
  write(file: string, contents: string | object): void {
    writeFileSync(join(this.directory, file), typeof contents === "string" ? contents : JSON.stringify(contents));
  }
}
