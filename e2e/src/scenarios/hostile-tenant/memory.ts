import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import type { Program } from "../../harness/program.ts";

/** The growth of a process's peak resident memory, in MB. */
export interface Growth {
  /** Growth of peak resident memory since the previous measurement. */
  readonly growthMB: number;
  /** Growth of peak resident memory since the first measurement. Includes freed memory not returned to the kernel. */
  readonly totalGrowthMB: number;
}

/** Reads a child's peak resident memory from the kernel, so that spikes between readings are included. */
export class PeakMemory {
  /** The peak before this object was created, since the process started or was last measured. */
  readonly initialPeakMB: number;
  readonly #directory: string;
  readonly #baselineMB: number;
  #previousMB: number;

  constructor({ pid }: Program) {
    // /proc lists the host's PIDs. The last NSpid column gives a process's PID in the test's own PID namespace.
    const pattern = new RegExp(`^PPid:\\t${readlinkSync("/proc/self")}$[^]*^NSpid:.*\\t${pid}$`, "m");
    const directories = readdirSync("/proc").map((entry) => `/proc/${entry}`);
    this.#directory = must(
      directories.find((directory) => pattern.test(statusOf(directory))),
      `process ${pid} in /proc`,
    );
    this.initialPeakMB = this.#takePeakMB();
    this.#baselineMB = this.#takePeakMB();
    this.#previousMB = this.#baselineMB;
  }

  /** The CPU time that the process has used since it started. */
  get cpuMs(): number {
    const [user, system] = readFileSync(`${this.#directory}/stat`, "utf8").split(") ")[1]?.split(" ").slice(11) ?? [];
    return (Number(user) + Number(system)) * 10;
  }

  takeGrowth(): Growth {
    const peakMB = this.#takePeakMB();
    const growth = { growthMB: peakMB - this.#previousMB, totalGrowthMB: peakMB - this.#baselineMB };
    this.#previousMB = this.#takePeakMB();
    return growth;
  }

  /** Returns the process's peak resident memory, and resets the kernel's record of the peak to the current usage. */
  #takePeakMB(): number {
    const kibibytes = must(/^VmHWM:\s*(\d+)/m.exec(statusOf(this.#directory))?.[1], "VmHWM");
    writeFileSync(`${this.#directory}/clear_refs`, "5"); // Resets VmHWM; see proc_pid_clear_refs(5).
    return Math.round((Number(kibibytes) * 1024) / 1e6);
  }
}

function statusOf(directory: string): string {
  try {
    return readFileSync(`${directory}/status`, "utf8");
  } catch {
    return ""; // The /proc entry is not a process, or the process has exited.
  }
}
