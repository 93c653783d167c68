import { type CancelTimer, type Clock, getOrInsert, pushAll, Throttle } from "@bulrush/base";
import { AddressLog, ScopeIndex, type StreamPart, type Subscription } from "@bulrush/calc";
import { formatKey, sameValue } from "@bulrush/model";
import { type AddressChange, type KindPosition, type KV, MAX_ADDRESS_CHANGES, type ScopeRequest } from "@bulrush/proto";
import type { Breadcrumb } from "../cache/breadcrumb.ts";
import { encodeInFrames, encodeSharedFrame, encodeSnapshotFrames } from "../cache/frames.ts";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import type { Opening } from "../server/opening.ts";
import { churnedNodes } from "../server/pod-churn.ts";
import { type Batch, estimateFrameBytes, toBatches } from "./batches.ts";
import { type LazyFrames, ScopedCursor, type Span } from "./scoped-cursor.ts";
import { WorkQueue } from "./work-queue.ts";

/** Address changes and cluster counts wake every node, so after a burst they are sent once per interval. */
const BROADCAST_BURST = 10;
const BROADCAST_INTERVAL_MS = 1000;
/** Interval of the work that no breadcrumb triggers: delayed broadcasts, changed requests and pruning. */
const TICK_MS = 100;
const PRUNED_KEYS_PER_TICK = 2000;
/** A node's changes to its request are costly, so after a burst one is applied per interval. */
const REQUEST_BURST = 5;
const REQUEST_INTERVAL_MS = 2000;
/** A change with more KVs for a node is encoded as the node reads it, so that it does not delay the other nodes. */
const MAX_EAGER_KVS = 256;
/** Pod churn changes at most this many of a node's KVs at a time. A larger delta is worth compressing. */
const MAX_CHURN_KVS = 4;
const COUNTS_PATH = formatKey({ type: "ClusterCounts" });

interface Client {
  readonly node: string;
  readonly cursor: ScopedCursor;
  readonly subscription: Subscription;
  readonly requests: Throttle;
}

/**
 * Follows the breadcrumb chain of the `felix` cache, and queues for each connected node the frames of its scope.
 *
 * ```
 *  breadcrumbs --> ScopeIndex --KVs per node--> one frame per distinct batch --+--> ScopedCursor, per connection
 *                      +--> AddressLog, counts --> one frame for all nodes ----+
 * ```
 * Invariant: between calls, `#crumb` is the cache's head and `#parts` is empty.
 */
export class ScopedStreams {
  /** Called when frames were queued without a new breadcrumb. */
  onQueued: () => void = () => {};
  /** Whether the datastore is Kubernetes. Set it before the cache is in sync. */
  isKubernetes = false;
  readonly #cache: SnapshotCache;
  readonly #clock: Clock;
  /** Opens and closes the streams, so that a burst of connections does not delay the updates of connected nodes. */
  readonly #work: WorkQueue;
  readonly #maxMessageKVs: number;
  readonly #addresses = new AddressLog();
  readonly #index = new ScopeIndex({
    isKubernetes: () => this.isKubernetes,
    onWorkload: (old, next) => this.#addresses.onWorkload(old, next, this.#wasInSync ? this.#clock.nowMs() : undefined),
  });
  readonly #clients = new Set<Client>();
  /** Replaced after each use, because a cleared map would keep its lists alive until a major collection. */
  #parts = new Map<Client, StreamPart[]>();
  /** The requests that have not been applied. */
  readonly #requests = new Map<Client, ScopeRequest>();
  readonly #broadcasts: Throttle;
  #crumb: Breadcrumb;
  #wasInSync = false;
  /** Only an ack beyond this sequence number shows that a node has received the last broadcast of a release. */
  #releasedAfter = 0;
  /** The cluster counts as last broadcast. */
  #counts: KV | undefined;
  /** The next tick. After `stop`, its time is -Infinity, so that no other is scheduled. */
  #tick: { readonly atMs: number; readonly cancel?: CancelTimer } = { atMs: Infinity };

  /**
   * @param cache Must be empty, and must have no other listener that reads the cursors.
   * @param pause Lets more urgent work run between snapshots, and between the parts of a large one.
   */
  constructor(cache: SnapshotCache, clock: Clock, pause: () => Promise<void>, maxMessageKVs: number) {
    this.#cache = cache;
    this.#clock = clock;
    this.#work = new WorkQueue(clock, pause);
    this.#maxMessageKVs = maxMessageKVs;
    this.#crumb = cache.head;
    this.#broadcasts = new Throttle(clock.monotonicMs(), BROADCAST_BURST, BROADCAST_INTERVAL_MS, BROADCAST_BURST);
    cache.onPublish(() => this.#flush());
  }

  /** Records that the cache has every change of a pod up to a datastore revision. */
  onPodRevision(revision: number): void {
    if (this.#wasInSync) this.#addresses.advance(revision);
  }

  /**
   * Starts a node's stream with a snapshot of its scope. The cache must have been in sync. The caller must close the
   * cursor.
   *
   * @param isAbandoned Returns true if the client has left while it waited. The result is then undefined.
   * @param addressesAfter The position after which address changes are repeated.
   */
  open(
    node: string,
    request: ScopeRequest,
    isAbandoned: () => boolean,
    addressesAfter?: KindPosition,
  ): Promise<Opening | undefined> {
    return this.#work.run(() => (isAbandoned() ? undefined : this.#open(node, request, addressesAfter)));
  }

  stop(): void {
    this.#tick.cancel?.();
    this.#tick = { atMs: -Infinity };
  }

  async #open(node: string, request: ScopeRequest, addressesAfter?: KindPosition): Promise<Opening> {
    const client = this.#connect(node);
    const { cursor } = client;
    const { sequence, status, seenAtMs } = this.#crumb;
    client.subscription.request(request);
    const batches = toBatches([...(this.#parts.get(client) ?? []), ...(this.#counts ? [this.#counts] : [])]);
    this.#parts = new Map();
    const missed = addressesAfter === undefined ? [] : this.#addresses.since(addressesAfter);
    const frames: Buffer[] = [];
    let encodedKVs = 0;
    try {
      for (const batch of batches) {
        const newKVs = snapshotFrames.has(batch) ? 0 : batch.length;
        pushAll(frames, snapshotFramesOf(batch));
        encodedKVs += newKVs;
        if (newKVs > 0) await this.#work.pauseIfDue();
      }
    } catch (error) {
      cursor.close();
      throw error;
    }
    const count = countKVs(batches);
    const { snapshots } = this.#cache.counters;
    snapshots[encodedKVs > count / 2 ? "generated" : "reused"]++;
    snapshots.bytes = frames.reduce((sum, { length }) => sum + length, 0);
    pushAll(frames, [
      encodeSharedFrame({ type: "snapshot-end", sequence, count }),
      ...broadcastFrames({ fromSequence: sequence, sequence, seenAtMs }, [], missed),
      encodeSharedFrame({ type: "status", sequence, status }),
    ]);
    return { sequence, frames, cursor };
  }

  #connect(node: string): Client {
    const setScope = (request: ScopeRequest): void => {
      this.#requests.set(client, request);
      this.#scheduleTick();
    };
    const close = (): void => {
      this.#requests.delete(client);
      if (!this.#clients.delete(client)) return;
      void this.#work.run(() => {
        client.subscription.close();
        this.#scheduleTick();
      });
    };
    const client: Client = {
      node,
      cursor: new ScopedCursor(this.#cache, this.#clock.nowMs(), {
        setScope,
        addressPosition: () => this.#addresses.position,
        close,
      }),
      subscription: this.#index.subscribe(node, (part) => {
        if (this.#clients.has(client)) getOrInsert(this.#parts, client, () => []).push(part);
      }),
      requests: new Throttle(this.#clock.monotonicMs(), REQUEST_BURST, REQUEST_INTERVAL_MS, REQUEST_BURST),
    };
    this.#clients.add(client);
    return client;
  }

  /** Applies the new breadcrumbs and requests, and queues the resulting frames. */
  #flush(): void {
    const previous = this.#crumb;
    const crumbs: Breadcrumb[] = [];
    for (let crumb = previous.next; crumb !== undefined; crumb = crumb.next) crumbs.push(crumb);
    for (const { deltas } of crumbs) this.#index.apply(deltas.filter(({ isSameValue }) => !isSameValue));
    const { sequence, seenAtMs } = (this.#crumb = this.#cache.head);
    if (this.#cache.wasInSync && !this.#wasInSync) this.#addresses.finishInitialSync();
    this.#wasInSync = this.#cache.wasInSync;
    const nowMs = this.#clock.monotonicMs();
    for (const [client, request] of this.#requests) {
      if (client.requests.take(nowMs) > 0) continue;
      this.#requests.delete(client);
      client.subscription.request(request);
      client.cursor.isUrgent = true;
    }

    const header = { fromSequence: previous.sequence, sequence, seenAtMs };
    const isDue = this.#hasPendingBroadcast && this.#broadcasts.take(nowMs) === 0;
    const { hasHandover } = this.#addresses;
    const isForAll = isDue || hasHandover;
    const reused = this.#addresses.takeReused();
    const changes = isForAll ? this.#addresses.take(this.#clock.nowMs()) : reused;
    if (changes.some(({ releasedBy }) => releasedBy !== undefined)) this.#releasedAfter = previous.sequence;
    const broadcast =
      isForAll || changes.length > 0 ? broadcastFrames(header, isDue ? this.#takeCounts() : [], changes) : [];
    const span: Span = { ...header, atMs: this.#clock.nowMs() };
    const framesOf = deltaEncoder(header, this.#maxMessageKVs);
    const churn = this.#clients.size === 0 ? [] : crumbs.map(churnedNodes);
    for (const client of broadcast.length > 0 ? this.#clients : this.#parts.keys()) {
      const tail = isForAll || client.cursor.cleanSequence <= this.#releasedAfter ? broadcast : [];
      const parts = this.#parts.get(client);
      if (parts === undefined && tail.length === 0) continue;
      const batches = toBatches(parts ?? []);
      const isBulk = countKVs(batches) > MAX_EAGER_KVS;
      const lazy = batches.map((batch, i) => framesOf(batch, tail.length === 0 && i === batches.length - 1, isBulk));
      const frames = isBulk ? lazy : lazy.flatMap((each) => each.encode());
      // An address with a new owner is urgent, because the node may still have flows of the previous one.
      const isReused = hasHandover || (tail.length > 0 && reused.length > 0);
      client.cursor.isUrgent ||= isReused || churn.some((nodes) => nodes?.has(client.node) ?? true);
      client.cursor.push([...frames, ...tail], span);
    }
    this.#parts = new Map();
    this.#scheduleTick();
  }

  get counts(): ScopeIndex["stats"] {
    return this.#index.stats;
  }

  get #hasPendingBroadcast(): boolean {
    return this.#wasInSync && (this.#addresses.hasPending || !sameValue(this.#counts?.value, this.#index.stats));
  }

  /** Returns the cluster counts if they have changed. */
  #takeCounts(): KV[] {
    const { stats } = this.#index;
    if (sameValue(this.#counts?.value, stats)) return [];
    this.#counts = { path: COUNTS_PATH, value: stats, revision: "", updateType: "updated" };
    return [this.#counts];
  }

  /** Schedules a tick for the earliest pending work, if there is any. */
  #scheduleTick(): void {
    const { topics } = this.#index;
    const nowMs = this.#clock.monotonicMs();
    const dueMs = this.#hasPendingBroadcast || this.#requests.size > 0 ? nowMs : topics.pruneAtMs;
    const atMs = Math.max(dueMs, nowMs + TICK_MS);
    if (atMs >= this.#tick.atMs) return;
    this.#tick.cancel?.();
    const cancel = this.#clock.after(atMs - nowMs, () => {
      this.#tick = { atMs: Infinity };
      topics.prune(this.#clock.monotonicMs(), PRUNED_KEYS_PER_TICK);
      this.#flush();
      this.onQueued();
    });
    this.#tick = { atMs, cancel };
  }
}

interface DeltaHeader {
  readonly fromSequence: number;
  readonly sequence: number;
  readonly seenAtMs: number;
}

const snapshotFrames = new WeakMap<Batch, readonly Buffer[]>();

/** Encodes a batch without deletions once. The frames have no sequence number, so they suit any stream at any time. */
function snapshotFramesOf(batch: Batch): readonly Buffer[] {
  return getOrInsert(snapshotFrames, batch, () => encodeSnapshotFrames(batch, encodeSharedFrame));
}

function countKVs(batches: readonly Batch[]): number {
  return batches.reduce((sum, { length }) => sum + length, 0);
}

/** Only the last frame of a change advances the client's position, so that it cannot acknowledge a part. */
function deltaFrame(
  header: DeltaHeader,
  isLast: boolean,
  kvs: readonly KV[],
  addresses: readonly AddressChange[],
  isBulk = false,
): Buffer {
  const sequence = isLast ? header.sequence : header.fromSequence;
  return encodeSharedFrame(
    { type: "delta", ...header, sequence, kvs, ...(addresses.length > 0 && { addresses }) },
    isBulk,
  );
}

/** Returns a function that encodes the batches of a change, and gives the same buffers for batches of the same KVs. */
function deltaEncoder(
  header: DeltaHeader,
  maxKVs: number,
): (batch: Batch, isLast: boolean, isBulk: boolean) => LazyFrames {
  const ids = new Map<KV, number>();
  const idOf = (kv: KV): number => ids.get(kv) ?? ids.set(kv, ids.size).size - 1;
  const [inner, last] = [new Map<Batch | string, LazyFrames>(), new Map<Batch | string, LazyFrames>()];
  return (batch, isLast, isBulk) => {
    const known = isLast ? last : inner;
    const key = known.has(batch) ? batch : batch.map(idOf).join();
    const frames =
      known.get(key) ??
      (isBulk && !isLast && batch.every(({ value }) => value !== undefined)
        ? { length: estimateFrameBytes(batch), encode: () => snapshotFramesOf(batch) }
        : lazyDeltas(header, batch, isLast, maxKVs));
    known.set(key, frames).set(batch, frames);
    return frames;
  };
}

function lazyDeltas(header: DeltaHeader, batch: Batch, isLast: boolean, maxKVs: number): LazyFrames {
  const isBulk = batch.length > MAX_CHURN_KVS;
  let encoded: readonly Buffer[] | undefined;
  const encodePart = (kvs: Batch, isEnd: boolean): Buffer => deltaFrame(header, isEnd, kvs, [], isBulk);
  const encode = (): Buffer[] => {
    const frames: Buffer[] = [];
    for (let i = 0; i < batch.length; i += maxKVs)
      pushAll(frames, encodeInFrames(batch.slice(i, i + maxKVs), encodePart, isLast && i + maxKVs >= batch.length));
    return frames;
  };
  return { length: estimateFrameBytes(batch), encode: () => (encoded ??= encode()) };
}

/** Encodes the end of a change, in at least one frame. */
function broadcastFrames(header: DeltaHeader, kvs: readonly KV[], addresses: readonly AddressChange[]): Buffer[] {
  if (addresses.length <= MAX_ADDRESS_CHANGES) return [deltaFrame(header, true, kvs, addresses)];
  const first = deltaFrame(header, false, [], addresses.slice(0, MAX_ADDRESS_CHANGES));
  return [first, ...broadcastFrames(header, kvs, addresses.slice(MAX_ADDRESS_CHANGES))];
}
