import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { type BenchRow, digits } from "@bulrush/testkit/bench";
import { execaSync } from "execa";
import type { Bench } from "./row.ts";
import { REPOSITORY } from "../harness/paths.ts";

const PROGRAMS: string = join(REPOSITORY, "packages/datastore/bench");
const SIZE = { pods: 100_000, policies: 10_000 } as const;
const QUICK_SIZE = { pods: 10_000, policies: 1000 } as const;
/**
 * Number of times each benchmark case runs. The lowest CPU time is reported, because background load only adds to it.
 */
const ROUNDS = 3;

/** CPU time limit, as a multiple of the time that `JSON.parse` takes for the same data. */
const CPU_LIMIT = 4;
const PEAK_LIMIT_MB = 700;
/** Limit on transferred bytes, as a multiple of the size of one full list. */
const BYTES_LIMIT = 1.05;

interface Size {
  readonly pods: number;
  readonly policies: number;
}

interface Floor {
  readonly cpuMs: number;
  readonly bytes: number;
}

interface Load {
  readonly cpuMs: number;
  readonly wallMs: number;
  readonly peakMB: number;
  readonly values: number;
}

interface MeasuredLoad extends Load {
  /** Total size of the API server's responses. */
  readonly bytes: number;
}

function nodeArguments(program: string, ...args: readonly (string | number)[]): string[] {
  return ["--conditions=bulrush-source", join(PROGRAMS, program), ...args.map(String)];
}

/** Runs a script in a new process to isolate its CPU and memory use. Returns its last output line, parsed as JSON. */
function run<T>(program: string, ...args: readonly (string | number)[]): T {
  const { stdout } = execaSync(process.execPath, nodeArguments(program, ...args));
  return JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as T;
}

/** A fake API server in a child process. It generates objects on demand, and its CPU time is not measured. */
class ApiServer {
  readonly #child: ChildProcess;
  readonly #lines: Interface;
  port = "";

  constructor({ pods, policies }: Size) {
    const args = nodeArguments("api-server.ts", pods, policies);
    this.#child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout as NonNullable<ChildProcess["stdout"]> });
  }

  async start(): Promise<void> {
    this.port = await this.#readLine();
  }

  /** Returns the number of response bytes sent since the previous call. */
  async sentBytes(): Promise<number> {
    const line = this.#readLine();
    this.#child.stdin?.write("\n");
    return Object.values(JSON.parse(await line) as Record<string, number>).reduce((sum, bytes) => sum + bytes, 0);
  }

  stop(): void {
    this.#child.stdin?.end();
  }

  async #readLine(): Promise<string> {
    const [line] = (await once(this.#lines, "line")) as [string];
    return line;
  }
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

/** Returns result rows with the minimum CPU time and the maximum memory and bytes over all rounds. */
function rows(
  base: Pick<BenchRow, "bench" | "case">,
  floors: readonly Floor[],
  loads: readonly MeasuredLoad[],
  isQuick: boolean,
): BenchRow[] {
  const cpuMs = Math.min(...loads.map((load) => load.cpuMs));
  const floorMs = Math.min(...floors.map((floor) => floor.cpuMs));
  const listBytes = floors[0]?.bytes ?? 0;
  const bytes = Math.max(...loads.map((load) => load.bytes));
  const peakMB = Math.max(...loads.map((load) => load.peakMB));
  return [
    {
      ...base,
      metric: "cpu",
      value: digits(cpuMs),
      unit: "ms",
      floor: digits(floorMs),
      ratio: digits(cpuMs / floorMs),
      // The CPU limit does not apply to a quick run, which is dominated by JIT compilation and connection setup.
      ...(!isQuick && { limit: CPU_LIMIT }),
    },
    { ...base, metric: "peak-rss", value: digits(peakMB), unit: "MB", limit: PEAK_LIMIT_MB },
    {
      ...base,
      metric: "bytes",
      value: bytes,
      unit: "B",
      floor: listBytes,
      ratio: digits(bytes / listBytes),
      limit: BYTES_LIMIT,
    },
  ];
}

export const datastoreBench: Bench = {
  name: "datastore",
  summary: "CPU time, peak memory and bytes to list and convert pods and policies from an API server",
  async run({ quick, progress }, print) {
    const size = quick ? QUICK_SIZE : SIZE;
    const server = new ApiServer(size);
    try {
      await server.start();
      const floors: Floor[] = [];
      const loads: MeasuredLoad[] = [];
      for (let round = 1; round <= ROUNDS; round++) {
        const floor = run<Floor>("parse-floor.ts", server.port, size.pods, size.policies);
        floors.push(floor);
        progress(`${round}: JSON.parse of ${(floor.bytes / 1e6).toFixed(0)} MB takes ${seconds(floor.cpuMs)} of CPU`);
        await server.sentBytes();
        const load = run<Load>("list-load.ts", server.port);
        // Expect at least one value per pod and policy. Each namespace's profile adds three more.
        if (load.values < size.pods + size.policies)
          throw new Error(`Incomplete list: received only ${load.values} values`);
        loads.push({ ...load, bytes: await server.sentBytes() });
        progress(`${round}: in sync after ${seconds(load.wallMs)}, ${seconds(load.cpuMs)} of CPU`);
      }
      for (const row of rows({ bench: "datastore", case: size }, floors, loads, quick)) print(row);
    } finally {
      server.stop();
    }
  },
};
