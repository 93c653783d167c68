import type { SyncStatus, Update } from "@bulrush/model";

/** Follows the cluster's state. Both callbacks run on the main thread and must not wait. */
export interface ClusterListener {
  /**
   * Receives the `felix` syncer's updates after address ownership, with creation times, final addresses and all
   * EndpointSlices. After a reconnection, only the differences arrive.
   */
  onUpdates(updates: readonly Update[]): void;
  /** Any status but "in-sync" means that changes may be passing unseen, as while Typha is unreachable. */
  onStatusUpdated(status: SyncStatus): void;
}

/** The manager's one copy of the cluster's state, from Typha or from the datastore. */
export interface ClusterState {
  readonly status: SyncStatus;
  /** Returns the value at a key path. During `onUpdates`, that is still the value before those updates. */
  get(path: string): Update | undefined;
  values(): Iterable<Update>;
  /** Adds a listener. Call it before the state starts to load. */
  subscribe(listener: ClusterListener): void;
}
