/**
 * A token bucket that gains one permit every `intervalMs`, up to `capacity`. Times are monotonic milliseconds.
 *
 * Invariant: `#permits` is the balance at `#filledAtMs`. It is negative while reserved permits have not accrued.
 */
export class Throttle {
  readonly #capacity: number;
  readonly #intervalMs: number;
  #permits: number;
  #filledAtMs: number;

  /** @param permits The number of permits at `nowMs`. */
  constructor(nowMs: number, capacity: number, intervalMs: number, permits = 1) {
    this.#capacity = capacity;
    this.#intervalMs = intervalMs;
    this.#permits = permits;
    this.#filledAtMs = nowMs;
  }

  /** Takes a permit and returns 0. If none is available, takes nothing and returns the milliseconds to wait. */
  take(nowMs: number): number {
    const waitMs = this.reserve(nowMs);
    if (waitMs > 0) this.#permits++;
    return waitMs;
  }

  /** Takes the next `count` permits, in the order of the calls, and returns the milliseconds until they may be used. */
  reserve(nowMs: number, count = 1): number {
    const gained = Math.floor((nowMs - this.#filledAtMs) / this.#intervalMs);
    if (gained > 0) {
      this.#permits = Math.min(this.#capacity, this.#permits + gained);
      this.#filledAtMs += gained * this.#intervalMs;
    }
    this.#permits -= count;
    return this.#permits >= 0 ? 0 : this.#filledAtMs - this.#permits * this.#intervalMs - nowMs;
  }
}
