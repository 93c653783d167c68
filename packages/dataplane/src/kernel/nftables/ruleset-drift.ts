import { pluralize } from "@bulrush/base";
import { type NftOperation, objectOf, type Transaction } from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";

export type RulesetDriftKind = "chain" | "set" | "map";

/** An nftables chain, set or map that has drifted from its desired state. */
export interface DriftedObject {
  readonly kind: RulesetDriftKind;
  /** The table family and object name, such as "ip filter-cali-FORWARD". */
  readonly name: string;
}

interface Tally {
  /** The family and name of the object's table. A family can have several tables. */
  readonly table: string;
  readonly object: DriftedObject;
  created: boolean;
  deleted: boolean;
  /** Number of rules or elements that the repair adds. */
  missing: number;
  /** Number of rules or elements that the repair deletes. */
  unknown: number;
}

export interface RulesetDrift {
  /** Every object that differs from its desired state. */
  readonly objects: readonly DriftedObject[];
  /** The drift as reported to operators. A missing table is a single item. */
  readonly items: readonly DriftItem[];
}

/**
 * Describes ruleset drift, based on the transaction that would repair it. Objects in `pendingKeys` ("kind name") are
 * omitted, because they differ as a result of our own pending changes.
 */
export function rulesetDrift(plan: Transaction, pendingKeys: ReadonlySet<string> = new Set()): RulesetDrift {
  const tallies = new Map<string, Tally>();
  const missingTables = new Set<string>();
  const dormant: DriftedObject[] = [];
  for (const operation of plan.operations) {
    const { family, name } = operation.table;
    const table = `${family} ${name}`;
    if (operation.kind === "add-table" && operation.dormant === undefined) missingTables.add(table);
    // A dormant table is counted as chain drift, because its chains received no packets.
    else if (operation.kind === "add-table") dormant.push({ kind: "chain", name: table });
    // A repair flushes a set only because its table is dormant, which is already counted.
    const target = operation.kind === "flush-set" ? undefined : objectOf(operation);
    if (target === undefined) continue;
    const object = { kind: target.kind, name: `${family} ${target.name}` };
    if (pendingKeys.has(objectKey(object))) continue;
    const key = `${table} ${objectKey(object)}`;
    const tally = tallies.get(key) ?? { table, object, created: false, deleted: false, missing: 0, unknown: 0 };
    tallies.set(key, tally);
    count(operation, tally);
  }
  const drifted = [...tallies.values()];
  return {
    objects: [...dormant, ...drifted.map(({ object }) => object)],
    items: [
      ...dormant.map(({ name }): DriftItem => ({ kind: "table", name, state: "changed", detail: "dormant" })),
      ...missingTableItems(missingTables, drifted),
      ...objectItems(missingTables, drifted),
    ],
  };
}

export function objectKey({ kind, name }: DriftedObject): string {
  return `${kind} ${name}`;
}

function missingTableItems(missing: ReadonlySet<string>, drifted: readonly Tally[]): DriftItem[] {
  return [...missing].map((name) => {
    const contents = drifted.filter(({ table }) => table === name);
    const counts = (["chain", "set", "map"] as const)
      .map((kind) => [contents.filter(({ object }) => object.kind === kind).length, kind] as const)
      .filter(([number]) => number > 0)
      .map(([number, kind]) => pluralize(number, kind));
    return { kind: "table", name, state: "missing", detail: counts.join(", ") };
  });
}

function objectItems(missing: ReadonlySet<string>, drifted: readonly Tally[]): DriftItem[] {
  return drifted
    .filter(({ table }) => !missing.has(table))
    .map((tally) => ({
      ...tally.object,
      state: tally.created && !tally.deleted ? "missing" : tally.deleted && !tally.created ? "unknown" : "changed",
      detail: tally.created && tally.deleted ? "wrong type" : detailOf(tally),
    }));
}

function detailOf({ missing, object, unknown }: Tally): string {
  const noun = object.kind === "chain" ? "rule" : "element";
  const parts: string[] = [];
  if (missing > 0) parts.push(`${pluralize(missing, noun)} missing`);
  if (unknown > 0) parts.push(`${pluralize(unknown, noun)} unknown`);
  return parts.join(", ");
}

function count(operation: NftOperation, tally: Tally): void {
  switch (operation.kind) {
    case "add-set":
    case "add-map":
    case "add-chain":
      tally.created = true;
      return;
    case "delete-chain":
    case "delete-set":
    case "delete-map":
      tally.deleted = true;
      return;
    case "add-rule":
      tally.missing++;
      return;
    case "delete-rule":
    case "flush-chain":
      tally.unknown++;
      return;
    case "add-elements":
    case "add-map-elements":
      tally.missing += operation.elements.length;
      return;
    case "delete-elements":
      tally.unknown += operation.elements.length;
      return;
    case "delete-map-elements":
      tally.unknown += operation.keys.length;
      return;
    default:
  }
}
