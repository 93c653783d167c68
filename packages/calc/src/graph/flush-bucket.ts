/** Interval at which the flush rate limiter gains one token, in milliseconds. */
export const TICK_MS = 10;
/** Capacity of the token bucket: the largest burst of calculation graph flushes after an idle period. */
export const MAX_TOKENS = 10;

/**
 * A token bucket that rate-limits graph flushes. It starts empty, gains one token per tick up to {@link MAX_TOKENS} and
 * spends one token per flush. An update waits at most one tick, and sustained load causes at most 100 flushes per
 * second.
 *
 * Call `onEvent` after every update batch or status change, call `onTick` from a timer, and flush the graph whenever
 * `takeFlush` returns true.
 *
 * Invariant: 0 <= `#tokens` <= MAX_TOKENS, and `#lastTickMs` is a whole number of ticks after the start time.
 */
export class FlushBucket {
  #tokens = 0;
  #dirty = false;
  #seenInSync = false;
  #lastTickMs: number;

  /** @param nowMs Monotonic time in milliseconds, from the same clock that is used for `onTick`. */
  constructor(nowMs: number) {
    this.#lastTickMs = nowMs;
  }

  /**
   * Records that the calculation graph has received input since its last flush. After the first in-sync event, a flush
   * is allowed immediately, regardless of the rate limit.
   */
  onEvent(inSync = false): void {
    this.#dirty = true;
    if (!inSync || this.#seenInSync) return;
    this.#seenInSync = true;
    this.#tokens = Math.max(this.#tokens, 1);
  }

  /**
   * Refills the token bucket with one token per elapsed tick, including ticks that a late timer missed. Does nothing if
   * `nowMs` is before the last tick.
   */
  onTick(nowMs: number): void {
    const ticks = Math.floor((nowMs - this.#lastTickMs) / TICK_MS);
    if (ticks <= 0) return;
    this.#lastTickMs += ticks * TICK_MS;
    this.#tokens = Math.min(MAX_TOKENS, this.#tokens + ticks);
  }

  /**
   * Returns true, and consumes a rate limit token, if changes are pending and a token is available. The caller must
   * then flush the calculation graph.
   */
  takeFlush(): boolean {
    if (!this.#dirty || this.#tokens === 0) return false;
    this.#tokens--;
    this.#dirty = false;
    return true;
  }

  /** Whether changes are waiting for a flush. The caller needs a timer only while this is true. */
  get dirty(): boolean {
    return this.#dirty;
  }
}
