/** A token bucket. It starts with one permit and gains one every `intervalMs`, up to `capacity`. */
export class Throttle {
  readonly #capacity: number;
  readonly #intervalMs: number;
  #permits = 1;
  #filledAtMs: number;

  constructor(nowMs: number, capacity: number, intervalMs: number) {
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
