import type { Clock } from "@bulrush/base";

/** A client session that is notified of new breadcrumbs. */
interface FanOutTarget {
  pump(): void;
}

/** Number of clients notified per event loop iteration, which takes about 1 ms. */
const BATCH_SIZE = 128;

/**
 * Returns a function that notifies the clients of one syncer type of new breadcrumbs. Each round yields between batches
 * of clients, so that timers and acknowledgments are not starved. Calls during a round are coalesced into one more round.
 *
 * Invariant: at most one round runs at a time.
 *
 * @param targets Returns the clients to notify. The collection may change during a round.
 * @param onRound Receives the duration of each round, up to the notification of the last client.
 */
export function createFanOut(
  clock: Clock,
  defer: (callback: () => void) => void,
  targets: () => Iterable<FanOutTarget>,
  onRound: (durationMs: number) => void,
): () => void {
  let isRunning = false;
  let needsAnotherRound = false;

  function fanOut(): void {
    needsAnotherRound = isRunning;
    if (isRunning) return;
    isRunning = true;
    notifyBatch(targets()[Symbol.iterator](), clock.monotonicMs());
  }

  function notifyBatch(remaining: Iterator<FanOutTarget>, startMs: number): void {
    for (let i = 0; i < BATCH_SIZE; i++) {
      const target = remaining.next();
      if (target.done === true) return endRound(startMs);
      target.value.pump();
    }
    defer(() => notifyBatch(remaining, startMs));
  }

  function endRound(startMs: number): void {
    isRunning = false;
    onRound(clock.monotonicMs() - startMs);
    if (needsAnotherRound) fanOut();
  }

  return fanOut;
}
