import type { TableRef } from "./operation.ts";
import type { CountedRule, KnownElements, SetReadback, TableReadback } from "./readback.ts";
import type { TableFamily } from "./state.ts";
import type { Transaction } from "./transaction.ts";

/**
 * A connection to nftables in one network namespace, backed by the kernel or by a test fake. All methods are
 * synchronous and must be called from one thread. The caller must close the connection.
 */
export interface NftConnection {
  /**
   * Returns the ruleset generation, which increases whenever any process commits a change in this network namespace.
   */
  generation(): number;
  /**
   * Applies a transaction atomically. An empty transaction is a no-op and does not change the generation.
   *
   * @throws NftError `NFT_REFUSED` with the failed operations, or `NFT_STALE_GENERATION` if the current generation
   * differs from `expectedGeneration`. See `NFT_ERROR_CODES` for the other codes.
   */
  run(transaction: Transaction, options?: { readonly expectedGeneration?: number }): void;
  /**
   * Returns a consistent snapshot of a table, or `undefined` if the table does not exist.
   *
   * @param known Saves reading the elements of some named sets.
   * @throws NftError `NFT_UNSTABLE` if the ruleset changes during every attempt, or `NFT_READ_FAILED`.
   */
  readTable(family: TableFamily, name: string, known?: KnownElements): TableReadback | undefined;
  /**
   * Returns the elements of one named set, whatever else changes in the ruleset meanwhile. Returns none if the set does
   * not exist. Throws a NetlinkError if a dump fails.
   */
  setElements(family: TableFamily, table: string, set: string): ReadonlySet<string>;
  /**
   * Lists the rules of a table with their counters, chain by chain. This is cheaper than {@link readTable}. Returns an
   * empty list if the table does not exist. Throws `NFT_READ_FAILED` if the dump fails.
   *
   * @param chain Lists only this chain, at a cost that does not depend on the size of the ruleset.
   */
  rules(family: TableFamily, name: string, chain?: string): CountedRule[];
  /**
   * Lists the sets with timeouts of a table. Unlike {@link readTable}, this tolerates concurrent changes, which are
   * frequent for such sets: elements that are added or deleted during the call may or may not be listed. Returns an
   * empty list if the table does not exist. Throws a NetlinkError if a dump fails.
   */
  timeoutSets(family: TableFamily, name: string): SetReadback[];
  /** Lists the tables of every supported family. Throws a NetlinkError if the listing fails. */
  tables(): TableRef[];
  /** Closes the netlink socket. The connection cannot be used afterward. */
  close(): void;
}
