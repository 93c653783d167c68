import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { BUNDLE_VARIABLE } from "./bundle.ts";
import type { NetNamespace } from "./lab/namespace.ts";
import { REPOSITORY } from "./paths.ts";

export type Env = Readonly<Record<string, string>>;

/**
 * Entry points and default settings of the daemons. The defaults keep tests out of the machine's system logs and state.
 */
const PROGRAMS = {
  "bulrush-typha": {
    entry: "packages/typha/bin/bulrush-typha.ts",
    defaults: {
      TYPHA_ADMINAUTHENTICATION: "none",
      TYPHA_LOGFILEPATH: "none",
      TYPHA_LOGSEVERITYSYS: "none",
      TYPHA_STATEDIR: "none",
    },
  },
  "bulrush-agent": {
    entry: "packages/agent/bin/bulrush-agent.ts",
    defaults: { FELIX_LOGFILEPATH: "none", FELIX_LOGSEVERITYSYS: "none" },
  },
  "bulrush-manager": {
    entry: "packages/addons/manager/bin/bulrush-manager.ts",
    // Every caller sets MANAGER_STATEDIR or MANAGER_DATABASEURL.
    defaults: { MANAGER_ADMINAUTHENTICATION: "none", MANAGER_LOGFILEPATH: "none" },
  },
  "bulrush-bgp": { entry: "packages/addons/bgp/bin/bulrush-bgp.ts", defaults: {} },
} as const;

export interface ProgramOptions {
  readonly args?: readonly string[];
  /** The child's environment variables. Only PATH is inherited from this process. */
  readonly env?: Env;
  /** The child's network namespace. Defaults to the namespace of this process. */
  readonly namespace?: NetNamespace;
  /** Standard output and standard error are appended to this file. */
  readonly logFile: string;
}

/** A long-running child process with a log file. The kernel kills it when this process ends, even by SIGKILL. */
export class Program {
  /** Resolves with the exit code, or undefined if a signal ended the process. */
  readonly exited: Promise<number | undefined>;
  readonly child: ChildProcess;
  readonly #logFile: string;

  constructor(executable: string, { args = [], env, namespace, logFile }: ProgramOptions) {
    const log = openSync(logFile, "a");
    const launch = (): ChildProcess =>
      spawn("setpriv", ["--pdeathsig", "SIGKILL", executable, ...args], {
        stdio: ["ignore", log, log],
        // The launchers of a bundle look for Node.js in PATH.
        env: { PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`, ...env },
      });
    this.child = namespace === undefined ? launch() : namespace.run(launch);
    closeSync(log);
    this.#logFile = logFile;
    this.exited = once(this.child, "exit").then(() => this.child.exitCode ?? undefined);
  }

  /**
   * Starts a daemon from `bundle`, a directory that `buildBundle()` has returned. The default is the bundle of the test
   * run. Without one, the daemon starts from source.
   */
  static start({
    name,
    args = [],
    env,
    bundle = process.env[BUNDLE_VARIABLE],
    ...options
  }: ProgramOptions & { readonly name: keyof typeof PROGRAMS; readonly bundle?: string | undefined }): Program {
    const { entry, defaults } = PROGRAMS[name];
    return new Program(bundle === undefined ? process.execPath : join(bundle, "bin", name), {
      ...options,
      args: bundle === undefined ? ["--conditions=bulrush-source", join(REPOSITORY, entry), ...args] : args,
      env: { HOME: "/root", NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? "", ...defaults, ...env },
    });
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  assertRunning(): void {
    if (!this.isRunning) throw new Error(`${basename(this.#logFile, ".log")} exited unexpectedly:\n${this.logTail()}`);
  }

  /** Options for `waitFor` that end the wait if the process exits, and add its log to a timeout error. */
  get whileRunning(): { onRetry(): void; diagnostics(): string } {
    return { onRetry: () => this.assertRunning(), diagnostics: () => this.logTail() };
  }

  /** Sends a signal and returns {@link exited}. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | undefined> {
    this.child.ref();
    this.child.kill(signal);
    return this.exited;
  }

  /** Returns the JSON records that the process has logged so far. */
  log(): readonly Readonly<Record<string, unknown>>[] {
    const records = this.#logLines().filter((line) => line.startsWith("{"));
    return records.map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  logTail(lines = 20): string {
    return this.#logLines().slice(-lines).join("\n");
  }

  #logLines(): string[] {
    return readFileSync(this.#logFile, "utf8").trimEnd().split("\n");
  }
}
