/**
 * Milliseconds of idle time required per millisecond of CPU time spent rereading kernel state. This limits reading to
 * about 5% of a core.
 */
const IDLE_RATIO = 20;
const MIN_PAUSE_MS = 100;
/**
 * The CPU time that the dataplane may spend rereading kernel state before rate limiting starts. This allowance lets it
 * promptly repair several external changes in a row.
 */
const ALLOWANCE_MS = 2_000;

/** A completed read of kernel state. */
export interface ReadBack {
  /** The CPU time that the read used: the difference of two `CpuClock.cpuMs()` readings. */
  readonly cpuMs: number;
  /** The monotonic time at which the read ended. */
  readonly endMs: number;
}

/**
 * Rate-limits the reads of kernel state that external changes trigger. After an initial burst, the delay is
 * proportional to the CPU time spent reading, so a process that keeps changing the tables cannot monopolize the
 * dataplane. Elapsed time would be the wrong measure: on a busy node, most of it is spent waiting for a CPU.
 *
 * Invariant: `#debtMs` is the CPU time that idle time had not yet offset at `#lastEndMs`, and is never negative. Times
 * are monotonic milliseconds.
 */
export class ReadBackPacer {
  #debtMs = 0;
  #lastEndMs = -Infinity;
  readonly #idleRatio: number;
  readonly #minPauseMs: number;

  constructor({ idleRatio = IDLE_RATIO, minPauseMs = MIN_PAUSE_MS } = {}) {
    this.#idleRatio = idleRatio;
    this.#minPauseMs = minPauseMs;
  }

  /** Returns the milliseconds until kernel state may be read again, or 0 if it may be read now. */
  waitMs(nowMs: number): number {
    const excessMs = this.#debtMs - ALLOWANCE_MS;
    const readyAtMs = this.#lastEndMs + Math.max(this.#minPauseMs, excessMs * this.#idleRatio);
    return Math.max(0, readyAtMs - nowMs);
  }

  record({ cpuMs, endMs }: ReadBack): void {
    const idleMs = Math.max(0, endMs - this.#lastEndMs - cpuMs);
    this.#debtMs = Math.max(0, this.#debtMs - idleMs / this.#idleRatio) + cpuMs;
    this.#lastEndMs = endMs;
  }
}
