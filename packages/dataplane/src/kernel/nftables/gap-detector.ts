import {
  type NftConnection,
  type NftOperation,
  type TableReadback,
  type TableState,
  Transaction,
} from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DesiredTable } from "./desired-table.ts";
import { withoutElements } from "./large-set-reader.ts";
import { isUnfiltered, rulesetDrift } from "./ruleset-drift.ts";
import { isLive, standbyName } from "./table-swap.ts";

export interface GapOptions {
  readonly nft: NftConnection;
  /** Called before drift is repaired. Returns true if the drift may have let packets bypass policy. */
  readonly causesGap?: (items: readonly DriftItem[]) => boolean;
  /**
   * Called when packets may have bypassed policy. Returns operations to include in the write that restores the rules.
   */
  readonly onGap?: () => readonly NftOperation[];
  /**
   * Returns true for tables that enforce policy. If such a table is missing at startup, packets may have bypassed
   * policy. Without this callback, no table is checked at startup.
   */
  readonly enforcesPolicy?: (table: DesiredTable) => boolean;
  /** Returns true if another program's rules enforce the same policy. Then a table missing at startup is not a gap. */
  readonly hasOtherEnforcer?: () => boolean;
  /**
   * Called once, before the first write. Returns true if this host has never enforced policy. Then a table that does
   * not exist at startup is not a gap.
   */
  readonly recordFirstInstall?: () => boolean;
}

/**
 * While rules are missing or damaged, packets may bypass policy. This class detects such a gap, at startup or from
 * drift, and remembers it until the rules are restored.
 */
export class GapDetector {
  readonly #options: GapOptions;
  /** Undefined until {@link start}. */
  #isFirstInstall: boolean | undefined;
  /** True if packets may be bypassing policy and the write that restores the rules has not succeeded yet. */
  #hasGap = false;

  constructor(options: GapOptions) {
    this.#options = options;
  }

  /** Records whether this host has enforced policy before. Call it before the first write; later calls do nothing. */
  start(): void {
    this.#isFirstInstall ??= this.#options.recordFirstInstall?.() === true;
  }

  /** Checks a table as read back before the first write. Reads its standby copy if the table does not filter. */
  checkStartup(table: DesiredTable, desired: TableState, actual: TableReadback | undefined): void {
    if (this.#options.enforcesPolicy?.(table) !== true || !isUnfiltered(desired, actual)) return;
    // An inspection can run before the first write, which reads the tables again.
    if (this.#isFirstInstall === undefined || (this.#isFirstInstall && actual === undefined)) return;
    const standby = this.#options.nft.readTable(table.family, standbyName(table.name), withoutElements);
    const isEnforced = (standby !== undefined && isLive(standby)) || this.#options.hasOtherEnforcer?.() === true;
    if (!isEnforced) this.#hasGap = true;
  }

  /** Checks the drift that `repair` is about to undo. `pendingKeys` lists the objects that Bulrush itself changed. */
  checkRepair(repair: Transaction, pendingKeys: ReadonlySet<string>): void {
    if (repair.isEmpty) return;
    const { items } = rulesetDrift(repair, pendingKeys);
    this.#hasGap ||= items.length > 0 && this.#options.causesGap?.(items) === true;
  }

  /**
   * Returns the extra nftables operations to commit when repairing a ruleset that may have let packets bypass policy.
   * Returns an empty transaction if policy was enforced throughout.
   */
  operations(): Transaction {
    const transaction = new Transaction();
    if (this.#hasGap) for (const operation of this.#options.onGap?.() ?? []) transaction.push(operation);
    return transaction;
  }

  /** Ends the gap. Call it once the rules are restored. */
  close(): void {
    this.#hasGap = false;
  }
}
