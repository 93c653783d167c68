import { assert, BoundedQueue, type Clock } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { DatastoreKind, SyncerCallbacks, SyncerType, SyncStatus } from "@bulrush/model";
import type { DatastoreDriver } from "../api/driver.ts";
import type { DatastoreErrorCode } from "../api/errors.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import { Aggregator, type Result, RESULTS_QUEUE_CAPACITY, slotsOf } from "./aggregator.ts";
import type { InvalidItems } from "./item-problems.ts";
import { kindsOf } from "./syncer-kinds.ts";
import { DEFAULT_CONNECTION_TIMEOUT_MS } from "./timing.ts";
import { WatcherCache } from "./watcher-cache.ts";

/** Options for {@link createSyncer}. The caller retains ownership of the driver. */
export interface SyncerOptions {
  readonly driver: DatastoreDriver;
  readonly clock: Clock;
  readonly callbacks: SyncerCallbacks;
  readonly logger?: DatastoreLogger;
  /** Restricts the bgp and tunnel-ip-allocation syncers to one node. Absent or "" selects all nodes. */
  readonly nodeName?: string;
  /** Time without a response after which the datastore connection is considered lost. Defaults to 600,000 ms. */
  readonly connectionTimeoutMs?: number;
  /** Called with the full list of resource validation problems whenever that list changes. */
  readonly onProblems?: (problems: readonly Problem[]) => void;
}

/** The sync status and health of one resource kind, for readiness and metrics. */
export interface KindReport {
  readonly kind: DatastoreKind;
  readonly status: SyncStatus;
  /** The reason that the kind is out of sync or degraded, such as a missing API. Absent while the kind is healthy. */
  readonly reason?: string;
  /** The error code for `reason`. Absent while the kind is healthy or its first list is in progress. */
  readonly code?: DatastoreErrorCode;
  /** The time at which the kind became unhealthy, in milliseconds since the epoch. Absent while it is healthy. */
  readonly sinceMs?: number;
  /** A summary of the kind's invalid resources, if any. They do not block the syncing of other resources. */
  readonly invalid?: InvalidItems;
  /** Time since the last list, watch or probe response from the server. Undefined before the first response. */
  readonly upstreamAgeMs: number | undefined;
  /** The number of keys that the syncer has emitted for this resource kind and has not deleted since. */
  readonly keys: number;
}

export interface StopOptions {
  /** Whether to send a delete for every known key before stopping. Defaults to false, because the data still exists. */
  readonly sendDeletes?: boolean;
}

/**
 * Lists and watches the kinds of one syncer type and streams their changes as key-value updates. Stopping the syncer
 * does not close its driver.
 */
export interface Syncer {
  readonly type: SyncerType;
  /** Starts syncing. Call only once. The first callback reports the wait-for-ready status. */
  start(): void;
  /** Stops all lists and watches, and resolves after the last callback. Idempotent. */
  stop(options?: StopOptions): Promise<void>;
  /** Returns the status of each synced kind, in a fixed order. */
  report(): readonly KindReport[];
  /**
   * Returns the longest time since a server response across all kinds, or undefined until every kind has had a
   * response.
   */
  upstreamAgeMs(): number | undefined;
  /**
   * Checks that the datastore still responds for every resource kind. Responses reset `upstreamAgeMs`. Rate limited.
   */
  probe(): void;
  /** Returns the current validation problems of stored resources. */
  problems(): readonly Problem[];
}

/** Creates a syncer of the specified type. It sends no requests until `start` is called. */
export function createSyncer(type: SyncerType, options: SyncerOptions): Syncer {
  return new WatcherSyncer(type, options);
}

/** Creates a syncer for the resource kinds that Felix needs. */
export function felixSyncer(options: SyncerOptions): Syncer {
  return createSyncer("felix", options);
}

class WatcherSyncer implements Syncer {
  readonly type: SyncerType;
  readonly #caches: readonly WatcherCache[];
  readonly #aggregator: Aggregator;
  #running: { readonly caches: readonly Promise<void>[]; readonly aggregator: Promise<void> } | undefined;
  #stopped: Promise<void> | undefined;

  constructor(type: SyncerType, options: SyncerOptions) {
    const { driver, clock, callbacks, logger, onProblems } = options;
    const { nodeName = "", connectionTimeoutMs = DEFAULT_CONNECTION_TIMEOUT_MS } = options;
    this.type = type;
    const queue = new BoundedQueue<Result>(RESULTS_QUEUE_CAPACITY, slotsOf);
    const kinds = kindsOf(type, driver.type, { nodeName, usePodCIDR: driver.usePodCIDR === true });
    this.#aggregator = new Aggregator(kinds.length, queue, callbacks);
    this.#caches = kinds.map(
      (stream, index) =>
        new WatcherCache({
          ...stream,
          driver,
          clock,
          index,
          queue,
          connectionTimeoutMs,
          logger,
          onProblems: () => onProblems?.(this.problems()),
        }),
    );
  }

  start(): void {
    assert(this.#running === undefined, "A syncer can only be started once");
    const aggregator = this.#aggregator.run();
    this.#running = { aggregator, caches: this.#caches.map((cache) => cache.run()) };
  }

  stop({ sendDeletes = false }: StopOptions = {}): Promise<void> {
    this.#stopped ??= this.#stop(sendDeletes);
    return this.#stopped;
  }

  async #stop(sendDeletes: boolean): Promise<void> {
    if (this.#running === undefined) return;
    const { caches, aggregator } = this.#running;
    await Promise.all(this.#caches.map((cache, i) => cache.stop(caches[i] ?? Promise.resolve(), sendDeletes)));
    await aggregator;
  }

  report(): readonly KindReport[] {
    return this.#caches.map((cache): KindReport => {
      const invalid = cache.problems.invalidItems();
      return {
        kind: cache.kind,
        status: cache.status,
        upstreamAgeMs: cache.freshness.ageMs(),
        keys: cache.keys,
        ...cache.health.failure,
        ...(invalid !== undefined && { invalid }),
      };
    });
  }

  upstreamAgeMs(): number | undefined {
    let oldest = 0;
    for (const cache of this.#caches) {
      const ageMs = cache.freshness.ageMs();
      if (ageMs === undefined) return undefined;
      oldest = Math.max(oldest, ageMs);
    }
    return oldest;
  }

  probe(): void {
    for (const cache of this.#caches) cache.freshness.probeNow();
  }

  problems(): readonly Problem[] {
    return this.#caches.flatMap((cache) => cache.problems.list());
  }
}
