import { type CancelTimer, type Clock, Throttle } from "@bulrush/base";

/** A healthy server delivers a write within milliseconds. */
const OVERDUE_AFTER_MS = 3000;
/** By this time, a silent server has timed out, and a stale one has said so. */
const GIVE_UP_AFTER_MS = 120_000;
const CHECK_INTERVAL_MS = 1000;
/** If the API server is slow, every server is late. After a burst, a client asks one other server per interval. */
const SEARCH_BURST = 3;
const SEARCH_INTERVAL_MS = 8000;

interface ExpectedPodsOptions {
  readonly clock: Clock;
  /** Returns the revision of pods that the stream has reached. */
  readonly position: () => bigint;
  /** Returns whether the client could look for another server now. */
  readonly canSearch: () => boolean;
  /** Looks for a server that has `overdueRevision`. */
  readonly search: () => void;
}

/**
 * A new pod has no network until the stream delivers it, and a server that hangs or has lost the datastore looks like
 * a quiet one for half a minute. This class tracks the writes that the consumer knows to exist, and starts a search for
 * another server while one is overdue.
 */
export class ExpectedPods {
  readonly #options: ExpectedPodsOptions;
  readonly #expected = new Set<{ readonly revision: bigint; readonly sinceMs: number }>();
  readonly #searches: Throttle;
  #cancelCheck: CancelTimer | undefined;

  constructor(options: ExpectedPodsOptions) {
    this.#options = options;
    this.#searches = new Throttle(options.clock.monotonicMs(), SEARCH_BURST, SEARCH_INTERVAL_MS, SEARCH_BURST);
  }

  /** The lowest revision that the stream should have reached by now and has not, if any. */
  get overdueRevision(): bigint | undefined {
    const { clock, position } = this.#options;
    const reached = position();
    let lowest: bigint | undefined;
    for (const { revision, sinceMs } of this.#expected) {
      const isOverdue = revision > reached && clock.monotonicMs() - sinceMs >= OVERDUE_AFTER_MS;
      if (isOverdue && (lowest === undefined || revision < lowest)) lowest = revision;
    }
    return lowest;
  }

  /** See `SyncClient.expectPod`. */
  add(revision: bigint = this.#options.position() + 1n): () => void {
    const expected = { revision, sinceMs: this.#options.clock.monotonicMs() };
    this.#expected.add(expected);
    this.#scheduleCheck();
    return () => void this.#expected.delete(expected);
  }

  stop(): void {
    this.#cancelCheck?.();
  }

  #scheduleCheck(): void {
    this.#cancelCheck ??= this.#options.clock.after(CHECK_INTERVAL_MS, () => this.#check());
  }

  #check(): void {
    const { clock, canSearch, search } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#cancelCheck = undefined;
    for (const expected of this.#expected)
      if (nowMs - expected.sinceMs >= GIVE_UP_AFTER_MS) this.#expected.delete(expected);
    if (this.#expected.size > 0) this.#scheduleCheck();
    if (this.overdueRevision === undefined || !canSearch()) return;
    const waitMs = this.#searches.take(nowMs);
    if (waitMs === 0) search();
  }
}
