import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { median } from "@bulrush/testkit/bench";

/** Source directory of the test certificates, which the build output does not include. */
const CERTIFICATES = join(import.meta.dirname, "../src/testing/certificates");
const SERVER_CORE = 0;
const CLIENT_CORE = 1;

/** Parameters of a benchmark's server process and client process. */
export interface PairOptions {
  /** Number of keys in the cache. */
  readonly keys: number;
  readonly perTick: number;
  /** File name of the client program in this directory. Its first arguments are the control socket and two ports. */
  readonly clients: string;
  readonly args: readonly number[];
  /** Generates test endpoints on demand, so that they do not inflate the server's measured memory. */
  readonly isLean?: boolean;
}

/** Runs the server and the clients on separate cores, and returns the JSON result that the clients print. */
export async function runPair<T>({ keys, perTick, clients, args, isLean = false }: PairOptions): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "bulrush-bench-"));
  const controlPath = join(directory, "control");
  const server = startServer([controlPath, CERTIFICATES, String(keys), String(perTick), ...(isLean ? ["lean"] : [])]);
  try {
    const ports = (await firstLine(server)).split(" ");
    const driver = start(CLIENT_CORE, clients, [controlPath, ...ports, ...args.map(String)]);
    try {
      return JSON.parse(await firstLine(driver)) as T;
    } finally {
      driver.kill();
    }
  } finally {
    server.kill();
    rmSync(directory, { recursive: true });
  }
}

/** Runs `work` repeatedly and returns the median of each result field. */
export async function medians<K extends string>(
  times: number,
  work: () => Promise<Readonly<Record<K, number>>>,
): Promise<Readonly<Record<K, number>>> {
  const runs: Readonly<Record<K, number>>[] = [];
  for (let i = 0; i < times; i++) runs.push(await work());
  const names = Object.keys(runs[0] ?? {}) as K[];
  return Object.fromEntries(names.map((name) => [name, median(runs.map((run) => run[name]))])) as Record<K, number>;
}

let isBuilt = false;

/** Builds and starts the compiled server. Running TypeScript sources would add 30 MB that production does not use. */
function startServer(args: readonly string[]): ChildProcess {
  const root = join(import.meta.dirname, "../../..");
  if (!isBuilt) {
    // Send compiler output to stderr, because stdout is reserved for benchmark results.
    execFileSync(join(root, "node_modules/.bin/tsc"), ["-b", "packages/typha"], { cwd: root, stdio: ["ignore", 2, 2] });
    isBuilt = true;
  }
  return startNode(SERVER_CORE, [join(root, "packages/typha/dist/bench/server.js"), ...args]);
}

/** Starts a benchmark process from its TypeScript source. */
function start(core: number, file: string, args: readonly string[]): ChildProcess {
  return startNode(core, ["--conditions=bulrush-source", join(import.meta.dirname, file), ...args]);
}

/** Starts Node.js, pinned to `core` if the machine has more than one core. */
function startNode(core: number, args: readonly string[]): ChildProcess {
  const node = [process.execPath, "--expose-gc", ...args];
  const [command = "", ...rest] = availableParallelism() > 1 ? ["taskset", "-c", String(core), ...node] : node;
  return spawn(command, rest, { stdio: ["ignore", "pipe", "inherit"] });
}

async function firstLine(child: ChildProcess): Promise<string> {
  if (child.stdout === null) throw new Error("Benchmark process has no stdout pipe");
  const lines = createInterface(child.stdout);
  const ended = once(child, "exit").then(([code]) => {
    throw new Error(`Benchmark process exited with code ${String(code)} before printing its result`);
  });
  ended.catch(() => {});
  const [line] = (await Promise.race([once(lines, "line"), ended])) as [string];
  return line;
}
