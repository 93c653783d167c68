import type { CancelTimer, Clock } from "@bulrush/base";
import type { ServerAddress } from "./server-address.ts";

/** The maximum number of servers to dial concurrently. */
const MAX_CONCURRENT_DIALS = 3;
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
  /** Returns another server to dial, excluding the servers in `racing`, or undefined if none is available. */
  readonly next: (racing: readonly ServerAddress[]) => ServerAddress | undefined;
  /** Starts a connection attempt, which must asynchronously call exactly one of `won` and `failed`. */
  readonly dial: (address: ServerAddress, outcome: DialOutcome) => DialAttempt;
}

export interface DialFailure {
  readonly address: ServerAddress;
  readonly error: Error;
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
  /** Resolves with the failures in chronological order, or with none if an attempt won. */
  readonly result: Promise<readonly DialFailure[]>;
  readonly #options: DialRaceOptions;
  readonly #attempts = new Set<DialAttempt>();
  readonly #failures: DialFailure[] = [];
  readonly #outcome = Promise.withResolvers<readonly DialFailure[]>();
  #cancelNext: CancelTimer | undefined;

  constructor(first: ServerAddress, options: DialRaceOptions) {
    this.#options = options;
    this.result = this.#outcome.promise;
    this.#start(first);
  }

  /** Cancels all connection attempts, and resolves the result with the errors collected so far. */
  stop(): void {
    this.#finish(this.#failures);
  }

  #start(address: ServerAddress): void {
    const attempt = this.#options.dial(address, {
      won: () => {
        this.#attempts.delete(attempt);
        this.#finish([]);
      },
      failed: (error) => {
        this.#attempts.delete(attempt);
        this.#failures.push({ address, error });
        if (this.#attempts.size === 0) this.#finish(this.#failures);
      },
    });
    this.#attempts.add(attempt);
    this.#cancelNext?.();
    this.#cancelNext = this.#options.clock.after(DIAL_STAGGER_MS, () => this.#startNext());
  }

  #startNext(): void {
    const { next, clock } = this.#options;
    const attempts = [...this.#attempts];
    const isAwaitingWelcome = attempts.some((attempt) => (attempt.connectedForMs() ?? Infinity) < WELCOME_WAIT_MS);
    const shouldWait = isAwaitingWelcome || attempts.length >= MAX_CONCURRENT_DIALS;
    const address = shouldWait ? undefined : next(attempts.map((attempt) => attempt.address));
    if (address === undefined) this.#cancelNext = clock.after(DIAL_STAGGER_MS, () => this.#startNext());
    else this.#start(address);
  }

  #finish(result: readonly DialFailure[]): void {
    this.#cancelNext?.();
    for (const attempt of this.#attempts) attempt.close();
    this.#attempts.clear();
    this.#outcome.resolve(result);
  }
}
