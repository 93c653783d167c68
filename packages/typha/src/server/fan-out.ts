import type { Clock } from "@bulrush/base";

/** A client session that is notified of new breadcrumbs. */
export interface FanOutTarget {
  pump(): void;
}

/** Number of clients notified per event loop iteration, which takes about 1 ms. */
const BATCH_SIZE = 128;

/**
 * Notifies the clients of one syncer type of new breadcrumbs. Each round yields between batches of clients, so that
 * timers and acknowledgments are not starved. Publishes during a round are coalesced into one more round.
 *
 * Invariant: at most one round runs at a time.
 */
export class FanOut {
  readonly #clock: Clock;
  readonly #defer: (callback: () => void) => void;
  readonly #targets: () => Iterable<FanOutTarget>;
  readonly #onRound: (durationMs: number) => void;
  #running = false;
  #needsAnotherRound = false;

  /**
   * @param targets Returns the clients to notify. The collection may change during a round.
   * @param onRound Receives the duration of each round, up to the notification of the last client.
   */
  constructor(
    clock: Clock,
    defer: (callback: () => void) => void,
    targets: () => Iterable<FanOutTarget>,
    onRound: (durationMs: number) => void,
  ) {
    this.#clock = clock;
    this.#defer = defer;
    this.#targets = targets;
    this.#onRound = onRound;
  }

  onPublish(): void {
    if (this.#running) this.#needsAnotherRound = true;
    else this.#startRound();
  }

  #startRound(): void {
    this.#running = true;
    this.#needsAnotherRound = false;
    this.#notifyBatch(this.#targets()[Symbol.iterator](), this.#clock.monotonicMs());
  }

  #notifyBatch(targets: Iterator<FanOutTarget>, startMs: number): void {
    for (let i = 0; i < BATCH_SIZE; i++) {
      const target = targets.next();
      if (target.done === true) {
        this.#endRound(startMs);
        return;
      }
      target.value.pump();
    }
    this.#defer(() => this.#notifyBatch(targets, startMs));
  }

  #endRound(startMs: number): void {
    this.#running = false;
    this.#onRound(this.#clock.monotonicMs() - startMs);
    if (this.#needsAnotherRound) this.#startRound();
  }
}
