import type { DatastoreDriver } from "@bulrush/datastore";

/** One Typha's connection to the datastore, with fault injection. */
export interface StoreLink {
  open(): Promise<DatastoreDriver>;
  /** Silently drops all traffic between this Typha and the datastore. */
  partition(): void;
  /** Ends the partition. Watches that were open before this call fail and must be restarted. */
  restore(): void;
  /** Releases the link after its Typha has stopped. */
  close(): void;
}

/** A datastore of network sets that several Typhas read, each through its own link. */
export interface FleetStore {
  has(name: string): boolean;
  link(): Promise<StoreLink>;
}
