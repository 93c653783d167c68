import { type CancelTimer, type Clock, getOrInsert, pushAll, Throttle } from "@bulrush/base";
import { ScopeIndex, type StreamPart, type Subscription } from "@bulrush/calc";
import { formatKey, sameValue } from "@bulrush/model";
import type { KindPosition, KV, ScopeRequest } from "@bulrush/proto";
import type { Breadcrumb } from "../cache/breadcrumb.ts";
import { encodeSharedFrame } from "../cache/frames.ts";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import type { Opening } from "../server/opening.ts";
import { churnedNodes } from "../server/pod-churn.ts";
import { AddressFeed, type AddressPlan } from "./address-feed.ts";
import { countKVs, toBatches } from "./batches.ts";
import {
  broadcastFrames,
  DeltaEncoder,
  type DeltaHeader,
  hasSnapshotFrames,
  snapshotFramesOf,
} from "./scope-frames.ts";
import { ScopedCursor, type Span } from "./scoped-cursor.ts";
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
const COUNTS_PATH = formatKey({ type: "ClusterCounts" });

interface Client {
  readonly node: string;
  readonly cursor: ScopedCursor;
  readonly subscription: Subscription;
  readonly requests: Throttle;
}

/** The frames that end a change, whatever a recipient's scope: address changes and the cluster counts. */
interface Broadcast extends Pick<AddressPlan, "isFor" | "isUrgent"> {
  readonly frames: readonly Buffer[];
}

/**
 * Follows the breadcrumb chain of the `felix` cache on behalf of all scoped clients, and queues for each the frames of
 * its scope. If each followed the chain itself, as other clients do, every delta would be filtered once per node.
 * See docs/design/scopes.md.
 *
 * ```
 *  breadcrumbs --> ScopeIndex --KVs per node--> DeltaEncoder -----------+--> ScopedCursor, per connection
 *                      +--workloads--> AddressFeed --> broadcast -------+
 *                      +--cluster counts-------------------^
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
  readonly #addresses: AddressFeed;
  readonly #index = new ScopeIndex({
    isKubernetes: () => this.isKubernetes,
    onWorkload: (old, next) => this.#addresses.onWorkload(old, next),
  });
  readonly #clients = new Set<Client>();
  /**
   * What the index has emitted for each client during the current call. The map is replaced after each use, because a
   * cleared map would keep its lists alive until a major collection.
   */
  #parts = new Map<Client, StreamPart[]>();
  /** The requests that have not been applied. */
  readonly #requests = new Map<Client, ScopeRequest>();
  readonly #broadcasts: Throttle;
  /** The last breadcrumb that the index has received. */
  #crumb: Breadcrumb;
  /** The cluster counts as last broadcast. */
  #counts: KV | undefined;
  /** The next tick and its monotonic time. */
  #tick: { readonly atMs: number; readonly cancel: CancelTimer } | undefined;
  #isStopped = false;

  /**
   * @param cache Must be empty, and must have no other listener that reads the cursors.
   * @param pause Lets more urgent work run between snapshots, and between the parts of a large one.
   */
  constructor(cache: SnapshotCache, clock: Clock, pause: () => Promise<void>, maxMessageKVs: number) {
    this.#cache = cache;
    this.#clock = clock;
    this.#work = new WorkQueue(clock, pause);
    this.#maxMessageKVs = maxMessageKVs;
    this.#addresses = new AddressFeed(clock);
    this.#crumb = cache.head;
    this.#broadcasts = new Throttle(clock.monotonicMs(), BROADCAST_BURST, BROADCAST_INTERVAL_MS, BROADCAST_BURST);
    cache.onPublish(() => this.#flush());
  }

  /** Records that the cache has every change of a pod up to a datastore revision. */
  onPodRevision(revision: number): void {
    this.#addresses.onPodRevision(revision);
  }

  /**
   * Starts a node's stream with a snapshot of its scope. The cache must have been in sync. The caller must close the
   * cursor.
   *
   * @param signal Aborts when the client leaves. The work then stops, and the promise rejects with the reason.
   * @param addressesAfter The position after which address changes are repeated.
   */
  open(node: string, request: ScopeRequest, signal: AbortSignal, addressesAfter?: KindPosition): Promise<Opening> {
    return this.#work.run(() => this.#open(node, request, signal, addressesAfter), signal);
  }

  stop(): void {
    this.#isStopped = true;
    this.#tick?.cancel();
  }

  async #open(
    node: string,
    request: ScopeRequest,
    signal: AbortSignal,
    addressesAfter?: KindPosition,
  ): Promise<Opening> {
    const client = this.#connect(node);
    const { cursor } = client;
    const { sequence, status, seenAtMs } = this.#crumb;
    client.subscription.request(request);
    const parts = this.#parts.get(client) ?? [];
    if (this.#counts !== undefined) parts.push(this.#counts);
    const batches = toBatches(parts);
    this.#parts = new Map();
    const missed = this.#addresses.missedSince(addressesAfter);
    const frames: Buffer[] = [];
    let encodedKVs = 0;
    try {
      for (const batch of batches) {
        const newKVs = hasSnapshotFrames(batch) ? 0 : batch.length;
        pushAll(frames, snapshotFramesOf(batch));
        encodedKVs += newKVs;
        if (newKVs > 0) await this.#work.pauseIfDue();
        signal.throwIfAborted();
      }
    } catch (error) {
      cursor.close();
      throw error;
    }
    const count = countKVs(batches);
    const { snapshots } = this.#cache.counters;
    if (encodedKVs > count / 2) snapshots.generated++;
    else snapshots.reused++;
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
    const fromSequence = this.#crumb.sequence;
    const crumbs = this.#followChain();
    this.#applyRequests();
    const header = { fromSequence, sequence: this.#crumb.sequence, seenAtMs: this.#crumb.seenAtMs };
    const broadcast = this.#takeBroadcast(header);
    this.#fanOut(header, crumbs, broadcast);
    this.#scheduleTick();
  }

  /** Passes the breadcrumbs up to the head to the index, which fills `#parts`. Returns those breadcrumbs. */
  #followChain(): Breadcrumb[] {
    const crumbs: Breadcrumb[] = [];
    while (this.#crumb.next !== undefined) {
      this.#crumb = this.#crumb.next;
      crumbs.push(this.#crumb);
      this.#index.apply(this.#crumb.deltas.filter(({ isSameValue }) => !isSameValue));
    }
    if (this.#cache.wasInSync) this.#addresses.onInSync();
    return crumbs;
  }

  /** Passes the changed scope requests to the index, which fills `#parts`. A throttled request waits for a tick. */
  #applyRequests(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [client, request] of this.#requests) {
      const waitMs = client.requests.take(nowMs);
      if (waitMs > 0) continue;
      this.#requests.delete(client);
      client.subscription.request(request);
      client.cursor.isUrgent = true;
    }
  }

  /** Returns the broadcast that ends this change, if one is due or an address change cannot wait. */
  #takeBroadcast(header: DeltaHeader): Broadcast | undefined {
    const isDue = this.#hasPendingBroadcast && this.#broadcasts.take(this.#clock.monotonicMs()) === 0;
    const plan = this.#addresses.plan(header.fromSequence, isDue);
    if (plan === undefined) return undefined;
    const counts = isDue ? this.#takeCounts() : [];
    return { ...plan, frames: broadcastFrames(header, counts, plan.changes) };
  }

  /** Queues each client's own parts and then the broadcast, and empties `#parts`. */
  #fanOut(header: DeltaHeader, crumbs: readonly Breadcrumb[], broadcast: Broadcast | undefined): void {
    const span: Span = { ...header, atMs: this.#clock.nowMs() };
    const encoder = new DeltaEncoder(header, this.#maxMessageKVs);
    const candidates = broadcast === undefined ? this.#parts.keys() : this.#clients;
    for (const client of candidates) {
      const { cursor, node } = client;
      const parts = this.#parts.get(client) ?? [];
      const getsBroadcast = broadcast !== undefined && broadcast.isFor(cursor);
      if (parts.length === 0 && !getsBroadcast) continue;

      const frames = encoder.encode(toBatches(parts), !getsBroadcast);
      if (getsBroadcast) {
        pushAll(frames, broadcast.frames);
        cursor.isUrgent ||= broadcast.isUrgent;
      }
      cursor.isUrgent ||= crumbs.some((crumb) => isUrgentFor(node, crumb));
      cursor.push(frames, span);
    }
    this.#parts = new Map();
  }

  get counts(): ScopeIndex["stats"] {
    return this.#index.stats;
  }

  get #hasPendingBroadcast(): boolean {
    if (!this.#cache.wasInSync) return false;
    return this.#addresses.hasPending || !sameValue(this.#counts?.value, this.#index.stats);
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
    if (this.#isStopped) return;
    const nowMs = this.#clock.monotonicMs();
    const hasThrottledWork = this.#hasPendingBroadcast || this.#requests.size > 0;
    const dueMs = hasThrottledWork ? nowMs : this.#index.topics.pruneAtMs;
    const atMs = Math.max(dueMs, nowMs + TICK_MS);
    const scheduledMs = this.#tick?.atMs ?? Infinity;
    if (atMs >= scheduledMs) return;
    this.#tick?.cancel();
    this.#tick = { atMs, cancel: this.#clock.after(atMs - nowMs, () => this.#onTick()) };
  }

  #onTick(): void {
    this.#tick = undefined;
    this.#index.topics.prune(this.#clock.monotonicMs(), PRUNED_KEYS_PER_TICK);
    this.#flush();
    this.onQueued();
  }
}

/** Returns false if a breadcrumb has only the pod churn of other nodes, which may wait for the node's pacing. */
function isUrgentFor(node: string, crumb: Breadcrumb): boolean {
  const nodes = churnedNodes(crumb);
  return nodes === undefined || nodes.has(node);
}
