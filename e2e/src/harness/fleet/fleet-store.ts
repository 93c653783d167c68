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

/** A datastore of network sets that several Typhas read, each through its own link. */
export interface FleetStore {
  has(name: string): boolean;
  link(): Promise<StoreLink>;
}
