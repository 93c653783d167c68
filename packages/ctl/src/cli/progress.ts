import { type Clock, printable } from "@bulrush/base";
import type { Output } from "./io.ts";

const INTERVAL_MS = 3000;

/**
 * Awaits `work`. While it is slow and `err` is a terminal, prints `describe()` with the elapsed time every few seconds.
 */
export async function withProgress<T>(err: Output, clock: Clock, describe: () => string, work: Promise<T>): Promise<T> {
  if (!err.terminal) return work;
  let elapsedMs = 0;
  const report = (): void => {
    elapsedMs += INTERVAL_MS;
    // A failed write is reported when the command flushes its output.
    err.write(`${err.style("dim", `[${elapsedMs / 1000} s] ${printable(describe())}`)}\n`).catch(() => {});
    cancel = clock.after(INTERVAL_MS, report);
  };
  let cancel = clock.after(INTERVAL_MS, report);
  try {
    return await work;
  } finally {
    cancel();
  }
}
