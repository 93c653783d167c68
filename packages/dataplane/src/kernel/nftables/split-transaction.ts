import { type NftOperation, objectOf, Transaction } from "@bulrush/nftables";

/**
 * Upper estimates of the encoded sizes of nftables operations, used to decide where to split an oversized transaction.
 */
const ELEMENT_BYTES = 100;
const RULE_BYTES = 1500;
const OTHER_BYTES = 200;

/**
 * Splits a transaction that exceeds the socket buffer into parts of about `budgetBytes` that are safe to run in order:
 *
 *     1  set elements, in plan order            sets are briefly newer than the rules
 *     2  new chains and their rules             not reachable yet
 *     3  changed chains, base chains and maps   one atomic part
 *     4  set deletions                          no longer referenced
 *
 * No part leaves a hook without its rules. A transaction that deletes a table or recreates an object is returned whole.
 */
export function splitTransaction(transaction: Transaction, budgetBytes: number): Transaction[] {
  const { operations } = transaction;
  if (operations.some(({ kind }) => kind === "delete-table") || recreatesObject(operations)) return [transaction];
  const newChains = new Set<string>();
  for (const operation of operations)
    if (operation.kind === "add-chain" && operation.base === undefined) newChains.add(chainKey(operation));
  const stages: readonly NftOperation[][] = [[], [], [], []];
  for (const operation of operations) stages[stageOf(operation, newChains)]?.push(operation);
  const [sets = [], chains = [], changes = [], setDeletions = []] = stages;
  // Create all chains before their rules, because rules jump between the chains.
  const ordered = chains.toSorted((a, b) => Number(b.kind === "add-chain") - Number(a.kind === "add-chain"));
  return [
    ...pack(
      sets.flatMap((operation) => chunkElements(operation, budgetBytes)),
      budgetBytes,
    ),
    ...pack(ordered, budgetBytes),
    ...pack(changes, Infinity),
    ...pack(setDeletions, budgetBytes),
  ].filter((part) => !part.isEmpty);
}

function stageOf(operation: NftOperation, newChains: ReadonlySet<string>): number {
  switch (operation.kind) {
    case "add-table":
    case "add-set":
    case "flush-set":
    case "add-elements":
    case "delete-elements":
    case "add-map":
      return 0;
    case "add-chain":
    case "add-rule":
      return newChains.has(chainKey(operation)) ? 1 : 2;
    case "delete-set":
      return 3;
    default:
      // By default, an nftables operation goes in the atomic part of a split transaction. That is always safe.
      return 2;
  }
}

function chainKey(operation: Extract<NftOperation, { readonly chain: string }>): string {
  return `${operation.table.family} ${operation.chain}`;
}

/** Returns true if the operations delete and then recreate a chain, set or map. */
function recreatesObject(operations: readonly NftOperation[]): boolean {
  const deleted = new Set<string>();
  for (const operation of operations) {
    const object = objectOf(operation);
    if (object === undefined) continue;
    const key = `${object.kind} ${operation.table.family} ${object.name}`;
    if (operation.kind === `delete-${object.kind}`) deleted.add(key);
    else if (operation.kind === `add-${object.kind}` && deleted.has(key)) return true;
  }
  return false;
}

function pack(operations: readonly NftOperation[], budgetBytes: number): Transaction[] {
  const parts: Transaction[] = [];
  let part = new Transaction();
  let bytes = 0;
  for (const operation of operations) {
    const size = estimateBytes(operation);
    if (bytes > 0 && bytes + size > budgetBytes) {
      parts.push(part);
      part = new Transaction();
      bytes = 0;
    }
    part.push(operation);
    bytes += size;
  }
  parts.push(part);
  return parts;
}

function estimateBytes(operation: NftOperation): number {
  switch (operation.kind) {
    case "add-elements":
    case "delete-elements":
      return OTHER_BYTES + operation.elements.length * ELEMENT_BYTES;
    case "add-rule":
      return RULE_BYTES;
    default:
      return OTHER_BYTES;
  }
}

function chunkElements(operation: NftOperation, budgetBytes: number): NftOperation[] {
  if (operation.kind !== "add-elements" && operation.kind !== "delete-elements") return [operation];
  const size = Math.max(1, Math.floor((budgetBytes - OTHER_BYTES) / ELEMENT_BYTES));
  const chunks: NftOperation[] = [];
  for (let offset = 0; offset < operation.elements.length; offset += size)
    chunks.push({ ...operation, elements: operation.elements.slice(offset, offset + size) });
  return chunks;
}
