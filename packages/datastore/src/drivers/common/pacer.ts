import { Backoff, type Clock, sleep } from "@bulrush/base";
import { datastoreCodeOf, DatastoreError } from "../../api/errors.ts";

/**
 * Delays list and watch retries for one kind, using exponential backoff plus the server's Retry-After. Jitter keeps
 * clients from all reconnecting at once when a server recovers.
 */
export class Pacer {
  readonly #clock: Clock;
  readonly #backoff: Backoff;
  #notBeforeMs = 0;
  #hasSucceeded = false;

  /** @param random Returns a random number in [0, 1) for jitter. */
  constructor(clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#backoff = new Backoff({ initialMs: 1000, maxMs: 10_000, jitter: 1 }, random);
  }

  async wait(signal: AbortSignal): Promise<void> {
    const waitMs = this.#notBeforeMs - this.#clock.monotonicMs();
    if (waitMs > 0) await sleep(this.#clock, waitMs, signal);
  }

  succeeded(): void {
    this.#hasSucceeded = true;
    this.#backoff.reset();
    this.#notBeforeMs = 0;
  }

  /**
   * Records a failed request. Not-found and expired errors reset the backoff, because they show that the server is
   * healthy.
   */
  failed(error: unknown): void {
    const code = datastoreCodeOf(error);
    if (code === "DATASTORE_NOT_FOUND" || code === "DATASTORE_EXPIRED") return this.succeeded();
    // On a node that starts, the server is usually unreachable only until kube-proxy's first sync.
    const isUnreachable =
      code === "DATASTORE_CONNECTION_REFUSED" && (error as DatastoreError).data["status"] === undefined;
    if (isUnreachable && !this.#hasSucceeded) this.#backoff.reset();
    const retryAfterMs = error instanceof DatastoreError ? Number(error.data["retryAfterMs"] ?? 0) : 0;
    const delayMs = Math.min(retryAfterMs, MAX_RETRY_AFTER_MS) + this.#backoff.nextMs();
    this.#notBeforeMs = this.#clock.monotonicMs() + delayMs;
  }
}

/** The longest Retry-After delay that is honored. */
const MAX_RETRY_AFTER_MS = 60_000;
