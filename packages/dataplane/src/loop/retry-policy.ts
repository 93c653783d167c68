import { Backoff } from "@bulrush/base";
import type { ApplyFailure } from "../core/reconciler.ts";

/**
 * How long a dataplane failure is remembered. If it recurs later than that, it counts as new and resets the retry
 * backoff.
 */
const FORGET_MS = 60_000;

/**
 * Exponential backoff for failed dataplane updates. A new failure restarts the backoff, so that it is retried promptly
 * even while an older failure persists.
 */
export class RetryPolicy {
  readonly #backoff: Backoff;
  readonly #lastSeenMs = new Map<string, number>();

  constructor(random: () => number) {
    this.#backoff = new Backoff({ initialMs: 100, maxMs: 10_000 }, random);
  }

  /** Records the failures of one apply. Returns the monotonic time of the retry, or `Infinity` if nothing failed. */
  retryAtMs(failures: readonly ApplyFailure[], nowMs: number): number {
    for (const [key, seenMs] of this.#lastSeenMs) if (nowMs - seenMs > FORGET_MS) this.#lastSeenMs.delete(key);
    let hasNewFailure = false;
    for (const { operation, cause } of failures) {
      const key = `${operation} ${cause}`;
      hasNewFailure ||= !this.#lastSeenMs.has(key);
      this.#lastSeenMs.set(key, nowMs);
    }
    if (failures.length === 0 || hasNewFailure) this.#backoff.reset();
    return failures.length === 0 ? Infinity : nowMs + this.#backoff.nextMs();
  }
}
