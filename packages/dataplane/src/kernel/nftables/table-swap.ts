import { planTable, type TableReadback, type TableRef, type TableState, Transaction } from "@bulrush/nftables";
import { setKey } from "./stage-transaction.ts";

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

/** Returns true if the table receives packets: it has a base chain and is not dormant. */
export function isLive(table: Pick<TableReadback, "dormant" | "chains">): boolean {
  return !table.dormant && [...table.chains.values()].some(({ base }) => base !== undefined);
}

/**
 * Plans the creation of tables without their base chains. The tables must not exist. The transaction is safe to split.
 */
export function planWithoutHooks(states: readonly TableState[]): Transaction {
  const transaction = new Transaction();
  for (const state of states) planTable(withoutHooks(state), undefined, transaction);
  return transaction;
}

/**
 * Plans an atomic switch between tables: adds the base chains of `to`, which {@link planWithoutHooks} created, and
 * deletes the `from` tables. Run it through `stageTableDeletion`.
 */
export function planTakeover(to: readonly TableState[], from: readonly TableState[]): Transaction {
  const transaction = new Transaction();
  for (const state of to) planTable(state, withoutHooks(state), transaction);
  return transaction.append(planDeletion(from));
}

/** Plans the deletion of tables. With `stageTableDeletion`, it also succeeds for tables that do not exist. */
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
    if (operation.kind === "delete-set") deleted.add(setKey(operation, operation.set));
    return operation.kind === "add-set" && operation.set.interval && deleted.has(setKey(operation, operation.set.name));
  });
}
