/**
 * Token bucket that limits how often the dataplane applies changes to the kernel. It starts with one permit and by
 * default gains one every 100 ms, up to ten. An idle dataplane therefore applies a change immediately, and a busy
 * dataplane applies changes ten times per second.
 */
export class Throttle {
  readonly #capacity: number;
  readonly #intervalMs: number;
  #permits = 1;
  #filledAtMs: number;

  constructor(nowMs: number, capacity = 10, intervalMs = 100) {
    this.#capacity = capacity;
    this.#intervalMs = intervalMs;
    this.#filledAtMs = nowMs;
  }

  /** Takes a permit from the token bucket and returns 0. If none is available, returns the milliseconds to wait. */
  take(nowMs: number): number {
    const gained = Math.floor((nowMs - this.#filledAtMs) / this.#intervalMs);
    if (gained > 0) {
      this.#permits = Math.min(this.#capacity, this.#permits + gained);
      this.#filledAtMs += gained * this.#intervalMs;
    }
    if (this.#permits === 0) return this.#filledAtMs + this.#intervalMs - nowMs;
    this.#permits--;
    return 0;
  }
}
