import type { CancelTimer, Clock } from "@bulrush/base";
import { formatServerAddress, type ServerAddress } from "./server-address.ts";

/** The maximum number of concurrent dials, not counting those older than {@link STALLED_AFTER_MS}. */
const MAX_CONCURRENT_DIALS = 3;
/** An attempt of this age no longer counts toward the maximum, so that hung servers cannot hide a healthy one. */
const STALLED_AFTER_MS = 30_000;
/** How long to wait for a connected server's welcome message before dialing another server in parallel. */
const WELCOME_WAIT_MS = 5000;
/** The delay between parallel connection attempts while no server responds. */
const DIAL_STAGGER_MS = 1000;

/** A connection attempt in progress. */
export interface DialAttempt {
  readonly address: ServerAddress;
  /** Returns the milliseconds since the WebSocket opened, or undefined if it has not opened yet. */
  connectedForMs(): number | undefined;
  /** Cancels the connection attempt without reporting an outcome. */
  close(): void;
}

export interface DialOutcome {
  won(): void;
  failed(error: Error): void;
}

export interface DialRaceOptions {
  readonly clock: Clock;
  /** Returns another server to dial, other than those in `except`, or undefined if none is available. */
  readonly next: (except: readonly ServerAddress[]) => ServerAddress | undefined;
  /** Starts a connection attempt, which must asynchronously call exactly one of `won` and `failed`. */
  readonly dial: (address: ServerAddress, outcome: DialOutcome) => DialAttempt;
  /** Receives each failure. Returns the minimum delay in ms before the race dials a failed server again. */
  readonly onFailure: (address: ServerAddress, error: Error) => number;
}

/**
 * Dials a server, then another every second until a server responds, so that an unreachable host causes only a
 * short delay. A server that connects but is busy gets more time, because extra connections would only add load.
 * The first welcome wins and the other attempts are closed. The race fails when no attempt is left in progress.
 *
 * ```
 *  first --dial-----------------x failed
 *  second     --stagger--dial---------> welcome: won
 *  third              --stagger--dial--x closed
 * ```
 * Invariant: `#attempts` contains the attempts in progress, and the timer runs only while it is not empty.
 */
export class DialRace {
  /** Resolves when an attempt has won, all have failed, or the race was stopped. */
  readonly ended: Promise<void>;
  readonly #options: DialRaceOptions;
  /** The monotonic start time of each attempt. */
  readonly #attempts = new Map<DialAttempt, number>();
  readonly #outcome = Promise.withResolvers<void>();
  /** The servers that have failed, by address. None is dialed again before the monotonic time `#retryAtMs`. */
  readonly #failed = new Map<string, ServerAddress>();
  #retryAtMs = -Infinity;
  #cancelNext: CancelTimer | undefined;

  constructor(first: ServerAddress, options: DialRaceOptions) {
    this.#options = options;
    this.ended = this.#outcome.promise;
    this.#start(first);
  }

  /** Whether an attempt has sent its hello, and is waiting for the response. */
  get hasPendingHello(): boolean {
    return this.#attempts.keys().some((attempt) => attempt.connectedForMs() !== undefined);
  }

  /** Whether the failed servers are being skipped. */
  get isDelayingRetries(): boolean {
    return this.#options.clock.monotonicMs() < this.#retryAtMs;
  }

  /** Ends the delay that the last failure called for. */
  allowRetry(): void {
    this.#retryAtMs = -Infinity;
  }

  /** Cancels all connection attempts. */
  stop(): void {
    this.#cancelNext?.();
    for (const attempt of this.#attempts.keys()) attempt.close();
    this.#attempts.clear();
    this.#outcome.resolve();
  }

  #start(address: ServerAddress): void {
    const { clock, onFailure } = this.#options;
    const attempt = this.#options.dial(address, {
      won: () => {
        this.#attempts.delete(attempt);
        this.stop();
      },
      failed: (error) => {
        this.#attempts.delete(attempt);
        this.#failed.set(formatServerAddress(address), address);
        this.#retryAtMs = clock.monotonicMs() + onFailure(address, error);
        if (this.#attempts.size === 0) this.stop();
      },
    });
    this.#attempts.set(attempt, clock.monotonicMs());
    this.#cancelNext?.();
    this.#cancelNext = clock.after(DIAL_STAGGER_MS, () => this.#startNext());
  }

  #startNext(): void {
    const { next, clock } = this.#options;
    const attempts = [...this.#attempts.keys()];
    const nowMs = clock.monotonicMs();
    const recent = [...this.#attempts.values()].filter((startMs) => nowMs - startMs < STALLED_AFTER_MS);
    const isAwaitingWelcome = attempts.some((attempt) => (attempt.connectedForMs() ?? Infinity) < WELCOME_WAIT_MS);
    const shouldWait = isAwaitingWelcome || recent.length >= MAX_CONCURRENT_DIALS;
    const racing = attempts.map((attempt) => attempt.address);
    const delayed = this.isDelayingRetries ? this.#failed.values() : [];
    const address = shouldWait ? undefined : next([...racing, ...delayed]);
    if (address === undefined) this.#cancelNext = clock.after(DIAL_STAGGER_MS, () => this.#startNext());
    else this.#start(address);
  }
}
