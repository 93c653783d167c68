import { type Clock, Throttle } from "@bulrush/base";
import type { NftOperation, Transaction } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { WriteObserver } from "../../kernel/nftables/ruleset-programmer.ts";
import { isSingleCommit } from "../../kernel/nftables/stage-transaction.ts";
import { type DesiredTables, TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { isRecheckChain } from "./render/layer.ts";
import { CACHE_CHAINS } from "./render/recheck/judge-chains.ts";
import { LISTS, STATE } from "./render/recheck/sets.ts";

/** Every active connection is judged again after a renewal, so sustained changes share one each second. */
const PACE = { burst: 10, intervalMs: 1000 } as const;
const CACHE_SETS = [STATE.allowed.name, STATE.allowedReplies.name];
/** The sets whose lost elements deny no connection, unless a rule changes too. */
const HARMLESS_SETS: ReadonlySet<string> = new Set([LISTS.names, LISTS.pickedUp, LISTS.routedPods, LISTS.hairpins]);

/**
 * Empties the kernel's cache of allowed connections after a change that can deny one. It deletes the sets and creates
 * them again, with the rules that use them, because a flush takes time for each element.
 *
 * The renewal is part of the change's transaction if that takes effect at one instant. A packet in flight then still runs
 * the old rules, and caches their verdict in the old set. Otherwise, the renewal follows in a transaction of its own.
 */
export class VerdictCache implements WriteObserver {
  /** The number of renewals so far. */
  renewals = 0;
  readonly #tables: DesiredTables;
  readonly #clock: Clock;
  readonly #throttle: Throttle;
  #isStale = true;
  /** The monotonic time from which the next renewal may run, once one has been requested. */
  #permitAtMs: number | undefined;

  constructor(tables: DesiredTables, clock: Clock) {
    this.#tables = tables;
    this.#clock = clock;
    this.#throttle = new Throttle(clock.monotonicMs(), PACE.burst, PACE.intervalMs, PACE.burst);
  }

  /** Returns the monotonic time at which a write would renew the cache, or `undefined` if it needs no renewal. */
  dueAtMs(): number | undefined {
    const isInUse = this.#tables.values().some((table) => table.liveSet(STATE.allowed.name) !== undefined);
    if (!this.#isStale || !isInUse) return undefined;
    const nowMs = this.#clock.monotonicMs();
    this.#permitAtMs ??= nowMs + this.#throttle.reserve(nowMs);
    return this.#permitAtMs;
  }

  get isDue(): boolean {
    return (this.dueAtMs() ?? Infinity) <= this.#clock.monotonicMs();
  }

  invalidate(): void {
    this.#isStale = true;
  }

  extend(plan: Transaction): void {
    this.#isStale ||= plan.operations.some(mayDeny);
    if (!this.isDue || !isSingleCommit(plan)) return;
    for (const table of this.#tables.values()) renew(table, plan);
    this.#isStale = false;
    this.#permitAtMs = undefined;
    this.renewals++;
  }
}

/** New set elements do not count. The caller knows whether a rule denies them. */
function mayDeny(operation: NftOperation): boolean {
  if (operation.table.name !== TABLE_NAME) return false;
  if (operation.kind === "delete-elements") return !HARMLESS_SETS.has(operation.set.name);
  if (operation.kind === "add-map-elements" || operation.kind === "delete-map-elements")
    return isRecheckChain(operation.map.name);
  return "chain" in operation && isRecheckChain(operation.chain);
}

function renew(table: DesiredTable, plan: Transaction): void {
  const ref = { family: table.family, name: table.name };
  const chains = CACHE_CHAINS.flatMap((name) => table.liveChain(name) ?? []);
  for (const { name } of chains) plan.flushChain(ref, name);
  for (const name of CACHE_SETS) plan.deleteSet(ref, name).addSet(ref, table.definedSet(name).state());
  for (const { name, rules } of chains) for (const rule of rules) plan.addRule(ref, name, rule);
}
