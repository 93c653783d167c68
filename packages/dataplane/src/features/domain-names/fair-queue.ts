import { must } from "@bulrush/base";

/** The waiting items of one owner, and the virtual time in milliseconds at which its next item starts. */
interface Backlog<T> {
  readonly entries: { readonly item: T; readonly bytes: number }[];
  bytes: number;
  startMs: number;
}

/**
 * Shares processing time equally between owners, by start-time fair queuing (Goyal, Vin and Cheng, 1996). An owner
 * without a backlog goes ahead of those that have used time. The items of one owner stay in order.
 */
export class FairQueue<T> {
  readonly #maxBytes: number;
  /** Invariant: no backlog is empty. */
  readonly #backlogs = new Map<string, Backlog<T>>();
  #bytes = 0;
  #virtualMs = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.#backlogs.size === 0;
  }

  /** Adds an item. Returns the items that no longer fit, which are the newest ones of the largest backlogs. */
  push(owner: string, item: T, bytes: number): T[] {
    const backlog = this.#backlogs.get(owner) ?? { entries: [], bytes: 0, startMs: this.#virtualMs };
    this.#backlogs.set(owner, backlog);
    backlog.entries.push({ item, bytes });
    backlog.bytes += bytes;
    this.#bytes += bytes;
    const evicted: T[] = [];
    while (this.#bytes > this.#maxBytes)
      evicted.push(
        this.#take(
          this.#lowest((other) => -other.bytes),
          "pop",
        ),
      );
    return evicted;
  }

  /** Passes the next item to `handle`, which returns the time that it took in milliseconds. Throws if there is none. */
  serve(handle: (item: T) => number): void {
    const next = this.#lowest(({ startMs }) => startMs);
    const [, backlog] = next;
    this.#virtualMs = backlog.startMs;
    backlog.startMs += handle(this.#take(next, "shift"));
  }

  #lowest(rank: (backlog: Backlog<T>) => number): [string, Backlog<T>] {
    return this.#backlogs.entries().reduce((best, other) => (rank(other[1]) < rank(best[1]) ? other : best));
  }

  #take([owner, backlog]: [string, Backlog<T>], end: "pop" | "shift"): T {
    const { bytes, item } = must(backlog.entries[end](), "a queued item");
    backlog.bytes -= bytes;
    this.#bytes -= bytes;
    if (backlog.entries.length === 0) this.#backlogs.delete(owner);
    return item;
  }
}
