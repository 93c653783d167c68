import type { ExpiringElement, TableRef } from "./operation.ts";
import type { ChainReadback, CountedRule, KnownElements, TableReadback } from "./readback.ts";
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
   * Runs `work`, and returns the tables that other connections changed meanwhile, as "family name". Returns `undefined`
   * if notifications are missing, so that any table may have changed. `work` must not call {@link readTable}. Its
   * transactions cost the kernel one notification per object and element.
   */
  changesDuring(work: () => void): ReadonlySet<string> | undefined;
  /**
   * Applies a transaction atomically. An empty transaction is a no-op and does not change the generation.
   *
   * @throws NftError `NFT_REFUSED` with the failed operations, or `NFT_STALE_GENERATION` if the current generation
   * differs from `expectedGeneration`. See `NFT_ERROR_CODES` for the other codes.
   */
  run(transaction: Transaction, options?: { readonly expectedGeneration?: number }): void;
  /**
   * Blocks until every packet that a CPU is processing has left its hook, typically for 5 to 20 ms. A commit does not
   * wait for such packets: they continue with the previous hooks and rules, but see the new set elements. Packets in
   * an NFQUEUE are not waited for. Changes nothing, and throws like {@link run}.
   */
  waitForPackets(): void;
  /**
   * Returns a consistent snapshot of a table, or `undefined` if the table does not exist. Commits to other tables do not
   * disturb the read.
   *
   * @param known Saves reading the elements of some named sets.
   * @throws NftError `NFT_UNSTABLE` if the table changes during every attempt, or `NFT_READ_FAILED`.
   */
  readTable(family: TableFamily, name: string, known?: KnownElements): TableReadback | undefined;
  /**
   * Reads one chain, whatever else changes meanwhile, or returns `undefined` if it does not exist. The keys of its rules
   * omit the contents of anonymous sets. Throws `NFT_READ_FAILED`.
   */
  readChain(family: TableFamily, table: string, chain: string): ChainReadback | undefined;
  /** Lists the chains of a table, at a cost that grows with the chains of all tables. Throws a NetlinkError. */
  chainNames(family: TableFamily, table: string): string[];
  /**
   * Returns the elements of one named set, whatever else changes in the ruleset meanwhile. Returns `undefined` if the
   * set does not exist. Throws a NetlinkError if a dump fails.
   */
  setElements(family: TableFamily, table: string, set: string): ReadonlySet<string> | undefined;
  /**
   * Lists the rules of a table with their counters, chain by chain. This is cheaper than {@link readTable}. Returns an
   * empty list if the table does not exist. Throws `NFT_READ_FAILED` if the dump fails.
   *
   * @param chain Lists only this chain, at a cost that does not depend on the size of the ruleset.
   */
  rules(family: TableFamily, name: string, chain?: string): CountedRule[];
  /**
   * Lists the elements of a set with timeouts. Unlike {@link readTable}, this tolerates concurrent changes, which are
   * frequent for such sets: elements that are added or deleted during the call may or may not be listed. Returns an
   * empty list if the set does not exist. Throws a NetlinkError if a dump fails.
   */
  expiringElements(family: TableFamily, table: string, set: string): readonly ExpiringElement[];
  /** Returns whether a table exists and is not dormant. Throws a NetlinkError. */
  isActive(family: TableFamily, name: string): boolean;
  /** Lists the tables of every supported family. Throws a NetlinkError if the listing fails. */
  tables(): TableRef[];
  /** Closes the netlink socket. The connection cannot be used afterward. */
  close(): void;
}
