/**
 * Milliseconds of idle time required per millisecond spent rereading kernel state. This limits reading to about 5% of
 * the time.
 */
const IDLE_RATIO = 20;
const MIN_PAUSE_MS = 100;
/**
 * How long the dataplane may spend rereading kernel state before rate limiting starts. This allowance lets it promptly
 * repair several external changes in a row.
 */
const ALLOWANCE_MS = 2_000;

/**
 * Rate-limits the reads of kernel state that external changes trigger. After an initial burst, the delay is
 * proportional to the time spent reading, so a process that keeps changing the tables cannot monopolize the dataplane.
 *
 * Invariant: `#debtMs` is the read time that idle time had not yet offset at `#lastEndMs`, and is never negative. Times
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

  /** Records a completed read of kernel state. */
  record(startMs: number, endMs: number): void {
    const paidMs = (startMs - this.#lastEndMs) / this.#idleRatio;
    this.#debtMs = Math.max(0, this.#debtMs - paidMs) + (endMs - startMs);
    this.#lastEndMs = endMs;
  }
}
