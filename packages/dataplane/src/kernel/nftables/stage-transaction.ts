import type { NftOperation, Transaction } from "@bulrush/nftables";

/**
 * Splits a transaction so that new interval sets, their elements and new tables are committed before everything else.
 *
 * The kernel switches rules atomically, but interval set elements become visible some microseconds later (longer for
 * large sets). In that window, new rules would see an empty set. Creating an unreferenced set early is harmless.
 *
 * Recreated tables and sets cannot be staged this way; table-swap.ts handles them.
 */
export function stageIntervalSets(transaction: Transaction): Transaction[] {
  const { operations } = transaction;
  if (recreatesTable(operations)) return [transaction];
  const deleted = new Set<string>();
  const created = new Set<string>();
  for (const operation of operations) {
    if (operation.kind === "delete-set") deleted.add(setKey(operation, operation.set));
    else if (operation.kind === "add-set" && operation.set.interval) created.add(setKey(operation, operation.set.name));
  }
  const isFirstStage = (operation: NftOperation): boolean => {
    if (operation.kind === "add-table") return true;
    if (operation.kind !== "add-set" && operation.kind !== "add-elements") return false;
    const key = setKey(operation, operation.set.name);
    return created.has(key) && !deleted.has(key);
  };
  const [firstStage, rest] = transaction.partition(isFirstStage);
  return firstStage.operations.every(({ kind }) => kind === "add-table") ? [transaction] : [firstStage, rest];
}

/** Returns true if the operations delete an nftables table and also write to that table. */
function recreatesTable(operations: readonly NftOperation[]): boolean {
  const deleted = new Set<string>();
  for (const { kind, table } of operations) if (kind === "delete-table") deleted.add(`${table.family} ${table.name}`);
  if (deleted.size === 0) return false;
  return operations.some(({ kind, table }) => kind !== "delete-table" && deleted.has(`${table.family} ${table.name}`));
}

function setKey({ table }: NftOperation, name: string): string {
  return `${table.family} ${name}`;
}

/**
 * Splits a transaction so that dormant tables are activated first. The kernel cannot clear a table's dormant flag and
 * add a base chain in the same transaction.
 */
export function stageTableActivation(transaction: Transaction): Transaction[] {
  const [firstStage, rest] = transaction.partition(
    (operation) => operation.kind === "add-table" && operation.dormant === false,
  );
  return firstStage.isEmpty ? [transaction] : [firstStage, rest];
}
