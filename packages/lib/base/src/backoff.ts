/** Parameters of an exponential backoff. */
export interface BackoffOptions {
  /** The first retry delay, before jitter is subtracted. */
  readonly initialMs: number;
  /** The upper bound of every retry delay, including the first. */
  readonly maxMs: number;
  /** The randomized fraction of each delay, from 0 to 1. With the default of 0.5, 100 ms becomes 50 to 100 ms. */
  readonly jitter?: number;
}

/** Computes retry delays that double up to a limit, with jitter. */
export class Backoff {
  readonly #options: Required<BackoffOptions>;
  readonly #random: () => number;
  #baseMs: number;

  /** @param random Returns random numbers in [0, 1), which are used for jitter. */
  constructor(options: BackoffOptions, random: () => number) {
    this.#options = { jitter: 0.5, ...options };
    this.#random = random;
    this.#baseMs = Math.min(options.initialMs, options.maxMs);
  }

  /** Returns the delay before the next attempt, in milliseconds, and advances the backoff. */
  nextMs(): number {
    const base = this.#baseMs;
    this.#baseMs = Math.min(this.#options.maxMs, base * 2);
    return base * (1 - this.#options.jitter * this.#random());
  }

  /** Resets the backoff to the initial delay. Call it after a successful attempt. */
  reset(): void {
    this.#baseMs = Math.min(this.#options.initialMs, this.#options.maxMs);
  }
}
