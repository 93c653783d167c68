/**
 * Under load, Typha pauses after sending each batch of updates to its clients, to leave time for other work. This is
 * the ratio of the pause to the time spent sending.
 */
const PAUSE_RATIO = 3 / 5;
/**
 * Updates are too sparse to benefit from batching once the mean interval between them reaches this threshold. The unit
 * is the time needed to send one batch to all clients.
 */
const SPARSE_FAN_OUTS = 4 / 3;
/** Weight of a new sample in the moving average of the update interval. */
const MEAN_WEIGHT = 1 / 8;
/** Cap on the measured time between datastore updates, so that an idle period does not dominate the moving average. */
const MAX_INTERVAL_MS = 1000;
/** Maximum time that batching may delay an update. */
const MAX_WAIT_MS = 100;
/** Timer resolution. Shorter delays are rounded down to zero. */
const MIN_WAIT_MS = 1;

/**
 * Computes how long to batch updates before publishing them. An idle server publishes immediately. A socket write costs
 * about the same for one update as for ten, so under load the next publish waits for the previous fan-out plus a pause.
 * Fan-outs then use at most 5/8 of the time.
 *
 * ```
 *   publish |== fan-out ==|-- pause --| publish |== fan-out ==|-- pause --|   idle   | immediate publish
 *           |<----- flush window ---->|
 * ```
 * The window starts at the previous publish. The pause is omitted if updates are sparse, because it would add latency
 * with little batching. All times are monotonic milliseconds supplied by the caller.
 */
export class FlushWindow {
  #fanOutMs = 0;
  #publishedMs = Number.NEGATIVE_INFINITY;
  #changedMs = Number.NEGATIVE_INFINITY;
  /** Moving average of the interval between updates. */
  #meanIntervalMs = MAX_INTERVAL_MS;

  /** Current minimum interval between publishes, or 0 if updates are not delayed. */
  get windowMs(): number {
    const isSparse = this.#meanIntervalMs >= this.#fanOutMs * SPARSE_FAN_OUTS;
    const windowMs = isSparse ? this.#fanOutMs : this.#fanOutMs * (1 + PAUSE_RATIO);
    return windowMs < MIN_WAIT_MS ? 0 : windowMs;
  }

  /** Records the arrival of one or more updates. Call before `waitMs`. */
  onChange(nowMs: number): void {
    const intervalMs = Math.min(nowMs - this.#changedMs, MAX_INTERVAL_MS);
    this.#meanIntervalMs += (intervalMs - this.#meanIntervalMs) * MEAN_WEIGHT;
    this.#changedMs = nowMs;
  }

  /** Returns how long to delay an update that arrives now. 0 means publish immediately. */
  waitMs(nowMs: number): number {
    const remainingMs = this.#publishedMs + this.windowMs - nowMs;
    return remainingMs < MIN_WAIT_MS ? 0 : Math.min(remainingMs, MAX_WAIT_MS);
  }

  onPublish(nowMs: number): void {
    this.#publishedMs = nowMs;
  }

  /** Records how long the latest batch of updates took from being published until it was written to every client. */
  onFanOut(durationMs: number): void {
    this.#fanOutMs = durationMs;
  }
}
