import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import type { Program } from "../../harness/program.ts";

/** Reads a child's peak resident memory from the kernel, so that spikes between readings are included. */
export class PeakMemory {
  readonly #directory: string;
  readonly #baselineMB: number;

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
  }

  /** Returns the peak since the previous call, less the resident memory at construction. */
  takeGrowthMB(): number {
    return Math.round(this.#takePeakMB() - this.#baselineMB);
  }

  #takePeakMB(): number {
    const kibibytes = must(/^VmHWM:\s*(\d+)/m.exec(statusOf(this.#directory))?.[1], "VmHWM");
    writeFileSync(`${this.#directory}/clear_refs`, "5"); // Resets VmHWM; see proc_pid_clear_refs(5).
    return (Number(kibibytes) * 1024) / 1e6;
  }
}

function statusOf(directory: string): string {
  try {
    return readFileSync(`${directory}/status`, "utf8");
  } catch {
    return ""; // Not a process, or it has exited.
  }
}
