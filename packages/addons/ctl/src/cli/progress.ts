import { type Clock, printable } from "@bulrush/base";
import type { Output } from "./io.ts";

const INTERVAL_MS = 2000;

/**
 * Awaits `work`. While it is slow, prints `describe()` with the elapsed time every two seconds.
 *
 * @param isShown Whether to print anything.
 */
export async function withProgress<T>(
  err: Output,
  clock: Clock,
  describe: () => string,
  work: Promise<T>,
  isShown: boolean = err.terminal,
): Promise<T> {
  if (!isShown) return work;
  let elapsedMs = 0;
  const report = (): void => {
    elapsedMs += INTERVAL_MS;
    // A failed write is reported when the command flushes its output.
    err
      .write(`${err.style("dim", `[${elapsedMs / 1000} s] ${printable(describe())}`)}\n`)
      .then(() => err.flush())
      .catch(() => {});
    cancel = clock.after(INTERVAL_MS, report);
  };
  let cancel = clock.after(INTERVAL_MS, report);
  try {
    return await work;
  } finally {
    cancel();
  }
}
