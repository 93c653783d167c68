import { type Clock, sleep } from "@bulrush/base";

/** Reviews may run for this long without a pause. Beyond that, each is followed by a pause of its own length. */
const BURST_MS = 100;

/**
 * Runs reviews one at a time, taking turns between namespaces, and leaves at least half of the event loop's time to
 * the streams. The caller bounds the queue by canceling the reviews of closed connections.
 *
 * Invariant: `#drain` runs exactly while `#waiting` has entries.
 */
export class ReviewQueue {
  readonly #clock: Clock;
  readonly #yieldToEventLoop: () => Promise<void>;
  readonly #waiting = new Map<string, Set<() => void>>();
  /** The monotonic time before which no review starts. */
  #resumeAtMs = -Infinity;

  constructor(clock: Clock, yieldToEventLoop: () => Promise<void>) {
    this.#clock = clock;
    this.#yieldToEventLoop = yieldToEventLoop;
  }

  /** Calls `job`, which must not throw, in the namespace's turn. The result cancels it, and is true if it was waiting. */
  add(namespace: string, job: () => void): () => boolean {
    const isIdle = this.#waiting.size === 0;
    const jobs = this.#waiting.get(namespace) ?? new Set();
    this.#waiting.set(namespace, jobs.add(job));
    if (isIdle) void this.#drain();
    return () => jobs.delete(job);
  }

  async #drain(): Promise<void> {
    const clock = this.#clock;
    // A Map's iterator also visits the entries that are added or reinserted meanwhile.
    for (const [namespace, jobs] of this.#waiting) {
      const startMs = clock.monotonicMs();
      const [job] = jobs;
      if (job !== undefined && jobs.delete(job)) job();
      const endMs = clock.monotonicMs();
      this.#resumeAtMs = Math.max(this.#resumeAtMs, startMs - 2 * BURST_MS) + 2 * (endMs - startMs);
      await (this.#resumeAtMs > endMs ? sleep(clock, this.#resumeAtMs - endMs) : this.#yieldToEventLoop());
      this.#waiting.delete(namespace);
      if (jobs.size > 0) this.#waiting.set(namespace, jobs);
    }
  }
}
