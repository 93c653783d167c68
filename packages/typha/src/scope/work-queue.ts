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
  /** The tasks that have not started, in order. They never reject. */
  readonly #waiting = new Set<() => Promise<void>>();
  #isRunning = false;
  #sliceEndMs = -Infinity;

  /** @param pause Resolves once more urgent work has run. */
  constructor(clock: Pick<Clock, "monotonicMs">, pause: () => Promise<void>) {
    this.#clock = clock;
    this.#pause = pause;
  }

  /**
   * Queues a task, and settles as it does. If `signal` aborts first, the task leaves the queue at once, and the promise
   * rejects with the signal's reason. The queue therefore holds no more snapshots than there are admitted clients.
   */
  async run<T>(task: () => T | Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const start = async (): Promise<void> => {
      signal?.removeEventListener("abort", cancel);
      try {
        resolve(await task());
      } catch (error) {
        reject(error);
      }
    };
    const cancel = (): void => {
      this.#waiting.delete(start);
      reject(signal?.reason);
    };
    signal?.addEventListener("abort", cancel);
    this.#waiting.add(start);
    if (!this.#isRunning) void this.#runAll();
    return await promise;
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    for (const start of this.#waiting) {
      await this.pauseIfDue();
      const isStillWanted = this.#waiting.delete(start);
      if (isStillWanted) await start();
    }
    this.#isRunning = false;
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
