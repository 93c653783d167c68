import { CodedError, type CpuClock, messageOf, sleep } from "@bulrush/base";
import {
  NFT_ERROR_CODES,
  type NftConnection,
  NftError,
  type NftOperation,
  type TableReadback,
  type TableRef,
  type TableState,
  Transaction,
} from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";
import { DataplaneError } from "../../api/errors.ts";
import type { Log } from "../../api/handle.ts";
import type { DataplaneCounters } from "../../api/status.ts";
import type { DesiredTable } from "./desired-table.ts";
import type { DriftWatch } from "./drift-watch.ts";
import { planCreation, planEmptying, planSync, planUpdate } from "./keep-hooks.ts";
import { type DifferingSets, LargeSetReader, readWithoutLargeSets } from "./large-set-reader.ts";
import { chainKey, type ObjectKey, setKey } from "./references.ts";
import { isUnfiltered, objectKey, rulesetDrift } from "./ruleset-drift.ts";
import { splitTransaction } from "./split-transaction.ts";
import {
  activatesTable,
  enablesDomainUpdates,
  runInStages,
  stageDomainSet,
  stageIntervalSets,
  stageLargeSets,
  stageTableActivation,
} from "./stage-transaction.ts";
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

/** The maximum number of attempts to write the nftables ruleset in one `apply()` call. */
const MAX_ATTEMPTS = 10;
/** The attempt number from which a failing ruleset write rebuilds the nftables tables from scratch. */
const REBUILD_FROM_ATTEMPT = 7;
/** The attempt number from which a rebuild deletes the old tables, because they may be impossible to read or empty. */
const DELETE_FROM_ATTEMPT = 9;
/**
 * The number of failed nftables writes after which kernel drift is ruled out as the cause. Later attempts omit the
 * parts of the ruleset that the kernel rejects.
 */
const SKIP_FROM_ATTEMPT = 3;
const INITIAL_BACKOFF_MS = 1;
/**
 * The largest transaction that runs with notifications on. The kernel allocates a page for each change. The limit covers
 * the dozens of pods that a slow agent applies at once, because a read-back would put that agent further behind.
 */
const MAX_OBSERVED_CHANGES = 5000;
/** The fallback socket buffer size: net.core.wmem_default on most kernels. */
const SMALLEST_BUFFER_BYTES = 212_992;

/** The treatment of a table that another replaces. Deleting needs no read-back, but drops all queued packets. */
type Disposal = "empty" | "delete";

export interface ProgrammerOptions {
  readonly nft: NftConnection;
  readonly clock: CpuClock;
  readonly tables: readonly DesiredTable[];
  readonly counters: DataplaneCounters;
  /** Aborts the backoff between nftables write attempts. `apply()` then throws the signal's reason. */
  readonly signal: AbortSignal;
  /**
   * Watches for nftables changes by other processes. It is paused during Bulrush's own writes, because change
   * notifications slow writes down.
   */
  readonly watch?: DriftWatch;
  /** Called before drift is repaired. Returns true if the drift may have let packets bypass policy. */
  readonly causesGap?: (items: readonly DriftItem[]) => boolean;
  /**
   * Called when packets may have bypassed policy. Returns operations to include in the write that restores the rules.
   */
  readonly onGap?: () => readonly NftOperation[];
  /**
   * Called when the domain name set may be empty or may have missed changes: after a table has begun to receive them,
   * and after a repair. A table that replaces another starts to filter only after this call. A table that was
   * dormant starts to filter just before the call, and denies resolved addresses until its set has been filled.
   */
  readonly onDomainSetWritable?: () => void;
  /**
   * Returns true for tables that enforce policy. If such a table is missing at startup, packets may have bypassed
   * policy. Without this callback, no table is checked at startup.
   */
  readonly enforcesPolicy?: (table: DesiredTable) => boolean;
  /** A table that only observes packets. It is skipped for whatever reason the kernel keeps rejecting it. */
  readonly expendable?: DesiredTable;
  /** Returns true if another program's rules enforce the same policy. Then a table missing at startup is not a gap. */
  readonly hasOtherEnforcer?: () => boolean;
  /**
   * Called once, before the first write. Returns true if this host has never enforced policy. Then a table that does
   * not exist at startup is not a gap.
   */
  readonly recordFirstInstall?: () => boolean;
  readonly log: Log;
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
 * a rejected expendable table is skipped until restart.
 *
 * A failed transaction changes nothing. New large, interval or domain name sets are written first and tables are
 * deleted last (stage-transaction.ts), and an oversized transaction is split (split-transaction.ts). These sequences are
 * safe to interrupt.
 *
 * Invariant: while `#inSync` is false, every write is planned from a read-back or rebuilds the tables.
 */
export class RulesetProgrammer {
  readonly #options: ProgrammerOptions;
  readonly #largeSets: LargeSetReader;
  #tables: readonly DesiredTable[];
  #inSync = false;
  #hasApplied = false;
  /** Undefined until the first `apply()`. */
  #isFirstInstall: boolean | undefined;
  #refreshDue = false;
  #hasSkippedRefresh = false;
  /** True if packets may be bypassing policy and the write that restores the rules has not succeeded yet. */
  #hasGap = false;
  /** The maximum size of each part of a split transaction. Reset once the ruleset is written. */
  #budgetBytes: number | undefined;
  /** False once it is certain that no interrupted rebuild has left a temporary (standby) table in the kernel. */
  #mayHaveStandby = true;

  constructor(options: ProgrammerOptions) {
    this.#options = options;
    this.#largeSets = new LargeSetReader(options.nft, options.clock);
    this.#tables = options.tables;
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
    this.#isFirstInstall ??= this.#options.recordFirstInstall?.() === true;
    if (this.#inSync) {
      await this.#program();
      await this.#refresh();
    } else await this.#program();
    this.#refreshDue = false;
  }

  async #program(): Promise<void> {
    let backoffMs = INITIAL_BACKOFF_MS;
    for (let attempt = 1; ; attempt++) {
      try {
        const shouldRebuild = attempt >= REBUILD_FROM_ATTEMPT;
        const recovery = this.#inSync || shouldRebuild ? undefined : this.#planRecovery();
        if (recovery !== undefined) this.#detectDriftGap(recovery.plan, recovery.pendingKeys);
        if (shouldRebuild) this.#rebuild(attempt >= DELETE_FROM_ATTEMPT ? "delete" : "empty");
        else this.#run(recovery?.plan ?? this.#planChanges());
        if (recovery !== undefined) this.#afterResync(recovery.plan, recovery.pendingKeys);
        for (const table of this.#tables) table.markApplied();
        this.#inSync = true;
        this.#hasGap = false;
        this.#hasApplied = true;
        // Only a read-back finds the standby copies of tables that are no longer needed.
        if (recovery !== undefined) this.#mayHaveStandby = false;
        this.#budgetBytes = undefined;
        return;
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        this.#inSync = false;
        this.#options.counters.applyFailures++;
        this.#options.log("warn", "Failed to apply nftables transaction", {
          attempt,
          error: error.message,
          ...error.data,
        });
        if (attempt >= SKIP_FROM_ATTEMPT) {
          this.#skipExpendable(error);
          for (const table of this.#tables)
            table.failClosed(rejectedObjects(error, table, attempt >= REBUILD_FROM_ATTEMPT));
        }
        if (attempt === MAX_ATTEMPTS)
          throw new DataplaneError(
            `Failed to apply nftables transaction after ${MAX_ATTEMPTS} attempts: ${error.message}`,
            {
              code: "DATAPLANE_PROGRAM",
              op: "Apply nftables transaction",
              cause: error,
            },
          );
        // If the nftables transaction is too large for the socket buffer, skip ahead to rebuilding the table. An
        // incremental retry would be just as large, whereas a rebuild can be split into smaller transactions.
        if (isTooLarge(error)) attempt = Math.max(attempt, REBUILD_FROM_ATTEMPT - 1);
      }
      await sleep(this.#options.clock, backoffMs, this.#options.signal);
      backoffMs *= 2;
    }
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
      this.#detectDriftGap(plan, new Set());
      this.#run(plan);
      this.#afterResync(plan, new Set());
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#inSync = false;
      await this.#program();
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
      const desired = table.state();
      if (!this.#hasApplied && this.#options.enforcesPolicy?.(table) === true && isUnfiltered(desired, actual))
        this.#detectStartupGap(table, actual);
      transaction.append(planSync(desired, actual));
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
    const gapOperations = this.#gapOperations();
    if (!gapOperations.isEmpty) this.#runOne(gapOperations);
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
    this.#runOrSplit(planWithoutBaseChains(to));
    for (const part of stageDomainSet(planActivation(to))) this.#runOne(part);
    this.#dispose(from, disposal);
  }

  #dispose(tables: readonly TableRef[], disposal: Disposal): void {
    if (disposal === "delete") return this.#runOrSplit(planDeletion(tables));
    this.#deactivate(tables);
    const transaction = new Transaction();
    for (const table of this.#readExisting(tables)) transaction.append(planEmptying(table));
    this.#runOrSplit(transaction);
  }

  /** Empties the base chains of tables whose replacements are active. Afterward, no packet uses the tables. */
  #deactivate(tables: readonly TableRef[]): void {
    const { nft } = this.#options;
    const live = this.#readExisting(tables).filter(isLive);
    if (live.length === 0) return;
    // A packet that passed a replacement before it had rules must still meet the old rules.
    nft.waitForPackets();
    this.#runOne(planDeactivation(live));
    // A packet that is within the old rules must still find their sets and maps.
    nft.waitForPackets();
  }

  #readExisting(tables: readonly TableRef[]): TableReadback[] {
    return tables.flatMap(({ family, name }) => this.#options.nft.readTable(family, name, withoutElements) ?? []);
  }

  #detectStartupGap(table: DesiredTable, actual: TableReadback | undefined): void {
    // `inspect()` can run before the first `apply()`, which reads the tables again.
    if (this.#isFirstInstall === undefined || (this.#isFirstInstall && actual === undefined)) return;
    const standby = this.#options.nft.readTable(table.family, standbyName(table.name), withoutElements);
    const isEnforced = (standby !== undefined && isLive(standby)) || this.#options.hasOtherEnforcer?.() === true;
    if (!isEnforced) this.#hasGap = true;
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
      const [first = new Transaction(), ...others] = stageTableActivation(transaction);
      const parts = [this.#gapOperations().append(first), ...others]
        .flatMap(stageLargeSets)
        .flatMap(stageIntervalSets)
        .flatMap(stageDomainSet);
      for (const part of parts) this.#runOrSplit(part);
    }
    this.#hasGap = false;
  }

  /**
   * Returns the extra nftables operations to commit when repairing a ruleset that may have let packets bypass policy.
   * Returns an empty transaction if policy was enforced throughout.
   */
  #gapOperations(): Transaction {
    const transaction = new Transaction();
    if (this.#hasGap) for (const operation of this.#options.onGap?.() ?? []) transaction.push(operation);
    return transaction;
  }

  /** Runs a transaction, splitting it if it exceeds the socket buffer. */
  #runOrSplit(transaction: Transaction): void {
    if (transaction.isEmpty) return;
    try {
      this.#runOne(transaction);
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
      for (const part of parts) this.#runOne(part);
    } catch (error) {
      // Earlier parts of the split transaction are already committed. The next attempt uses smaller parts.
      if (isTooLarge(error)) this.#budgetBytes /= 2;
      throw error;
    }
  }

  #runOne(transaction: Transaction): void {
    const { nft, watch } = this.#options;
    runInStages(nft, transaction, (part) => {
      if (watch === undefined) nft.run(part);
      else this.#runUnwatched(part, watch);
      this.#options.counters.nftTransactions++;
      const isWritableNow = part.operations.some(enablesDomainUpdates) || part.operations.some(activatesTable);
      if (isWritableNow) this.#options.onDomainSetWritable?.();
    });
  }

  /** Runs a transaction on another watched table, which must not count as an external change. Throws an NftError. */
  runOwn(transaction: Transaction): void {
    const { nft, watch } = this.#options;
    if (watch === undefined) nft.run(transaction);
    else this.#runUnwatched(transaction, watch);
  }

  /**
   * Runs a transaction while the drift watch is paused, and then tells the watch what other processes changed meanwhile.
   * For a large transaction, only the ruleset's generation number is affordable, which names no table.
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
    if (countChanges(transaction) <= MAX_OBSERVED_CHANGES) return watch.onMissedChanges(nft.changesDuring(run));
    const before = nft.generation();
    run();
    if (nft.generation() - before > 1) watch.onMissedChanges(undefined);
  }

  #detectDriftGap(repair: Transaction, pendingKeys: ReadonlySet<string>): void {
    if (!this.#hasApplied || repair.isEmpty) return;
    const { items } = rulesetDrift(repair, pendingKeys);
    this.#hasGap ||= items.length > 0 && this.#options.causesGap?.(items) === true;
  }

  /** Follows each successful write that was planned from a read-back: the first one, and each repair. */
  #afterResync(repair: Transaction, pendingKeys: ReadonlySet<string>): void {
    this.#countDrift(repair, pendingKeys);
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

const withoutElements = (): ReadonlySet<string> => new Set();

/** Estimates the objects and elements that a transaction changes. A deleted table may hold any number. */
function countChanges({ operations }: Transaction): number {
  let count = 0;
  for (const operation of operations) {
    if (operation.kind === "delete-table") return Infinity;
    count += "elements" in operation ? operation.elements.length : 1;
  }
  return count;
}

function isTooLarge(error: unknown): error is NftError {
  return error instanceof NftError && error.code === NFT_ERROR_CODES.tooLarge;
}

/** Returns the table's chains and sets whose contents the kernel rejected, each with the reason. */
function rejectedObjects(error: CodedError, table: DesiredTable, isRebuild: boolean): Map<ObjectKey, string> {
  const reasons = new Map<ObjectKey, string>();
  for (const { errnoName, operation } of failuresIn(table, error)) {
    const [kind, , , name = ""] = operation.split(" ");
    // If the kernel rejected the table itself, do not report any of its chains or sets as rejected.
    if (kind === "add-table") return new Map();
    // ENOENT usually means that another process has just deleted an nftables object. While a table is rebuilt from
    // scratch, it means that a kernel module is missing.
    if (errnoName === "ENOENT" && !isRebuild) continue;
    const reason = `The kernel rejected ${operation}: ${errnoName}`;
    if (kind === "add-rule") reasons.set(chainKey(name), reason);
    else if (kind === "add-set" || kind === "add-elements") reasons.set(setKey(name), reason);
  }
  return reasons;
}

/** Returns the rejected operations on a table or its standby copy, such as "add-chain arp calico-arp cali-OUTPUT". */
function failuresIn(table: DesiredTable, error: CodedError): NftError["failures"] {
  return (error instanceof NftError ? error.failures : []).filter(({ operation }) => {
    const [, family, name] = operation.split(" ");
    return family === table.family && (name === table.name || name === standbyName(table.name));
  });
}
