import type { LabelMap } from "@bulrush/model";

/**
 * An object's labels as a flat array of alternating key IDs (from {@link LabelKeys}) and values. For the typical few
 * labels, scanning integers is faster than hashing, and the array takes a fifth of a Map's memory.
 */
export type LabelSet = readonly (number | string)[];

/** Identifies a label name: an integer ID, or the name itself once the IDs are used up. */
export type LabelKey = number | string;

const MAX_IDS = 1 << 16;

export const NO_LABELS: LabelSet = Object.freeze([]) as LabelSet;

/** Number of slots in the string interning pool; must be a power of two. Collisions only increase memory use. */
const POOL_SIZE = 1 << 13;

/**
 * Assigns integer IDs to label names and converts label maps to label sets. Label values have no IDs.
 *
 * The number of IDs is capped, because IDs are never released and a tenant can create any number of label names.
 */
export class LabelKeys {
  readonly #ids = new Map<string, number>();
  readonly #pool: string[] = Array.from({ length: POOL_SIZE }, () => "");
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
    for (const [name, value] of labels) {
      scratch[length++] = this.idOf(name);
      scratch[length++] = this.#intern(value);
    }
    // slice() allocates no spare capacity, unlike an array grown with push().
    return scratch.slice(0, length);
  }

  /**
   * Interns a label value so that endpoints with equal values share one string. Each pool slot caches its latest
   * string. The hash covers only the length and the last six characters, where label values usually differ.
   */
  #intern(value: string): string {
    let hash = value.length;
    for (let i = Math.max(0, value.length - 6); i < value.length; i++) hash = (hash * 31 + value.charCodeAt(i)) | 0;
    const slot = hash & (POOL_SIZE - 1);
    const cached = this.#pool[slot];
    if (cached === value) return cached;
    this.#pool[slot] = value;
    return value;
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
