/** Maximum burst of messages from a client. A normal client sends only a few acknowledgments and pongs per second. */
const BURST = 500;
const PER_SECOND = 100;

/**
 * Token bucket for a client's messages and WebSocket pings: a burst of 500, refilled at 100 per second. Times are
 * monotonic milliseconds.
 */
export class InboundRateLimiter {
  #tokens = BURST;
  #refilledAtMs: number;

  constructor(nowMs: number) {
    this.#refilledAtMs = nowMs;
  }

  /** Consumes one token. Returns false if the rate limit is exceeded. */
  tryConsume(nowMs: number): boolean {
    this.#tokens = Math.min(BURST, this.#tokens + ((nowMs - this.#refilledAtMs) * PER_SECOND) / 1000);
    this.#refilledAtMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }
}
