import type { MapShape, NftOperation, RuleHandle, SetShape, TableRef } from "./operation.ts";
import type { BaseChain, RuleState } from "./state.ts";
import type { Verdict } from "./statement.ts";

/**
 * An ordered list of operations that are applied atomically, possibly to several tables. Operations are not validated
 * or encoded until a connection runs the transaction.
 */
export class Transaction {
  readonly #operations: NftOperation[] = [];

  /** A live view of the operations, which includes any operations added later. */
  get operations(): readonly NftOperation[] {
    return this.#operations;
  }

  get isEmpty(): boolean {
    return this.#operations.length === 0;
  }

  push(...operations: readonly NftOperation[]): this {
    for (const operation of operations) this.#operations.push(operation);
    return this;
  }

  /** Appends all operations of another transaction. */
  append(other: Transaction): this {
    for (const operation of other.#operations) this.#operations.push(operation);
    return this;
  }

  /** Splits the transaction into the operations that match `isFirst` and the rest, preserving their order. */
  partition(isFirst: (operation: NftOperation) => boolean): readonly [Transaction, Transaction] {
    const parts = [new Transaction(), new Transaction()] as const;
    for (const operation of this.#operations) parts[isFirst(operation) ? 0 : 1].push(operation);
    return parts;
  }

  /** Creates a table if it is missing. `dormant` sets or clears the dormant flag, even on an existing table. */
  addTable(table: TableRef, dormant?: boolean): this {
    return this.push({ kind: "add-table", table, ...(dormant === undefined ? {} : { dormant }) });
  }

  deleteTable(table: TableRef): this {
    return this.push({ kind: "delete-table", table });
  }

  /** Creates a regular chain, or a base chain if `base` is set. Adding an existing base chain updates its policy. */
  addChain(table: TableRef, chain: string, base?: BaseChain): this {
    return this.push({ kind: "add-chain", table, chain, ...(base === undefined ? {} : { base }) });
  }

  /** Deletes a chain. The kernel returns EBUSY unless all references to the chain are removed first. */
  deleteChain(table: TableRef, chain: string): this {
    return this.push({ kind: "delete-chain", table, chain });
  }

  flushChain(table: TableRef, chain: string): this {
    return this.push({ kind: "flush-chain", table, chain });
  }

  /** Appends a rule to a chain, or inserts it ahead of the rule `before`. */
  addRule(table: TableRef, chain: string, rule: RuleState, before?: RuleHandle): this {
    return this.push({ kind: "add-rule", table, chain, rule, ...(before === undefined ? {} : { before }) });
  }

  deleteRule(table: TableRef, chain: string, handle: RuleHandle): this {
    return this.push({ kind: "delete-rule", table, chain, handle });
  }

  addSet(table: TableRef, set: SetShape): this {
    return this.push({ kind: "add-set", table, set });
  }

  deleteSet(table: TableRef, set: string): this {
    return this.push({ kind: "delete-set", table, set });
  }

  flushSet(table: TableRef, set: string): this {
    return this.push({ kind: "flush-set", table, set });
  }

  /** Adds elements to a set. Does nothing if the list is empty. */
  addElements(table: TableRef, set: SetShape, elements: readonly string[]): this {
    if (elements.length === 0) return this;
    return this.push({ kind: "add-elements", table, set, elements });
  }

  /** Removes elements from a set. Does nothing if the list is empty. */
  deleteElements(table: TableRef, set: SetShape, elements: readonly string[]): this {
    return elements.length === 0 ? this : this.push({ kind: "delete-elements", table, set, elements });
  }

  addMap(table: TableRef, map: MapShape): this {
    return this.push({ kind: "add-map", table, map });
  }

  deleteMap(table: TableRef, map: string): this {
    return this.push({ kind: "delete-map", table, map });
  }

  /** Adds elements to a verdict map. Does nothing if the list is empty. */
  addMapElements(table: TableRef, map: MapShape, elements: readonly (readonly [string, Verdict])[]): this {
    return elements.length === 0 ? this : this.push({ kind: "add-map-elements", table, map, elements });
  }

  /** Removes keys from a verdict map. Does nothing if the list is empty. */
  deleteMapElements(table: TableRef, map: MapShape, keys: readonly string[]): this {
    return keys.length === 0 ? this : this.push({ kind: "delete-map-elements", table, map, keys });
  }
}
