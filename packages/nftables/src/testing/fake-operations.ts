import { unreachable } from "@bulrush/base";
import { type Interval, parseInterval } from "../element/interval.ts";
import { encodeKey, keyShape } from "../element/key-shape.ts";
import { setKeyShape } from "../element/set-elements.ts";
import type { MapShape, NftOperation, RuleHandle, SetShape } from "../operation.ts";
import type { BaseChain, RuleState } from "../state.ts";
import type { Verdict } from "../statement.ts";
import { hex } from "../wire/bytes.ts";
import {
  copyTable,
  type FakeChain,
  type FakeElement,
  type FakeMap,
  type FakeRule,
  type FakeSet,
  type FakeTable,
  ruleSets,
  ruleTargets,
  tableKey,
  verdictTarget,
} from "./fake-state.ts";

/** A simulated kernel rejection of an operation, with its errno name. */
export class FakeRejection extends Error {
  override readonly name = "FakeRejection";
  readonly errnoName: FakeErrno;

  constructor(errnoName: FakeErrno) {
    super(errnoName);
    this.errnoName = errnoName;
  }
}

export type FakeErrno =
  | "EBUSY"
  | "EEXIST"
  | "EINVAL"
  | "ELOOP"
  | "ENFILE"
  | "ENOENT"
  | "EOPNOTSUPP"
  | "ERANGE"
  | "ENAMETOOLONG";

function reject(errnoName: FakeErrno): never {
  throw new FakeRejection(errnoName);
}

/** Maximum object name length: NFT_NAME_MAXLEN minus the terminating NUL. */
const MAX_NAME_BYTES = 255;

/** Applies one transaction to a copy of the tables, so that changes are invisible until the commit. */
export class FakeOperations {
  readonly tables: Map<string, FakeTable>;
  readonly #nextHandle: () => RuleHandle;
  readonly #missingStatements: ReadonlySet<string>;
  readonly #copied = new Set<string>();
  /** The tables whose dormant flag changed in this transaction. */
  readonly #dormantChanged = new Set<string>();
  /** Whether any operation changed the ruleset. The kernel increments the generation only in that case. */
  changed = false;

  constructor(
    tables: ReadonlyMap<string, FakeTable>,
    nextHandle: () => RuleHandle,
    missingStatements: ReadonlySet<string>,
  ) {
    this.#missingStatements = missingStatements;
    this.tables = new Map(tables);
    this.#nextHandle = nextHandle;
  }

  /** Applies one operation, or throws {@link FakeRejection} without changing anything. */
  apply(operation: NftOperation): void {
    const key = tableKey(operation.table);
    if (operation.kind === "add-table") {
      if (this.tables.has(key)) {
        this.#setDormant(key, operation.dormant);
        return;
      }
      checkName(operation.table.name);
      const { dormant = false, table: ref } = operation;
      this.tables.set(key, { ref, dormant, chains: new Map(), sets: new Map() });
      this.#copied.add(key);
      this.changed = true;
      return;
    }
    const table = this.#table(key);
    this.changed = this.#applyTo(table, operation) || this.changed;
  }

  /** Sets or clears a table's dormant flag. Does nothing if `dormant` is undefined. */
  #setDormant(key: string, dormant: boolean | undefined): void {
    const table = this.#table(key);
    if (dormant === undefined || dormant === table.dormant) return;
    // The kernel rejects a second change to a table's dormant flag in the same transaction.
    if (this.#dormantChanged.has(key)) reject("EINVAL");
    this.#dormantChanged.add(key);
    table.dormant = dormant;
    this.changed = true;
  }

  /** Applies an operation to a table and returns whether it counts as a change. */
  #applyTo(table: FakeTable, operation: Exclude<NftOperation, { kind: "add-table" }>): boolean {
    switch (operation.kind) {
      case "delete-table":
        this.tables.delete(tableKey(table.ref));
        return true;
      case "add-chain":
        if (operation.base !== undefined && this.#dormantChanged.has(tableKey(table.ref))) reject("EINVAL");
        return addChain(table, operation.chain, operation.base);
      case "delete-chain":
        return deleteChain(table, operation.chain);
      case "flush-chain":
        return setRules(table, operation.chain, () => []);
      case "add-rule":
        return this.#addRule(table, operation.chain, operation.rule, operation.before);
      case "delete-rule":
        return setRules(table, operation.chain, (rules) => rules.toSpliced(indexOfHandle(rules, operation.handle), 1));
      case "add-set":
        return addSet(table, { kind: "set", shape: operation.set, elements: new Map() });
      case "add-map":
        return addSet(table, { kind: "map", shape: operation.map, elements: new Map() });
      case "delete-set":
        return deleteSet(table, operation.set);
      case "delete-map":
        return deleteSet(table, operation.map);
      case "flush-set": {
        const set = findSet(table, operation.set);
        table.sets.set(operation.set, { ...set, elements: new Map() });
        return set.elements.size > 0;
      }
      case "add-elements":
        return addElements(table, operation.set, operation.elements);
      case "delete-elements":
        return deleteElements(table, operation.set, operation.elements);
      case "add-map-elements":
        return addMapElements(table, operation.map, operation.elements);
      case "delete-map-elements":
        return deleteMapElements(table, operation.map, operation.keys);
      default:
        return unreachable(operation);
    }
  }

  #table(key: string): FakeTable {
    const table = this.tables.get(key) ?? reject("ENOENT");
    if (this.#copied.has(key)) return table;
    const copy = copyTable(table);
    this.tables.set(key, copy);
    this.#copied.add(key);
    return copy;
  }

  #addRule(table: FakeTable, chain: string, rule: RuleState, before: number | undefined): boolean {
    if (!table.chains.has(chain)) reject("ENOENT");
    if (rule.statements.some(({ kind }) => this.#missingStatements.has(kind))) reject("ENOENT");
    for (const { name, use } of ruleSets(rule)) {
      const set = table.sets.get(name) ?? reject("ENOENT");
      if (use === "map" && set.kind !== "map") reject("EINVAL");
    }
    for (const target of ruleTargets(rule)) checkTarget(table, target);
    const added: FakeRule = { handle: this.#nextHandle(), rule };
    return setRules(table, chain, (rules) =>
      rules.toSpliced(before === undefined ? rules.length : indexOfHandle(rules, before), 0, added),
    );
  }
}

function checkName(name: string): void {
  if (Buffer.byteLength(name) > MAX_NAME_BYTES) reject("ERANGE");
}

/** Checks that the target of a jump or goto exists and is not a base chain. */
function checkTarget(table: FakeTable, name: string): void {
  const chain = table.chains.get(name) ?? reject("ENOENT");
  if (chain.base !== undefined) reject("EOPNOTSUPP");
}

function addChain(table: FakeTable, name: string, base: BaseChain | undefined): boolean {
  checkName(name);
  const existing = table.chains.get(name);
  if (existing === undefined) {
    table.chains.set(name, { base, rules: [] });
    return true;
  }
  if (base === undefined) return true;
  const currentBase = existing.base ?? reject("EOPNOTSUPP");
  if (currentBase.type !== base.type || currentBase.hook !== base.hook || currentBase.priority !== base.priority)
    reject("EOPNOTSUPP");
  table.chains.set(name, { ...existing, base });
  return true;
}

function findChain(table: FakeTable, name: string): FakeChain {
  return table.chains.get(name) ?? reject("ENOENT");
}

function deleteChain(table: FakeTable, name: string): boolean {
  findChain(table, name);
  for (const [other, chain] of table.chains)
    if (other !== name && chain.rules.some(({ rule }) => ruleTargets(rule).includes(name))) reject("EBUSY");
  for (const set of table.sets.values())
    if (set.kind === "map")
      for (const { verdict } of set.elements.values()) if (verdictTarget(verdict) === name) reject("EBUSY");
  table.chains.delete(name);
  return true;
}

function setRules(
  table: FakeTable,
  name: string,
  change: (rules: readonly FakeRule[]) => readonly FakeRule[],
): boolean {
  const chain = findChain(table, name);
  const rules = change(chain.rules);
  table.chains.set(name, { ...chain, rules });
  return rules.length > 0 || chain.rules.length > 0;
}

function indexOfHandle(rules: readonly FakeRule[], handle: RuleHandle): number {
  const index = rules.findIndex((rule) => rule.handle === handle);
  return index < 0 ? reject("ENOENT") : index;
}

function addSet(table: FakeTable, set: FakeSet | FakeMap): boolean {
  checkName(set.shape.name);
  const existing = table.sets.get(set.shape.name);
  if (existing === undefined) {
    table.sets.set(set.shape.name, set);
    return true;
  }
  if (shapeText(existing) !== shapeText(set)) reject("EEXIST");
  return true;
}

function shapeText(set: FakeSet | FakeMap): string {
  if (set.kind === "map") return `map ${set.shape.key}`;
  const { interval, key, size } = set.shape;
  return `set ${key.join(" . ")} ${interval} ${size ?? ""}`;
}

function findSet(table: FakeTable, name: string): FakeSet | FakeMap {
  return table.sets.get(name) ?? reject("ENOENT");
}

function deleteSet(table: FakeTable, name: string): boolean {
  findSet(table, name);
  for (const chain of table.chains.values())
    if (chain.rules.some(({ rule }) => ruleSets(rule).some((set) => set.name === name))) reject("EBUSY");
  table.sets.delete(name);
  return true;
}

function rangeOf(shape: SetShape, text: string): Interval {
  const keys = setKeyShape(shape);
  if (shape.interval) return parseInterval(keys, text);
  const key = encodeKey(keys, text);
  return { first: key, last: key };
}

function sameRange(a: Interval, b: Interval): boolean {
  return Buffer.compare(a.first, b.first) === 0 && Buffer.compare(a.last, b.last) === 0;
}

/** Compares only neighbors in sorted order, because comparing all pairs takes seconds for a large set. */
function hasOverlap(ranges: readonly Interval[]): boolean {
  const sorted = ranges.toSorted((a, b) => Buffer.compare(a.first, b.first));
  return sorted.slice(1).some(({ first }, index) => Buffer.compare(first, (sorted[index] as Interval).last) <= 0);
}

function addElements(table: FakeTable, shape: SetShape, texts: readonly string[]): boolean {
  const set = findSet(table, shape.name);
  if (set.kind !== "set") reject("EINVAL");
  const elements = new Map<string, FakeElement>(set.elements);
  for (const text of texts) {
    const range = rangeOf(set.shape, text);
    const existing = elements.get(hex(range.first));
    if (existing === undefined) elements.set(hex(range.first), { range });
    else if (!sameRange(existing.range, range)) reject("EEXIST");
  }
  if (set.shape.interval && hasOverlap([...elements.values()].map(({ range }) => range))) reject("EEXIST");
  if (set.shape.size !== undefined && elements.size > set.shape.size) reject("ENFILE");
  table.sets.set(shape.name, { ...set, elements });
  return elements.size !== set.elements.size;
}

function deleteElements(table: FakeTable, shape: SetShape, texts: readonly string[]): boolean {
  const set = findSet(table, shape.name);
  if (set.kind !== "set") reject("EINVAL");
  const elements = new Map<string, FakeElement>(set.elements);
  for (const text of texts) {
    const range = rangeOf(set.shape, text);
    const existing = elements.get(hex(range.first)) ?? reject("ENOENT");
    if (!sameRange(existing.range, range)) reject("ENOENT");
    elements.delete(hex(range.first));
  }
  table.sets.set(shape.name, { ...set, elements });
  return elements.size !== set.elements.size;
}

function addMapElements(table: FakeTable, shape: MapShape, added: readonly (readonly [string, Verdict])[]): boolean {
  const map = findSet(table, shape.name);
  if (map.kind !== "map") reject("EINVAL");
  const elements = new Map(map.elements);
  for (const [text, verdict] of added) {
    const key = encodeKey(keyShape([map.shape.key]), text);
    const target = verdictTarget(verdict);
    if (target !== undefined) checkTarget(table, target);
    const existing = elements.get(hex(key));
    if (existing === undefined) elements.set(hex(key), { key, verdict });
    else if (existing.verdict.kind !== verdict.kind || verdictTarget(existing.verdict) !== target) reject("EEXIST");
  }
  table.sets.set(shape.name, { ...map, elements });
  return elements.size !== map.elements.size;
}

function deleteMapElements(table: FakeTable, shape: MapShape, keys: readonly string[]): boolean {
  const map = findSet(table, shape.name);
  if (map.kind !== "map") reject("EINVAL");
  const elements = new Map(map.elements);
  for (const text of keys) if (!elements.delete(hex(encodeKey(keyShape([map.shape.key]), text)))) reject("ENOENT");
  table.sets.set(shape.name, { ...map, elements });
  return true;
}
