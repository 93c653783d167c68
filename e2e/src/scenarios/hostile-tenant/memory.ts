import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import type { Program } from "../../harness/program.ts";

/** How far a process's resident memory peaked above two earlier values. */
export interface Growth {
  /** Growth since the previous reading. */
  readonly growthMB: number;
  /** Growth since the first reading. It includes freed memory that was not returned to the kernel. */
  readonly totalGrowthMB: number;
}

/** Reads a child's peak resident memory from the kernel, so that spikes between readings are included. */
export class PeakMemory {
  readonly #directory: string;
  readonly #baselineMB: number;
  #previousMB: number;

  constructor({ pid }: Program) {
    // /proc belongs to the machine's PID namespace. The last NSpid column is the PID in ours.
    const pattern = new RegExp(`^PPid:\\t${readlinkSync("/proc/self")}$[^]*^NSpid:.*\\t${pid}$`, "m");
    const directories = readdirSync("/proc").map((entry) => `/proc/${entry}`);
    this.#directory = must(
      directories.find((directory) => pattern.test(statusOf(directory))),
      `process ${pid} in /proc`,
    );
    this.#takePeakMB();
    this.#baselineMB = this.#takePeakMB();
    this.#previousMB = this.#baselineMB;
  }

  takeGrowth(): Growth {
    const peakMB = this.#takePeakMB();
    const growth = { growthMB: peakMB - this.#previousMB, totalGrowthMB: peakMB - this.#baselineMB };
    this.#previousMB = this.#takePeakMB();
    return growth;
  }

  /** Returns the peak and resets it, so an immediate second call returns the current size. */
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
    return ""; // Not a process, or it has exited.
  }
}
