import type { CancelTimer } from "@bulrush/base";
import type { Runtime } from "@bulrush/runtime";

interface LoopTimerOptions extends Pick<Runtime, "clock" | "random"> {
  readonly signal: AbortSignal;
}

/** The timer of a repeating task. At most one run is pending, and none after the signal aborts. */
export class LoopTimer {
  readonly #options: LoopTimerOptions;
  #cancel: CancelTimer | undefined;

  constructor(options: LoopTimerOptions) {
    this.#options = options;
    options.signal.addEventListener("abort", () => this.#cancel?.());
  }

  /** Replaces the pending run. Adds up to 10% jitter, so that replicas do not act in step. */
  schedule(delayMs: number, callback: () => void): void {
    const { clock, random, signal } = this.#options;
    const jitteredMs = delayMs * (1 + 0.1 * random());
    if (signal.aborted) return;
    this.#cancel?.();
    this.#cancel = clock.after(jitteredMs, callback);
  }
}
