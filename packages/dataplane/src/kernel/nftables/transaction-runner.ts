import { NFT_ERROR_CODES, type NftConnection, NftError, type Transaction } from "@bulrush/nftables";
import type { DataplaneCounters } from "../../api/status.ts";
import type { DriftWatch } from "./drift-watch.ts";
import { splitTransaction } from "./split-transaction.ts";
import { activatesTable, enablesDomainUpdates, runInStages } from "./stage-transaction.ts";

/**
 * The largest transaction that runs with notifications on. The kernel allocates a page for each change. The limit covers
 * the dozens of pods that a slow agent applies at once, because a read-back would put that agent further behind.
 */
const MAX_OBSERVED_CHANGES = 5000;
/** The fallback socket buffer size: net.core.wmem_default on most kernels. */
const SMALLEST_BUFFER_BYTES = 212_992;

export interface RunnerOptions {
  readonly nft: NftConnection;
  readonly counters: DataplaneCounters;
  /**
   * Watches for nftables changes by other processes. It is paused during Bulrush's own writes, because change
   * notifications slow writes down.
   */
  readonly watch?: DriftWatch;
  /**
   * Called when the domain name set may be empty or may have missed changes: after a table has begun to receive them,
   * and after a repair. A table that replaces another starts to filter only after this call. A table that was
   * dormant starts to filter just before the call, and denies resolved addresses until its set has been filled.
   */
  readonly onDomainSetWritable?: () => void;
}

/**
 * A transaction may exceed the socket buffer, and the drift watch must not mistake it for another process's change.
 * This class commits planned transactions, in parts if necessary. Its methods throw an NftError if a part fails.
 */
export class TransactionRunner {
  readonly #options: RunnerOptions;
  /** The maximum size of each part of a split transaction. Reset once the ruleset is written. */
  #budgetBytes: number | undefined;

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Forgets the part size that earlier failures have reduced. Call it once the ruleset is written. */
  resetBudget(): void {
    this.#budgetBytes = undefined;
  }

  /** Runs a transaction, splitting it if it exceeds the socket buffer. */
  runOrSplit(transaction: Transaction): void {
    if (transaction.isEmpty) return;
    try {
      this.runOne(transaction);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      this.#runInParts(transaction, error);
    }
  }

  #runInParts(transaction: Transaction, tooLarge: NftError): void {
    const limit = tooLarge.data["limit"];
    this.#budgetBytes ??= typeof limit === "number" ? limit : SMALLEST_BUFFER_BYTES;
    const parts = splitTransaction(transaction, this.#budgetBytes);
    if (parts.length <= 1) throw tooLarge;
    try {
      for (const part of parts) this.runOne(part);
    } catch (error) {
      // Earlier parts of the split transaction are already committed. The next attempt uses smaller parts.
      if (isTooLarge(error)) this.#budgetBytes /= 2;
      throw error;
    }
  }

  /** Runs a transaction without splitting it by size. */
  runOne(transaction: Transaction): void {
    const { nft, watch } = this.#options;
    runInStages(nft, transaction, (part) => {
      if (watch === undefined) nft.run(part);
      else this.#runUnwatched(part, watch);
      this.#options.counters.nftTransactions++;
      const isWritableNow = part.operations.some(enablesDomainUpdates) || part.operations.some(activatesTable);
      if (isWritableNow) this.#options.onDomainSetWritable?.();
    });
  }

  /**
   * Runs a transaction while the drift watch is paused, and then tells the watch what other processes changed meanwhile.
   * For a large transaction, only the ruleset's generation number is affordable, which names no table. That number also
   * decides if notifications were lost, as those of deleting a long chain can be.
   */
  #runUnwatched(transaction: Transaction, watch: DriftWatch): void {
    const { nft } = this.#options;
    const run = (): void => {
      watch.pause();
      try {
        nft.run(transaction);
      } finally {
        watch.resume();
      }
    };
    const before = nft.generation();
    let changed: ReadonlySet<string> | undefined;
    if (countChanges(transaction) <= MAX_OBSERVED_CHANGES) changed = nft.changesDuring(run);
    else run();
    if (changed !== undefined || nft.generation() - before > 1) watch.onMissedChanges(changed);
  }
}

/** Estimates the objects and elements that a transaction changes. A deleted table may hold any number. */
function countChanges({ operations }: Transaction): number {
  let count = 0;
  for (const operation of operations) {
    if (operation.kind === "delete-table") return Infinity;
    count += "elements" in operation ? operation.elements.length : 1;
  }
  return count;
}

export function isTooLarge(error: unknown): error is NftError {
  return error instanceof NftError && error.code === NFT_ERROR_CODES.tooLarge;
}
