import { setOrDelete } from "@bulrush/base";
import type { SyncerCallbacks, SyncStatus, Update } from "@bulrush/model";

/** Follows the cluster's state. Both callbacks run on the main thread and must not wait. */
export interface ClusterListener {
  /**
   * Receives the `felix` syncer's updates after address ownership, with creation times, final addresses and all
   * EndpointSlices. After a reconnection, only the differences arrive.
   */
  onUpdates?(updates: readonly Update[]): void;
  /** Any status but "in-sync" means that changes may be passing unseen, as while Typha is unreachable. */
  onStatusUpdated?(status: SyncStatus): void;
}

/** The part of the store that components may use. */
export type ClusterState = Readonly<Pick<ClusterStore, "status" | "get" | "values" | "subscribe">>;

/** The manager's one copy of the cluster's state. A syncer, a sync client or a test fills it through the callbacks. */
export class ClusterStore implements SyncerCallbacks {
  status: SyncStatus = "wait-for-ready";
  /** Increases with each change. */
  sequence = 0;
  readonly #updates = new Map<string, Update>();
  readonly #listeners: ClusterListener[] = [];

  /** The number of keys. */
  get size(): number {
    return this.#updates.size;
  }

  /** Returns the value at a key path. During `onUpdates`, that is still the value before those updates. */
  get(path: string): Update | undefined {
    return this.#updates.get(path);
  }

  values(): Iterable<Update> {
    return this.#updates.values();
  }

  /** Adds a listener. Call it before the state starts to load. */
  subscribe(listener: ClusterListener): void {
    this.#listeners.push(listener);
  }

  onUpdates(updates: readonly Update[]): void {
    this.sequence++;
    for (const listener of this.#listeners) listener.onUpdates?.(updates);
    for (const update of updates)
      setOrDelete(this.#updates, update.path, update.value === undefined ? undefined : update);
  }

  onStatusUpdated(status: SyncStatus): void {
    if (status === this.status) return;
    this.status = status;
    this.sequence++;
    for (const listener of this.#listeners) listener.onStatusUpdated?.(status);
  }
}
