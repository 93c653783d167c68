import { type Clock, maxOf, minOf } from "@bulrush/base";
import {
  type Backlog,
  type DatastoreDriver,
  datastoreCodeOf,
  type ListPage,
  type WatchEvent,
  type WatchStream,
} from "@bulrush/datastore";
import { revisionNumber } from "@bulrush/proto";
import type { RevisionState } from "../server/sync-server.ts";

/**
 * Time after which a datastore event is assumed to have reached the cache. A watch that restarted without an error is
 * assumed to have caught up after the same time.
 */
const SETTLE_MS = 1000;
/**
 * Maximum time that a watch counts as lagging after it restarts from an error. It stops lagging earlier if it reaches
 * the newest revision of the other kinds.
 */
const CATCH_UP_MS = 10_000;
/** Time resolution of the datastore revision history. Revisions seen within this interval share one history entry. */
const GRANULARITY_MS = 100;

/**
 * Tracks the datastore revision that a syncer has reached by observing its lists and watches. The file datastore is not
 * tracked, because its revisions are local to each replica.
 *
 * Invariants:
 * - `#recent` has the revisions of the last second in ascending order; `#settled` is the highest earlier revision.
 * - `#interrupted` has the kinds that are being listed, or whose last list or watch failed or whose watch ended.
 * - `#failed` has the interrupted kinds whose watch ended with an error.
 * - `#lagging` maps each kind whose watch restarted after an error to its catch-up deadline.
 */
export class RevisionTracker {
  readonly #clock: Clock;
  readonly #interrupted = new Set<string>();
  readonly #failed = new Set<string>();
  readonly #lagging = new Map<string, number>();
  #recoveredAtMs = Number.NEGATIVE_INFINITY;
  #settled = 0;
  #recent: { readonly atMs: number; revision: number }[] = [];
  #isComparable = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns the revision that the cache has reached, or undefined if revisions are not comparable between replicas.
   *
   * @param backlogs The events that the syncer has read but still holds. The revision stays below all of them.
   */
  state(backlogs: readonly Backlog[] = []): RevisionState | undefined {
    if (!this.#isComparable) return undefined;
    this.#settle();
    const nowMs = this.#clock.monotonicMs();
    for (const [kind, untilMs] of this.#lagging) if (nowMs >= untilMs) this.#markCaughtUp(kind, untilMs);
    const isCaughtUp =
      this.#interrupted.size === 0 && this.#lagging.size === 0 && nowMs - this.#recoveredAtMs >= SETTLE_MS;
    if (backlogs.length === 0) return { revision: this.#settled, isCaughtUp };
    const revision = Math.min(this.#settled, minOf(backlogs.map((backlog) => numberOf(backlog.revision) - 1)));
    return { revision, isCaughtUp, heldMs: maxOf(backlogs.map(({ ageMs }) => ageMs)) };
  }

  /** Returns whether a kind's watch is interrupted, or may still be catching up after an error. */
  isBehind(kind: string): boolean {
    return this.#interrupted.has(kind) || this.#clock.monotonicMs() < (this.#lagging.get(kind) ?? 0);
  }

  /** Wraps `driver` to record the revisions that it reads. Use the result only for the kinds of one syncer. */
  observe(driver: DatastoreDriver): DatastoreDriver {
    if (driver.type === "file") return driver;
    this.#isComparable = true;
    return {
      type: driver.type,
      ...(driver.usePodCIDR !== undefined && { usePodCIDR: driver.usePodCIDR }),
      list: (request) => this.#list(request.kind, driver.list(request)),
      watch: async (request) => {
        try {
          const stream = await driver.watch(request);
          if (this.#failed.has(request.kind)) {
            this.#lagging.set(request.kind, this.#clock.monotonicMs() + CATCH_UP_MS);
          }
          this.#markRecovered(request.kind);
          return this.#wrapWatch(request.kind, stream);
        } catch (error) {
          // A resource kind that cannot be watched is polled instead, so its updates do not count as interrupted.
          const code = datastoreCodeOf(error);
          if (code !== "DATASTORE_NOT_SUPPORTED" && code !== "DATASTORE_NOT_FOUND") this.#interrupted.add(request.kind);
          throw error;
        }
      },
      probe: (kind, signal) => driver.probe(kind, signal),
      problems: () => driver.problems(),
      close: () => driver.close(),
    };
  }

  async *#list(kind: string, pages: AsyncIterable<ListPage>): AsyncIterable<ListPage> {
    this.#interrupted.add(kind);
    let revision = "";
    try {
      for await (const page of pages) {
        yield page;
        ({ revision } = page);
      }
    } catch (error) {
      // If the API server does not serve this resource kind, Typha cannot have missed any updates to it.
      if (datastoreCodeOf(error) === "DATASTORE_NOT_FOUND") this.#markRecovered(kind);
      throw error;
    }
    this.#lagging.delete(kind);
    this.#markRecovered(kind);
    this.#record(revision);
  }

  #wrapWatch(kind: string, stream: WatchStream): WatchStream {
    return {
      next: async () => {
        try {
          const events = await stream.next();
          if (events === undefined) this.#interrupted.add(kind);
          for (const event of events ?? []) {
            if (event.type === "error") this.#fail(kind);
            else this.#record(revisionOf(event), kind);
          }
          return events;
        } catch (error) {
          this.#fail(kind);
          throw error;
        }
      },
      wasDisconnected: () => stream.wasDisconnected?.() ?? false,
      close: () => stream.close(),
    };
  }

  #fail(kind: string): void {
    this.#interrupted.add(kind);
    this.#failed.add(kind);
  }

  #markRecovered(kind: string): void {
    this.#failed.delete(kind);
    if (this.#interrupted.delete(kind)) this.#recoveredAtMs = this.#clock.monotonicMs();
  }

  /** Records a datastore revision that the syncer observed. */
  #record(text: string, kind?: string): void {
    const revision = numberOf(text);
    this.#settle();
    if (kind !== undefined && revision >= this.#newest()) this.#markCaughtUp(kind, this.#clock.monotonicMs());
    const last = this.#recent.at(-1);
    if (revision <= this.#newest()) return;
    const atMs = this.#clock.monotonicMs();
    if (last !== undefined && atMs - last.atMs < GRANULARITY_MS) last.revision = revision;
    else this.#recent.push({ atMs, revision });
  }

  /** Records that the watch of a lagging resource kind has caught up. */
  #markCaughtUp(kind: string, atMs: number): void {
    if (this.#lagging.delete(kind)) this.#recoveredAtMs = Math.max(this.#recoveredAtMs, atMs);
  }

  #newest(): number {
    return this.#recent.at(-1)?.revision ?? this.#settled;
  }

  #settle(): void {
    const untilMs = this.#clock.monotonicMs() - SETTLE_MS - GRANULARITY_MS;
    for (let first = this.#recent[0]; first !== undefined && first.atMs <= untilMs; first = this.#recent[0]) {
      this.#settled = first.revision;
      this.#recent.shift();
    }
  }
}

/** For a composite revision such as "12/345", returns the lowest number, which every underlying watch has reached. */
function numberOf(revision: string): number {
  return minOf(revision.split("/").map((part) => revisionNumber(part) ?? 0));
}

function revisionOf(event: WatchEvent): string {
  switch (event.type) {
    case "added":
    case "modified":
      return event.revision ?? event.item.revision;
    case "error":
      return "";
    default:
      return event.revision;
  }
}
