import type { SyncStatus } from "@bulrush/model";
import type { Snapshot } from "./snapshot.ts";
import type { Entry } from "./trie.ts";

/**
 * One step in the history of a stream. A client reads the snapshot of one breadcrumb, then follows `next` and applies
 * the deltas. Its send queue is therefore a single pointer, and a slow client never blocks the publisher.
 *
 * Invariant: `next.snapshot` equals `snapshot` with `next.deltas` applied. Only `next` changes, and only once.
 */
export interface Breadcrumb {
  /** Position in the breadcrumb chain. Starts at 0 for the empty cache and has no gaps. */
  readonly sequence: number;
  /** The sync status after this breadcrumb's deltas are applied. */
  readonly status: SyncStatus;
  /** The full contents of the cache at this sequence number. */
  readonly snapshot: Snapshot;
  /** The changes since the previous breadcrumb, in order. Empty if only the status changed. */
  readonly deltas: readonly Entry[];
  /** The next breadcrumb, or undefined while this breadcrumb is the newest. */
  readonly next: Breadcrumb | undefined;

  /** Returns the deltas as a frame of the full stream. It is encoded once and shared, so it must not be modified. */
  readonly frame: () => Buffer;
  /** Unix time at which Typha's cache published this batch of updates. */
  readonly timestampMs: number;
  /** Unix time at which the newest delta arrived from the syncer. */
  readonly seenAtMs: number;
  /**
   * Estimated total size of all breadcrumbs up to this one. A client that is still at this breadcrumb keeps
   * `head.offsetBytes - offsetBytes` bytes in memory.
   */
  readonly offsetBytes: number;
}
