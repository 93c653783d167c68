import { type Clock, sleep } from "@bulrush/base";

interface RateLimiterOptions {
  /** Sustained requests per second. */
  readonly qps: number;
  /** Maximum number of requests in a burst. */
  readonly burst: number;
  readonly clock: Clock;
}

/**
 * A first-in, first-out token bucket that allows `burst` requests at once and `qps` requests per second after that.
 *
 * Invariant: `#debt` is the number of reserved tokens minus available tokens at `#updatedAtMs`, and at least `-burst`.
 */
export class RateLimiter {
  readonly #options: RateLimiterOptions;
  #debt: number;
  #updatedAtMs: number;

  constructor(options: RateLimiterOptions) {
    this.#options = options;
    this.#debt = -options.burst;
    this.#updatedAtMs = options.clock.monotonicMs();
  }

  /** Resolves when a request may be sent. A request that is aborted while waiting still consumes its token. */
  async acquire(signal: AbortSignal): Promise<void> {
    const { qps, burst, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#debt = Math.max(-burst, this.#debt - ((nowMs - this.#updatedAtMs) / 1000) * qps) + 1;
    this.#updatedAtMs = nowMs;
    if (this.#debt > 0) await sleep(clock, (this.#debt / qps) * 1000, signal);
    signal.throwIfAborted();
  }
}
