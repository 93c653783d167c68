import type { CancelTimer, CpuClock } from "@bulrush/base";

interface Timer {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
}

/**
 * A clock that moves only when a test calls `advance`.
 *
 * Invariant: no pending timer is due before `nowMs`.
 */
export class ManualClock implements CpuClock {
  /** The current time, used for both the wall clock and the monotonic clock. */
  #nowMs: number;
  #order = 0;
  readonly #timers = new Set<Timer>();

  constructor(startMs = 0) {
    this.#nowMs = startMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  /** Counts all time as CPU time. To simulate a starved thread, mock this method. */
  cpuMs(): number {
    return this.monotonicMs();
  }

  /** Schedules a callback, which fires only during `advance`. A negative delay is treated as 0. */
  after(delayMs: number, callback: () => void): CancelTimer {
    const timer: Timer = { dueMs: this.#nowMs + Math.max(0, delayMs), order: this.#order++, callback };
    this.#timers.add(timer);
    return () => {
      this.#timers.delete(timer);
    };
  }

  /** Number of pending timers. */
  get pending(): number {
    return this.#timers.size;
  }

  /**
   * Advances the clock and fires due timers in deadline order, breaking ties by creation order. Timers set by callbacks
   * also fire if they are due. Promise callbacks run between timers.
   */
  async advance(spanMs: number): Promise<void> {
    const endMs = this.#nowMs + spanMs;
    await flushPromises();
    for (let next = this.#nextDueTimer(endMs); next !== undefined; next = this.#nextDueTimer(endMs)) {
      this.#timers.delete(next);
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.callback();
      await flushPromises();
    }
    this.#nowMs = endMs;
  }

  #nextDueTimer(endMs: number): Timer | undefined {
    let earliest: Timer | undefined;
    for (const timer of this.#timers) {
      if (timer.dueMs > endMs) continue;
      if (
        earliest === undefined ||
        timer.dueMs < earliest.dueMs ||
        (timer.dueMs === earliest.dueMs && timer.order < earliest.order)
      )
        earliest = timer;
    }
    return earliest;
  }
}

/** Yields to the event loop so that pending promise callbacks run. */
function flushPromises(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
