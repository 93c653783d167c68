import { CodedError, messageOf } from "@bulrush/base";
import { type TableReadback, type TableRef, type TableState, Transaction } from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DesiredTable } from "./desired-table.ts";
import { planCreation, planEmptying, planSync, planUpdate } from "./keep-hooks.ts";
import { type DifferingSets, LargeSetReader, readWithoutLargeSets, withoutElements } from "./large-set-reader.ts";
import { failuresIn, rejectedObjects } from "./rejected-objects.ts";
import { objectKey, rulesetDrift } from "./ruleset-drift.ts";
import { stageDomainSet, stageIntervalSets, stageLargeSets, stageTableActivation } from "./stage-transaction.ts";
import {
  isLive,
  planActivation,
  planDeactivation,
  planDeletion,
  planWithoutBaseChains,
  recreatesIntervalSet,
  standbyName,
  standbyOf,
} from "./table-swap.ts";
import { type RunnerOptions, TransactionRunner } from "./transaction-runner.ts";
import { type Disposal, type RetryOptions, WriteRetrier } from "./write-retrier.ts";

/** Follows the changes of the ruleset. */
export interface WriteObserver {
  /** Receives the planned difference from the last write, which may be empty, and can add operations to it. */
  extend(plan: Transaction): void;
  /** Called when the tables may have changed in any other way: at the first write, a repair or a rebuild. */
  invalidate(): void;
}

export interface ProgrammerOptions extends RetryOptions, RunnerOptions {
  readonly observer?: WriteObserver;
  readonly tables: readonly DesiredTable[];
  /** A table that only observes packets. It is skipped for whatever reason the kernel keeps rejecting it. */
  readonly expendable?: DesiredTable;
}

/**
 * Writes the desired nftables tables to the kernel. The rules of all tables change in one atomic transaction.
 *
 *     in sync ──change──> write the difference ──ok──> in sync
 *        ^                        │ rejected
 *        │                        v
 *        └──ok── read back and write the difference (backoff from 1 ms, doubling) ──7th attempt──> rebuild
 *
 * A rebuild writes a standby copy of each table without the rules of its base chains, adds those rules to the copy,
 * removes them from the original, and then moves them back the same way (table-swap.ts). One transaction would not do,
 * because a packet can pass one table before a commit and the other after it. Packets never see missing rules or a
 * partly filled set. Base chains are emptied, not deleted (keep-hooks.ts), except in a takeover, a hand-over and the
 * last two attempts.
 *
 * After three failed attempts, rejected chains switch to their fail-closed fallback rules if they have any, and
 * a rejected expendable table is skipped until restart. write-retrier.ts counts the attempts.
 *
 * A failed transaction changes nothing. New large, interval or domain name sets are written first and tables are
 * deleted last (stage-transaction.ts), and an oversized transaction is split (transaction-runner.ts). These sequences
 * are safe to interrupt.
 *
 * Invariant: while `#inSync` is false, every write is planned from a read-back or rebuilds the tables.
 */
export class RulesetProgrammer {
  readonly #options: ProgrammerOptions;
  readonly #largeSets: LargeSetReader;
  readonly #runner: TransactionRunner;
  readonly #retrier: WriteRetrier;
  #tables: readonly DesiredTable[];
  #inSync = false;
  #hasApplied = false;
  #refreshDue = false;
  #hasSkippedRefresh = false;
  /** False once it is certain that no interrupted rebuild has left a temporary (standby) table in the kernel. */
  #mayHaveStandby = true;

  constructor(options: ProgrammerOptions) {
    this.#options = options;
    this.#largeSets = new LargeSetReader(options.nft, options.clock);
    this.#tables = options.tables;
    this.#runner = new TransactionRunner(options);
    this.#retrier = new WriteRetrier(options, {
      attempt: (rebuild) => this.#write(rebuild),
      onFailure: () => {
        this.#inSync = false;
      },
      omitRejected: (error, isRebuild) => this.#omitRejected(error, isRebuild),
    });
  }

  /** Returns false if the table was never passed in, or is skipped because the kernel keeps rejecting it. */
  programs(table: DesiredTable): boolean {
    return this.#tables.includes(table);
  }

  /** The monotonic time at which {@link apply} should run again to continue a refresh of large sets, if any. */
  get nextRefreshStepAtMs(): number | undefined {
    return this.#largeSets.nextStepAtMs;
  }

  /** True if a read has failed since the last {@link queueRefresh}, so that drift may remain. */
  get hasSkippedRefresh(): boolean {
    return this.#hasSkippedRefresh;
  }

  /** Makes the next {@link apply} also read the tables back from the kernel and repair any drift. */
  queueRefresh(): void {
    this.#refreshDue = true;
    this.#hasSkippedRefresh = false;
  }

  /**
   * Updates the kernel to match the desired tables. If the read-back for a refresh fails, the refresh is skipped: a
   * failed read is never treated as an empty ruleset.
   *
   * @throws DataplaneError DATAPLANE_PROGRAM if every attempt fails.
   */
  async apply(): Promise<void> {
    if (this.#inSync) {
      await this.#retrier.run();
      await this.#refresh();
    } else await this.#retrier.run();
    this.#refreshDue = false;
  }

  /** Makes one attempt to write the ruleset. Rebuilds the tables if `rebuild` is given. */
  #write(rebuild: Disposal | undefined): void {
    const recovery = this.#inSync || rebuild !== undefined ? undefined : this.#planRecovery();
    if (rebuild !== undefined) this.#rebuild(rebuild);
    else this.#run(recovery?.plan ?? this.#planChanges());
    if (recovery !== undefined) this.#afterResync(recovery.plan, recovery.pendingKeys);
    for (const table of this.#tables) table.markApplied();
    this.#inSync = true;
    this.#hasApplied = true;
    // Only a read-back finds the standby copies of tables that are no longer needed.
    if (recovery !== undefined) this.#mayHaveStandby = false;
    this.#runner.resetBudget();
  }

  #omitRejected(error: CodedError, isRebuild: boolean): void {
    this.#skipExpendable(error);
    for (const table of this.#tables) table.failClosed(rejectedObjects(error, table, isRebuild));
  }

  /** Stops programming the expendable table if it alone was rejected, so that it does not block the policy tables. */
  #skipExpendable(error: CodedError): void {
    const [rejected, ...others] = this.#tables.filter((table) => failuresIn(table, error).length > 0);
    if (rejected === undefined || rejected !== this.#options.expendable || others.length > 0) return;
    this.#tables = this.#tables.filter((table) => table !== rejected);
    this.#options.log("warn", "Skipping nftables table that the kernel keeps rejecting", {
      table: `${rejected.family} ${rejected.name}`,
    });
  }

  async #refresh(): Promise<void> {
    let plan: Transaction;
    try {
      if (this.#refreshDue) this.#largeSets.queue(this.#tables);
      const differing = this.#largeSets.step();
      if (!this.#refreshDue && differing.size === 0) return;
      plan = this.#planFromKernel(differing);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#hasSkippedRefresh = true;
      this.#options.log("warn", "Failed to read nftables ruleset; skipping refresh", { error: messageOf(error) });
      return;
    }
    if (plan.isEmpty) {
      // The plan would have deleted any standby table.
      this.#mayHaveStandby = false;
      return;
    }
    try {
      this.#run(plan);
      this.#afterResync(plan, new Set());
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#inSync = false;
      await this.#retrier.run();
    }
  }

  /**
   * Returns the differences between the kernel and the desired tables, including changes that are not applied yet.
   * Writes nothing. Throws if a table cannot be read.
   */
  inspect(): readonly DriftItem[] {
    return rulesetDrift(this.#planFromKernel()).items;
  }

  #planChanges(): Transaction {
    const transaction = new Transaction();
    for (const table of this.#tables) {
      const difference = table.difference();
      if (difference === undefined) continue;
      // Adding the table with every write would recreate it without its rules if another process has deleted it.
      if (table.shouldExist && !table.wasCreated) transaction.append(planCreation(table));
      transaction.append(planUpdate(difference.desired, difference.current));
    }
    this.#options.observer?.extend(transaction);
    return transaction;
  }

  /**
   * Reads the tables from the kernel and plans the transaction that brings them to the desired state. Used at startup
   * and after a failed write. `pendingKeys` lists the objects that Bulrush changed; any other difference is drift.
   */
  #planRecovery(): { readonly plan: Transaction; readonly pendingKeys: ReadonlySet<string> } {
    const plan = this.#planFromKernel();
    const pendingKeys = new Set<string>();
    for (const table of this.#tables) {
      const difference = table.difference();
      for (const state of [difference?.desired, difference?.current])
        for (const kind of ["chain", "set", "map"] as const)
          for (const name of state?.[`${kind}s`].keys() ?? [])
            pendingKeys.add(objectKey({ kind, name: `${table.family} ${name}` }));
    }
    return { plan, pendingKeys };
  }

  #planFromKernel(differing: DifferingSets = this.#largeSets.readAll(this.#tables)): Transaction {
    const { clock, nft, watch } = this.#options;
    const startCpuMs = clock.cpuMs();
    const transaction = new Transaction();
    for (const table of this.#tables) {
      const actual = readWithoutLargeSets(nft, table, differing);
      if (!table.shouldExist) {
        transaction.append(planEmptying(actual));
        continue;
      }
      this.#options.counters.nftReads++;
      transaction.append(planSync(table.state(), actual));
    }
    this.#planStandbyCleanup(transaction);
    watch?.recordReadBack({ cpuMs: clock.cpuMs() - startCpuMs, endMs: clock.monotonicMs() });
    return transaction;
  }

  /**
   * Rebuilds the nftables tables from scratch while temporary (standby) copies enforce policy. Every step leaves a
   * complete ruleset active, so the next attempt can continue after an interruption.
   */
  #rebuild(disposal: Disposal): void {
    const { nft } = this.#options;
    this.#options.observer?.invalidate();
    const obsolete = this.#tables.filter((table) => !table.shouldExist && table.difference() !== undefined);
    const desired = this.#tables.filter((table) => table.shouldExist).map((table) => table.state());
    const standby = desired.map(standbyOf);
    const actual = standby.map(({ family, name }) => nft.readTable(family, name, withoutElements));
    if (!actual.some((table) => table !== undefined && isLive(table))) {
      const leftovers = standby.filter((_, i) => actual[i] !== undefined);
      this.#dispose(leftovers, disposal);
      this.#switchToStandby(desired, disposal);
    } else this.#dispose(desired, disposal);
    this.#switch(desired, [...standby, ...obsolete], disposal);
  }

  /**
   * Replaces the primary tables with standby copies, which keep enforcing policy. The next {@link apply}, by this or
   * another process, moves the rules back. Returns false, and does nothing, unless the last write succeeded.
   *
   * @throws NftError if a write fails. A complete ruleset remains in effect.
   */
  moveToStandby(): boolean {
    if (!this.#inSync) return false;
    this.#inSync = false;
    const desired = this.#tables.filter((table) => table.shouldExist).map((table) => table.state());
    this.#switchToStandby(desired, "delete");
    return true;
  }

  #switchToStandby(desired: readonly TableState[], disposal: Disposal): void {
    this.#mayHaveStandby = true;
    this.#switch(desired.map(standbyOf), desired, disposal);
  }

  /** Fills the tables `to`, which must be missing or empty, and lets them replace the tables `from` without a gap. */
  #switch(to: readonly TableState[], from: readonly TableRef[], disposal: Disposal): void {
    this.#runner.runOrSplit(planWithoutBaseChains(to));
    for (const part of stageDomainSet(planActivation(to))) this.#runner.runOne(part);
    this.#dispose(from, disposal);
  }

  #dispose(tables: readonly TableRef[], disposal: Disposal): void {
    if (disposal === "delete") return this.#runner.runOrSplit(planDeletion(tables));
    this.#deactivate(tables);
    const transaction = new Transaction();
    for (const table of this.#readExisting(tables)) transaction.append(planEmptying(table));
    this.#runner.runOrSplit(transaction);
  }

  /** Empties the base chains of tables whose replacements are active. Afterward, no packet uses the tables. */
  #deactivate(tables: readonly TableRef[]): void {
    const { nft } = this.#options;
    const live = this.#readExisting(tables).filter(isLive);
    if (live.length === 0) return;
    // A packet that passed a replacement before it had rules must still meet the old rules.
    nft.waitForPackets();
    this.#runner.runOne(planDeactivation(live));
    // A packet that is within the old rules must still find their sets and maps.
    nft.waitForPackets();
  }

  #readExisting(tables: readonly TableRef[]): TableReadback[] {
    return tables.flatMap(({ family, name }) => this.#options.nft.readTable(family, name, withoutElements) ?? []);
  }

  /**
   * Extends the transaction that activates the primary tables so that it also deletes the temporary (standby) copies
   * that a hand-over or an interrupted rebuild left behind. The empty ones of a completed rebuild stay.
   */
  #planStandbyCleanup(transaction: Transaction): void {
    if (!this.#mayHaveStandby) return;
    const standby = this.#readExisting(this.#tables.map(({ family, name }) => ({ family, name: standbyName(name) })));
    transaction.append(planDeletion(standby.filter((table) => !planEmptying(table).isEmpty)));
  }

  #run(transaction: Transaction): void {
    // At startup, a set of another type means a takeover or a change of layout, whose old base chains may not fit.
    if (recreatesIntervalSet(transaction)) this.#rebuild(this.#hasApplied ? "empty" : "delete");
    else {
      const parts = stageTableActivation(transaction)
        .flatMap(stageLargeSets)
        .flatMap(stageIntervalSets)
        .flatMap(stageDomainSet);
      for (const part of parts) this.#runner.runOrSplit(part);
    }
  }

  /** Follows each successful write that was planned from a read-back: the first one, and each repair. */
  #afterResync(repair: Transaction, pendingKeys: ReadonlySet<string>): void {
    this.#countDrift(repair, pendingKeys);
    this.#options.observer?.invalidate();
    this.#options.onDomainSetWritable?.();
  }

  /**
   * Counts and logs as drift the nftables objects that a repair transaction modified. Objects that the agent was about
   * to change anyway are excluded.
   */
  #countDrift(repair: Transaction, pendingKeys: ReadonlySet<string>): void {
    // Until the dataplane has written the ruleset once, differences from the desired rules do not count as drift.
    if (!this.#hasApplied) return;
    const { items, objects } = rulesetDrift(repair, pendingKeys);
    for (const { kind } of objects) this.#options.counters.drift[kind]++;
    if (items.length === 0) return;
    this.#options.watch?.recordRepair(items);
    const names = items.slice(0, 20).map(({ kind, name, state }) => `${kind} ${name} ${state}`);
    this.#options.log("warn", "Repaired nftables objects that another process changed", { objects: names });
  }
}
