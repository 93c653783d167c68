import type { Clock } from "@bulrush/base";

/** Calls `callback` until `signal` aborts, waiting `delayMs()` before each call. */
export function repeat(clock: Clock, signal: AbortSignal, delayMs: () => number, callback: () => void): void {
  const tick = (): void => {
    cancel = clock.after(delayMs(), tick);
    callback();
  };
  let cancel = clock.after(delayMs(), tick);
  signal.addEventListener("abort", () => cancel());
}
