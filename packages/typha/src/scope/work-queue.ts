import type { Clock } from "@bulrush/base";

/**
 * A slice lasts twice as long as the pause before it, within these bounds. With a fixed amount of work between pauses,
 * heavy churn would starve a reconnect storm, whose late nodes then have even more changes to catch up on.
 */
const SLICE_MS = { min: 20, max: 100 } as const;

/** Runs tasks in order and one at a time, in slices of time between which the process does its other work. */
export class WorkQueue {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #pause: () => Promise<void>;
  /** Settles when the last queued task has ended. */
  #last: Promise<unknown> = Promise.resolve();
  #sliceEndMs = -Infinity;

  /** @param pause Resolves once more urgent work has run. */
  constructor(clock: Pick<Clock, "monotonicMs">, pause: () => Promise<void>) {
    this.#clock = clock;
    this.#pause = pause;
  }

  /** Queues a task, and settles as it does. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const turn = this.#last.then(() => this.pauseIfDue());
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last = promise;
    return turn.then(task).finally(resolve);
  }

  /** Pauses if the slice is over. A long task must call it between its steps. */
  async pauseIfDue(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    if (startMs < this.#sliceEndMs) return;
    await this.#pause();
    const nowMs = this.#clock.monotonicMs();
    this.#sliceEndMs = nowMs + Math.min(SLICE_MS.max, Math.max(SLICE_MS.min, 2 * (nowMs - startMs)));
  }
}
