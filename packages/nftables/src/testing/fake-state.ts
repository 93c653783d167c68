import type { Interval } from "../element/interval.ts";
import type { KernelElement } from "../object/element-codec.ts";
import type { MapShape, RuleHandle, SetShape, TableRef } from "../operation.ts";
import type { BaseChain, RuleState } from "../state.ts";
import type { Verdict } from "../statement.ts";

/** A table in the fake kernel. A transaction copies the table before modifying it. */
export interface FakeTable {
  readonly ref: TableRef;
  dormant: boolean;
  readonly chains: Map<string, FakeChain>;
  /** Sets and maps by name. As in the kernel, they share one namespace. */
  readonly sets: Map<string, FakeSet | FakeMap>;
}

export interface FakeChain {
  readonly base: BaseChain | undefined;
  readonly rules: readonly FakeRule[];
}

export interface FakeRule {
  readonly handle: RuleHandle;
  readonly rule: RuleState;
}

export interface FakeSet {
  readonly kind: "set";
  readonly shape: SetShape;
  /** The elements, keyed by the hexadecimal bytes of their key or range start. */
  readonly elements: ReadonlyMap<string, FakeElement>;
}

export interface FakeElement {
  readonly range: Interval;
}

export interface FakeMap {
  readonly kind: "map";
  readonly shape: MapShape;
  readonly elements: ReadonlyMap<string, { readonly key: KernelElement["key"]; readonly verdict: Verdict }>;
}

export function tableKey(table: TableRef): string {
  return `${table.family} ${table.name}`;
}

/** Returns a shallow copy of a table. This is sufficient because chains, sets and device lists are immutable. */
export function copyTable(table: FakeTable): FakeTable {
  return {
    ref: table.ref,
    dormant: table.dormant,
    chains: new Map(table.chains),
    sets: new Map(table.sets),
  };
}

/** Returns the target chain of a jump or goto verdict. */
export function verdictTarget(verdict: Verdict): string | undefined {
  return verdict.kind === "jump" || verdict.kind === "goto" ? verdict.chain : undefined;
}

/** Returns the target chains of a rule's jump and goto verdicts. */
export function ruleTargets(rule: RuleState): string[] {
  const targets: string[] = [];
  for (const statement of rule.statements) {
    if (statement.kind !== "verdict") continue;
    const target = verdictTarget(statement.verdict);
    if (target !== undefined) targets.push(target);
  }
  return targets;
}

/** A rule's reference to a named set or map. */
interface SetUse {
  readonly name: string;
  readonly use: "set" | "map";
}

/** Returns the named sets and maps that a rule refers to. */
export function ruleSets(rule: RuleState): SetUse[] {
  const sets: SetUse[] = [];
  for (const statement of rule.statements) {
    if (statement.kind === "vmap") sets.push({ name: statement.map, use: "map" });
    else if (statement.kind === "update-set") sets.push({ name: statement.set, use: "set" });
    else if (statement.kind === "match" && statement.right.kind === "set")
      sets.push({ name: statement.right.name, use: "set" });
  }
  return sets;
}
