import { Backoff, type CancelTimer, type Clock } from "@bulrush/base";

/**
 * While its server is stale, the client searches for a server with newer data. This is the delay after the first
 * unsuccessful search. It doubles each time, with 50% jitter.
 */
const RETRY_MS = 30_000;
const RETRY_MAX_MS = 5 * 60_000;

/**
 * Schedules the search for a fresher server while the current server is stale.
 *
 * Invariant: at most one timer runs.
 */
export class StaleTimer {
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #leaveMs: number;
  readonly #onDue: () => void;
  readonly #backoff: Backoff;
  #cancel: CancelTimer | undefined;

  constructor(options: {
    readonly clock: Clock;
    readonly random: () => number;
    /** The maximum random delay before leaving a stale server, so that its clients do not all leave at once. */
    readonly leaveMs: number;
    readonly onDue: () => void;
  }) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.#leaveMs = options.leaveMs;
    this.#onDue = options.onDue;
    this.#backoff = new Backoff({ initialMs: RETRY_MS, maxMs: RETRY_MAX_MS }, options.random);
  }

  /** Schedules a search for a fresher server, unless a search is already scheduled. */
  onStale(): void {
    if (this.#cancel === undefined) this.#start(this.#leaveMs * this.#random());
  }

  /** Schedules another attempt, with backoff, to switch from a stale Typha to a replica with fresher data. */
  retry(): void {
    this.stop();
    this.#start(this.#backoff.nextMs());
  }

  /** Cancels the scheduled search and resets the backoff. */
  onFresh(): void {
    this.#backoff.reset();
    this.stop();
  }

  /** Cancels the scheduled search for a server with more recent data, without resetting the backoff. */
  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #start(delayMs: number): void {
    this.#cancel = this.#clock.after(delayMs, () => {
      this.#cancel = undefined;
      this.#onDue();
    });
  }
}
