import type { Clock } from "@bulrush/base";

/** Outlasts a restart of the API server's connections and a few retries. */
const GRACE_MS = 15_000;

/** Tells a background task that keeps failing from one that had to retry. */
export class TaskHealth {
  readonly #clock: Clock;
  /** Invariant: undefined unless every attempt since `sinceMs` has failed. */
  #failure: { readonly sinceMs: number; readonly cause: string } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records why the latest attempt failed, or undefined if it succeeded. */
  report(cause: string | undefined): void {
    const sinceMs = this.#failure?.sinceMs ?? this.#clock.monotonicMs();
    this.#failure = cause === undefined ? undefined : { sinceMs, cause };
  }

  /** The latest cause, once the task has been failing for 15 seconds. */
  get lastingFailure(): string | undefined {
    const failure = this.#failure;
    return failure && this.#clock.monotonicMs() - failure.sinceMs >= GRACE_MS ? failure.cause : undefined;
  }
}
