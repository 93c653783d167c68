import type { DatastoreDriver } from "@bulrush/datastore";

/** One Typha's connection to the datastore, with fault injection. */
export interface StoreLink {
  open(): Promise<DatastoreDriver>;
  /** Silently drops all traffic between this Typha and the datastore. */
  partition(): void;
  /**
   * Reconnects this Typha to the datastore after a partition. Watches that were already open fail and must be
   * restarted.
   */
  restore(): void;
  /** Closes this datastore connection. Call it after the Typha that uses it has stopped. */
  close(): void;
}

/** A test datastore that contains network sets. Several Typhas read it, each through its own {@link StoreLink}. */
export interface FleetStore {
  has(name: string): boolean;
  link(): Promise<StoreLink>;
}
