import { copyString } from "@bulrush/base";
import type { LabelMap } from "@bulrush/model";
import { hashSuffix, InternPool } from "./intern-pool.ts";

/**
 * An object's labels as a flat array of alternating key IDs (from {@link LabelKeys}) and values. For the typical few
 * labels, scanning integers is faster than hashing, and the array takes a fifth of a Map's memory.
 */
export type LabelSet = readonly (number | string)[];

/** Identifies a label name: an integer ID, or the name itself once the IDs are used up. */
export type LabelKey = number | string;

const MAX_IDS = 1 << 16;

export const NO_LABELS: LabelSet = Object.freeze([]) as LabelSet;

/** Maximum number of labels in a label set that is interned. */
const MAX_INTERNED_LABELS = 16;

/**
 * Assigns integer IDs to label names and converts label maps to label sets. Label values have no IDs.
 *
 * The number of IDs is capped, because IDs are never released and a tenant can create any number of label names.
 */
export class LabelKeys {
  readonly #ids = new Map<string, number>();
  readonly #values = new InternPool<string>(1 << 13, Object.is, copyString);
  readonly #sets = new InternPool<LabelSet>(1 << 15, sameLabels);
  readonly #scratch: (number | string)[] = [];

  get size(): number {
    return this.#ids.size;
  }

  idOf(name: string): LabelKey {
    let id = this.#ids.get(name);
    if (id === undefined && this.#ids.size < MAX_IDS) this.#ids.set(name, (id = this.#ids.size));
    return id ?? name;
  }

  makeSet(labels: LabelMap): LabelSet {
    if (labels.size === 0) return NO_LABELS;
    // Overwrite the scratch array instead of clearing it, which would free its backing store.
    const scratch = this.#scratch;
    let length = 0;
    let hash = 0;
    for (const [name, value] of labels) {
      scratch[length++] = this.idOf(name);
      scratch[length++] = this.#values.intern(hashSuffix(0, value), value);
      hash = hashSuffix(hash, value);
    }
    // slice() allocates no spare capacity, unlike an array grown with push().
    const set = scratch.slice(0, length);
    return labels.size > MAX_INTERNED_LABELS ? set : this.#sets.intern(hash, set);
  }

  /** Merges label sets into a map, in which the first value of a name wins. Takes time linear in the number of IDs. */
  toMap(sets: readonly LabelSet[]): LabelMap {
    const names = [...this.#ids.keys()];
    const labels = new Map<string, string>();
    for (const set of sets)
      for (let i = 0; i < set.length; i += 2) {
        const name = (typeof set[i] === "number" ? names[set[i] as number] : set[i]) as string;
        if (!labels.has(name)) labels.set(name, set[i + 1] as string);
      }
    return labels;
  }
}

/** Returns true if both sets have the same labels in the same order. Reordered labels only cause a redundant update. */
export function sameLabels(a: LabelSet, b: LabelSet): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Maximum length of a label set that is searched linearly. */
const MAX_SCANNED = 64;
const lookupTables = new WeakMap<LabelSet, Map<LabelKey, string>>();

/** Returns a label's value, in time that does not grow with the number of labels. */
export function labelValue(labels: LabelSet, key: LabelKey): string | undefined {
  if (labels.length > MAX_SCANNED) return lookupTable(labels).get(key);
  for (let i = 0; i < labels.length; i += 2) if (labels[i] === key) return labels[i + 1] as string;
  return undefined;
}

function lookupTable(labels: LabelSet): Map<LabelKey, string> {
  let table = lookupTables.get(labels);
  if (table === undefined) {
    lookupTables.set(labels, (table = new Map()));
    for (let i = 0; i < labels.length; i += 2) table.set(labels[i] as LabelKey, labels[i + 1] as string);
  }
  return table;
}
