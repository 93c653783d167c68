import { getOrInsert, must } from "@bulrush/base";

/** The waiting items of one owner, and the virtual time in milliseconds at which its next item starts. */
interface Backlog<T> {
  readonly entries: { readonly item: T; readonly bytes: number }[];
  bytes: number;
  startMs: number;
}

/**
 * Shares processing time equally between owners, by start-time fair queuing (Goyal, Vin and Cheng, 1996). An owner
 * that has used no time recently goes ahead of those that have. The items of one owner stay in order.
 */
export class StartTimeFairQueue<T> {
  readonly #maxBytes: number;
  /** Invariant: no backlog is empty. */
  readonly #backlogs = new Map<string, Backlog<T>>();
  /** The virtual time at which each owner's last item ended, if that time has not yet come. */
  readonly #finishMs = new Map<string, number>();
  #bytes = 0;
  #virtualMs = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#backlogs.size === 0;
  }

  /** Adds an item. Returns the items that no longer fit, which are the newest ones of the largest backlogs. */
  push(owner: string, item: T, bytes: number): T[] {
    const startMs = this.#finishMs.get(owner) ?? this.#virtualMs;
    const backlog = getOrInsert(this.#backlogs, owner, () => ({ entries: [], bytes: 0, startMs }));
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
    const [owner, backlog] = next;
    this.#virtualMs = backlog.startMs;
    backlog.startMs += handle(this.#take(next, "shift"));
    // Without this record, an owner that queues one item at a time would never be charged.
    this.#finishMs.set(owner, backlog.startMs);
    for (const [other, finishMs] of this.#finishMs)
      if (this.isEmpty || finishMs <= this.#virtualMs) this.#finishMs.delete(other);
  }

  /** Removes items from the front of each backlog for as long as they satisfy `isLate`. Returns their number. */
  discardWhile(isLate: (item: T) => boolean): number {
    let count = 0;
    for (const entry of this.#backlogs) {
      const { entries } = entry[1];
      for (; entries[0] !== undefined && isLate(entries[0].item); count++) this.#take(entry, "shift");
    }
    return count;
  }

  #lowest(rank: (backlog: Backlog<T>) => number): [string, Backlog<T>] {
    let lowest: [string, Backlog<T>] | undefined;
    for (const entry of this.#backlogs) if (lowest === undefined || rank(entry[1]) < rank(lowest[1])) lowest = entry;
    return must(lowest, "a backlog");
  }

  #take([owner, backlog]: [string, Backlog<T>], end: "pop" | "shift"): T {
    const { bytes, item } = must(backlog.entries[end](), "a queued item");
    backlog.bytes -= bytes;
    this.#bytes -= bytes;
    if (backlog.entries.length === 0) this.#backlogs.delete(owner);
    return item;
  }
}
