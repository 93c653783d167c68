import type { SyncStatus, Update } from "@bulrush/model";
import { ProtoError, type SyncerType } from "@bulrush/proto";
import type { Breadcrumb } from "./breadcrumb.ts";
import { ChangeTimes } from "./change-times.ts";
import { MAX_FRAME_BYTES, withLifetime } from "./frames.ts";
import { Snapshot } from "./snapshot.ts";
import {
  type EncodedSnapshot,
  type SnapshotCounters,
  SnapshotEncoder,
  type SnapshotEncoderOptions,
} from "./snapshot-encoder.ts";

export interface SnapshotCacheOptions extends SnapshotEncoderOptions {
  readonly syncer: SyncerType;
  /** Identifies this cache instance. Sequence numbers from different instances are not comparable. */
  readonly epoch: string;
  /** Unix time in milliseconds at which the cache is created. It becomes the timestamp of the first breadcrumb. */
  readonly nowMs: number;
  /** Maximum number of deltas per breadcrumb. Default 100. */
  readonly maxBatch?: number;
  /**
   * Reports an update that was dropped because clients could not decode it. The key keeps its previous state. This
   * indicates a bug, because conversion replaces such values with their fail-closed form.
   */
  readonly onUnsendable?: (path: string, reason: string) => void;
}

export interface PublishInput {
  readonly updates: readonly Update[];
  /** The cache's sync status once `updates` are applied. If omitted, the status does not change. */
  readonly status?: SyncStatus | undefined;
  /** Current Unix time in milliseconds. */
  readonly nowMs: number;
  /** Unix time at which the newest update arrived from the syncer. Default `nowMs`. */
  readonly seenAtMs?: number;
}

/** The breadcrumbs created by `publish()`, and the number of updates that did not change the cache. */
export interface PublishResult {
  readonly crumbs: readonly Breadcrumb[];
  readonly skipped: number;
}

/** Estimated fixed memory overhead of a breadcrumb, excluding its updates and their encoded bytes. */
const BREADCRUMB_BYTES = 640;

/**
 * The current state and recent history of one syncer type's update stream, stored as a chain of breadcrumbs. The caller
 * supplies the current time and the functions that encode frames and yield to the event loop.
 *
 * ```
 *          slowest client                           head <-- publish()
 *          +-----------+  next  +-----------+  next  +-----------+
 *          | deltas    | -----> | deltas    | -----> | deltas    |    one shared frame each
 *          | snapshot  |        | snapshot  |        | snapshot  |    encoded on demand
 *          +-----+-----+        +-----+-----+        +-----+-----+
 *                +------------ shared trie nodes ----------+
 * ```
 * The cache does not track clients. A breadcrumb is garbage collected once all clients have passed it.
 */
export class SnapshotCache {
  readonly syncer: SyncerType;
  readonly epoch: string;
  /** Running totals for metrics. Only the cache modifies them. */
  readonly counters: { updates: number; skipped: number; readonly snapshots: SnapshotCounters };
  readonly times: ChangeTimes = new ChangeTimes();
  readonly #options: SnapshotCacheOptions;
  readonly #encoder: SnapshotEncoder;
  readonly #listeners = new Set<(head: Breadcrumb) => void>();
  #head: Omit<Breadcrumb, "next"> & { next: Breadcrumb | undefined };
  #wasInSync = false;

  constructor(options: SnapshotCacheOptions) {
    this.syncer = options.syncer;
    this.epoch = options.epoch;
    this.#options = options;
    this.#encoder = new SnapshotEncoder(options, () => this.#head);
    this.counters = { updates: 0, skipped: 0, snapshots: this.#encoder.counters };
    this.#head = {
      sequence: 0,
      status: "wait-for-ready",
      snapshot: Snapshot.EMPTY,
      deltas: [],
      next: undefined,
      frame: () => Buffer.alloc(0),
      timestampMs: options.nowMs,
      seenAtMs: options.nowMs,
      offsetBytes: 0,
    };
  }

  /** The newest breadcrumb. */
  get head(): Breadcrumb {
    return this.#head;
  }

  /** Whether the stream has been in sync at least once. */
  get wasInSync(): boolean {
    return this.#wasInSync;
  }

  /**
   * Appends the updates to the cache's history in batches (breadcrumbs), then calls the listeners once. Only the last
   * batch has the new sync status, so clients never see in-sync before they have all the updates.
   */
  publish(input: PublishInput): PublishResult {
    const { updates } = input;
    const { maxBatch = 100 } = this.#options;
    const before = this.#head;
    let start = 0;
    for (; start + maxBatch < updates.length; start += maxBatch)
      this.#appendBatch({ ...input, updates: updates.slice(start, start + maxBatch), status: undefined });
    this.#appendBatch({ ...input, updates: updates.slice(start) });

    const crumbs: Breadcrumb[] = [];
    for (let crumb = before.next; crumb !== undefined; crumb = crumb.next) crumbs.push(crumb);
    const skipped = crumbs.reduce((rest, { deltas }) => rest - deltas.length, updates.length);
    this.counters.updates += updates.length;
    this.counters.skipped += skipped;
    if (crumbs.length > 0) for (const listener of this.#listeners) listener(this.#head);
    return { crumbs, skipped };
  }

  /** Encodes a snapshot that includes all updates published so far. */
  encodeSnapshot(): Promise<EncodedSnapshot> {
    return this.#encoder.encode();
  }

  /** Calls `listener` after each publish that created breadcrumbs. Returns a function that unsubscribes. */
  onPublish(listener: (head: Breadcrumb) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Appends one breadcrumb. If the updates do not fit in a frame, splits them in half and retries each half. */
  #appendBatch(input: PublishInput): void {
    const { updates } = input;
    try {
      const crumb = this.#createNext(input);
      if (crumb !== undefined) this.#append(crumb);
    } catch (error) {
      if (!(error instanceof ProtoError) || updates[0] === undefined) throw error;
      const middle = Math.ceil(updates.length / 2);
      if (updates.length === 1) this.#options.onUnsendable?.(updates[0].path, error.message);
      else this.#appendBatch({ ...input, updates: updates.slice(0, middle), status: undefined });
      // The second half carries the status, so it is appended even if it is empty.
      this.#appendBatch({ ...input, updates: updates.slice(middle) });
    }
  }

  /** Builds the next breadcrumb without modifying the cache. Returns undefined if nothing changed. */
  #createNext({ updates, status = this.#head.status, nowMs, seenAtMs = nowMs }: PublishInput): Breadcrumb | undefined {
    const { encodeFrame } = this.#options;
    const head = this.#head;
    const { snapshot, deltas, unsharedBytes } = head.snapshot.apply(updates, this.syncer === "felix");
    if (deltas.length === 0 && status === head.status) return undefined;

    const bytes = deltas.reduce((sum, delta) => sum + delta.bytes, 0);
    if (deltas.length > 1 && bytes > MAX_FRAME_BYTES)
      throw new ProtoError("PROTO_TOO_BIG", "The deltas do not fit in one frame");
    const sequence = head.sequence + 1;
    const encode = (): Buffer =>
      encodeFrame({ type: "delta", fromSequence: sequence - 1, sequence, kvs: deltas.map(withLifetime), seenAtMs });
    // Encoding also proves that clients can decode the values, which must be known before they enter the cache.
    const isSureToEncode = bytes <= MAX_FRAME_BYTES && updates.every(hasFixedShape);
    let encoded = isSureToEncode ? undefined : encode();
    const frame = (): Buffer => (encoded ??= encode());

    // A frame has about half the size of its values in memory.
    const offsetBytes = head.offsetBytes + BREADCRUMB_BYTES + (encoded?.length ?? bytes >> 1) + unsharedBytes;
    return { sequence, status, snapshot, deltas, next: undefined, frame, timestampMs: nowMs, seenAtMs, offsetBytes };
  }

  #append(crumb: Breadcrumb): void {
    this.#head.next = crumb;
    this.#head = crumb;
    this.#wasInSync ||= crumb.status === "in-sync";
    this.times.add(crumb, !this.#wasInSync);
    this.#encoder.expire();
  }
}

/** Whether an update is of a kind that changes with every pod, and whose schema admits only values that encode. */
function hasFixedShape({ key }: Update): boolean {
  if (key.type === "Resource") return key.kind === "KubernetesEndpointSlice";
  return key.type === "WorkloadEndpoint" || key.type === "Block";
}
