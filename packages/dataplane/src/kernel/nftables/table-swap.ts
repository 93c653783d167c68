import { planTable, type TableReadback, type TableRef, type TableState, Transaction } from "@bulrush/nftables";
import { planCreation } from "./keep-hooks.ts";
import { stagedSetKey } from "./stage-transaction.ts";
import { isDomainUpdateChain } from "./tables.ts";

/** The name suffix of the standby table, which enforces policy while the primary table is rebuilt. */
const STANDBY_SUFFIX = "-standby";

/** Returns a copy of an nftables table with the "-standby" name suffix, for use while the original is rebuilt. */
export function standbyOf(state: TableState): TableState {
  return { ...state, name: standbyName(state.name) };
}

export function standbyName(name: string): string {
  return `${name}${STANDBY_SUFFIX}`;
}

/** Returns the table without its base chains, so that it receives no packets. */
function withoutHooks(state: TableState): TableState {
  return { ...state, chains: new Map([...state.chains].filter(([, { base }]) => base === undefined)) };
}

/** Returns true if the table filters packets: it is not dormant, and a base chain that sees traffic has rules. */
export function isLive(table: Pick<TableReadback, "dormant" | "chains">): boolean {
  if (table.dormant) return false;
  const hooks = table.chains.values().filter(({ base, name }) => base !== undefined && !isDomainUpdateChain(name));
  return hooks.some(({ rules }) => rules.length > 0);
}

/**
 * Plans the creation of tables without their base chains. The tables must be missing or empty. The transaction is
 * safe to split.
 */
export function planWithoutBaseChains(states: readonly TableState[]): Transaction {
  const transaction = new Transaction();
  for (const state of states) {
    const empty = { ...state, chains: new Map(), sets: new Map(), maps: new Map() };
    transaction.append(planCreation(state));
    planTable(withoutHooks(state), empty, transaction);
  }
  return transaction;
}

/** Plans the addition of the base chains and their rules to the tables that {@link planWithoutBaseChains} created. */
export function planActivation(states: readonly TableState[]): Transaction {
  const transaction = new Transaction();
  for (const state of states) planTable(state, withoutHooks(state), transaction);
  return transaction;
}

/** Plans the removal of the rules of all base chains, after which no packet reaches the rest of the tables. */
export function planDeactivation(tables: readonly TableReadback[]): Transaction {
  const transaction = new Transaction();
  for (const { chains, family, name } of tables)
    for (const chain of chains.values())
      if (chain.base !== undefined) transaction.flushChain({ family, name }, chain.name);
  return transaction;
}

/**
 * Plans the deletion of tables, which drops all queued packets (keep-hooks.ts). With `runInStages`, it also
 * succeeds for tables that do not exist.
 */
export function planDeletion(tables: readonly TableRef[]): Transaction {
  const transaction = new Transaction();
  for (const { family, name } of tables) transaction.deleteTable({ family, name });
  return transaction;
}

/**
 * Returns true if the transaction recreates an interval set under the same name. Such a set cannot be filled in advance
 * (stage-transaction.ts), so rules would briefly see it empty.
 */
export function recreatesIntervalSet({ operations }: Transaction): boolean {
  const deleted = new Set<string>();
  return operations.some((operation) => {
    if (operation.kind === "delete-set") deleted.add(stagedSetKey(operation, operation.set));
    return (
      operation.kind === "add-set" && operation.set.interval && deleted.has(stagedSetKey(operation, operation.set.name))
    );
  });
}
