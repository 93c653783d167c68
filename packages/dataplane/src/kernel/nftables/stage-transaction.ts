import { type NftConnection, type NftOperation, Transaction } from "@bulrush/nftables";
import { LARGE_SET_ELEMENTS } from "./desired-set.ts";
import { DOMAIN_UPDATE_CHAINS, isDomainUpdateChain } from "./tables.ts";

/** A transaction with up to this many rules and elements fits in the smallest socket buffer. */
const MAX_SMALL_CHANGES = 300;

/** Returns true if a transaction needs no stages or parts, and all its changes become visible at one instant. */
export function isSingleCommit({ operations }: Transaction): boolean {
  let changes = 0;
  for (const operation of operations) {
    if (operation.kind === "add-table" || enablesDomainUpdates(operation) || createsTimeoutSet(operation)) return false;
    if ("set" in operation && typeof operation.set === "object" && operation.set.interval) return false;
    changes += "elements" in operation ? operation.elements.length : 1;
  }
  return changes <= MAX_SMALL_CHANGES;
}

/**
 * Splits a transaction so that each new large set is created and filled in its own transaction, before the rest. The
 * kernel runs one transaction at a time, so a long one would block kube-proxy and the CNI plugins for seconds.
 */
export function stageLargeSets(transaction: Transaction): Transaction[] {
  const { operations } = transaction;
  if (recreatedTables(operations).size > 0) return [transaction];
  const deleted = new Set<string>();
  const created = new Set<string>();
  const newTables = new Set(operations.filter(({ kind }) => kind === "add-table").map(tableKey));
  const stages = new Map<string, Transaction>();
  for (const operation of operations) {
    if (operation.kind === "delete-set" || operation.kind === "delete-map")
      deleted.add(stagedSetKey(operation, operation.kind === "delete-set" ? operation.set : operation.map));
    if (operation.kind !== "add-set" && operation.kind !== "add-elements") continue;
    const { set, table } = operation;
    const key = stagedSetKey(operation, set.name);
    if (operation.kind === "add-set") created.add(key);
    else if (operation.elements.length >= LARGE_SET_ELEMENTS && created.has(key) && !deleted.has(key)) {
      // A table is added only once. If another process then deletes it, the later stages must fail.
      const stage = newTables.delete(tableKey(operation)) ? new Transaction().addTable(table) : new Transaction();
      stages.set(key, stage.addSet(table, set).push(operation));
    }
  }
  const [, rest] = transaction.partition((operation) =>
    operation.kind === "add-table"
      ? operation.dormant === undefined && !newTables.has(tableKey(operation))
      : (operation.kind === "add-set" || operation.kind === "add-elements") &&
        stages.has(stagedSetKey(operation, operation.set.name)),
  );
  return [...stages.values(), rest];
}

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
  if (recreatedTables(operations).size > 0) return [transaction];
  const deleted = new Set<string>();
  const created = new Set<string>();
  for (const operation of operations) {
    if (operation.kind === "delete-set") deleted.add(stagedSetKey(operation, operation.set));
    else if (operation.kind === "add-set" && operation.set.interval)
      created.add(stagedSetKey(operation, operation.set.name));
  }
  const isFirstStage = (operation: NftOperation): boolean => {
    if (operation.kind === "add-table") return true;
    if (operation.kind !== "add-set" && operation.kind !== "add-elements") return false;
    const key = stagedSetKey(operation, operation.set.name);
    return created.has(key) && !deleted.has(key);
  };
  const [firstStage, rest] = transaction.partition(isFirstStage);
  return firstStage.operations.every(({ kind }) => kind === "add-table") ? [transaction] : [firstStage, rest];
}

/** Returns true if the operation makes a table receive the changes of the domain name set. */
export function enablesDomainUpdates(operation: NftOperation): boolean {
  return operation.kind === "add-rule" && operation.chain === DOMAIN_UPDATE_CHAINS.receive;
}

/**
 * Splits a transaction so that the domain name set, and the chains that change it, are committed before everything else.
 * The set starts empty, so the caller must fill it between the parts. Otherwise the new rules would deny addresses that
 * the rules of a replaced table allow.
 *
 * Recreated tables and sets cannot be staged this way.
 */
export function stageDomainSet(transaction: Transaction): Transaction[] {
  const { operations } = transaction;
  const tables = new Set(operations.filter(enablesDomainUpdates).map(tableKey));
  if (tables.size === 0 || recreatedTables(operations).size > 0) return [transaction];
  const deleted = new Set<string>();
  for (const operation of operations) {
    if (operation.kind === "delete-set") deleted.add(stagedSetKey(operation, operation.set));
    else if (createsTimeoutSet(operation) && deleted.has(stagedSetKey(operation, operation.set.name)))
      return [transaction];
  }
  const isFirstStage = (operation: NftOperation): boolean => {
    if (!tables.has(tableKey(operation))) return false;
    if ("chain" in operation) return isDomainUpdateChain(operation.chain);
    return operation.kind === "add-table" || createsTimeoutSet(operation);
  };
  return [...transaction.partition(isFirstStage)];
}

function createsTimeoutSet(operation: NftOperation): operation is NftOperation & { readonly kind: "add-set" } {
  return operation.kind === "add-set" && operation.set.timeout === true;
}

/** Returns the keys of the nftables tables that the operations delete and also write to. */
function recreatedTables(operations: readonly NftOperation[]): ReadonlySet<string> {
  const deleted = new Set(operations.filter(({ kind }) => kind === "delete-table").map(tableKey));
  if (deleted.size === 0) return deleted;
  return deleted.intersection(new Set(operations.filter(({ kind }) => kind !== "delete-table").map(tableKey)));
}

function tableKey({ table }: NftOperation): string {
  return `${table.family} ${table.name}`;
}

export function stagedSetKey({ table }: NftOperation, name: string): string {
  return `${table.family} ${name}`;
}

/** Returns true if the operation clears a table's dormant flag. */
export function activatesTable(operation: NftOperation): boolean {
  return operation.kind === "add-table" && operation.dormant === false;
}

/**
 * Splits a transaction so that dormant tables are activated first. The kernel cannot clear a table's dormant flag and
 * add a base chain in the same transaction. Their outdated sets are flushed in the same part, because a later attempt
 * could not tell that the tables were dormant.
 */
export function stageTableActivation(transaction: Transaction): Transaction[] {
  const [firstStage, rest] = transaction.partition(
    (operation) => activatesTable(operation) || operation.kind === "flush-set",
  );
  return firstStage.isEmpty ? [transaction] : [firstStage, rest];
}

/**
 * Splits a transaction that deletes tables into three parts: its other changes, which may be none, then making the
 * tables dormant, and then deleting them. Tables that it recreates are replaced in the first part. For a packet in flight,
 * deleting a table is not atomic:
 *
 * - The packet can pass the table's replacement before that has rules, and then find the table's hook gone. No policy
 *   would apply to it.
 * - The kernel empties a deleted table's verdict maps while the packet still runs its rules. The dispatch chains would
 *   drop it. A dormant table loses its hooks while its maps are intact.
 */
export function stageTableDeletion(transaction: Transaction): Transaction[] {
  const recreated = recreatedTables(transaction.operations);
  const [deletions, rest] = transaction.partition(
    (operation) => operation.kind === "delete-table" && !recreated.has(tableKey(operation)),
  );
  if (deletions.isEmpty) return [transaction];
  const deactivation = new Transaction();
  for (const { table } of deletions.operations) deactivation.addTable(table, true);
  return [rest, deactivation, deletions];
}

/**
 * Passes each part from {@link stageTableDeletion} to `run`, and waits for the packets in flight between the parts.
 * Throws what `run` throws, and the tables to delete may then be dormant.
 */
export function runInStages(
  nft: Pick<NftConnection, "waitForPackets">,
  transaction: Transaction,
  run: (part: Transaction) => void,
): void {
  for (const [index, part] of stageTableDeletion(transaction).entries()) {
    if (index > 0) nft.waitForPackets();
    if (!part.isEmpty) run(part);
  }
}
