import type { Breadcrumb } from "./breadcrumb.ts";

const TRACKED_BREADCRUMBS = 4096;

/**
 * The times of a cache's recent breadcrumbs, from which acknowledgments get their latency. Keeping the breadcrumbs
 * themselves would keep their snapshots in memory. Times are Unix milliseconds.
 *
 * Invariant: the slot of a sequence number from `#oldest` to `#newest` is that number modulo TRACKED_BREADCRUMBS.
 */
export class ChangeTimes {
  readonly #publishedAtMs = new Float64Array(TRACKED_BREADCRUMBS);
  /** NaN for a breadcrumb that is not a latency sample. */
  readonly #seenAtMs = new Float64Array(TRACKED_BREADCRUMBS).fill(Number.NaN);
  #newest = 0;

  /** Records the next breadcrumb. Those of the initial sync, and those without deltas, are not latency samples. */
  add({ sequence, timestampMs, seenAtMs, deltas }: Breadcrumb, isInitialSync: boolean): void {
    this.#newest = sequence;
    this.#publishedAtMs[sequence % TRACKED_BREADCRUMBS] = timestampMs;
    this.#seenAtMs[sequence % TRACKED_BREADCRUMBS] = isInitialSync || deltas.length === 0 ? Number.NaN : seenAtMs;
  }

  /**
   * Returns when a breadcrumb was published, or undefined if it does not exist yet. For one that is no longer tracked,
   * returns the oldest tracked time, which gives a lower bound of its age.
   */
  publishedAtMs(sequence: number): number | undefined {
    if (sequence > this.#newest) return undefined;
    return this.#publishedAtMs[Math.max(sequence, this.#oldest) % TRACKED_BREADCRUMBS];
  }

  /** Returns when a breadcrumb's newest delta arrived from the syncer, or undefined unless it is a tracked sample. */
  seenAtMs(sequence: number): number | undefined {
    if (sequence < this.#oldest || sequence > this.#newest) return undefined;
    const atMs = this.#seenAtMs[sequence % TRACKED_BREADCRUMBS];
    return Number.isNaN(atMs) ? undefined : atMs;
  }

  get #oldest(): number {
    return this.#newest - TRACKED_BREADCRUMBS + 1;
  }
}
