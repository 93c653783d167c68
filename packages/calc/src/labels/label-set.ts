import { getOrInsert, hashSuffix, InternPool, internString, memoize } from "@bulrush/base";
import type { LabelMap } from "@bulrush/model";

/**
 * An object's labels as a flat array of alternating names and values, each from {@link internLabel}. For the typical few
 * labels, comparing addresses is faster than hashing, and the array takes a fifth of a Map's memory.
 */
export type LabelSet = readonly string[];

/** A label name from {@link internLabel}. */
export type LabelKey = string;

export const NO_LABELS: LabelSet = Object.freeze([]) as LabelSet;

/** Interns a label name or value. */
export const internLabel: (text: string) => string = memoize(1 << 13, internString);

const sets = new InternPool<LabelSet>(1 << 15, sameLabels);

/** Converts a label map to a label set. Equal maps usually get the same instance. */
export function makeLabelSet(labels: LabelMap): LabelSet {
  if (labels.size === 0) return NO_LABELS;
  const set: string[] = [];
  let hash = 0;
  for (const [name, value] of labels) {
    set.push(internLabel(name), internLabel(value));
    hash = hashSuffix(hash, value);
  }
  // The copy has no spare capacity.
  return sets.intern(hash, set.slice());
}

/** Merges label sets into a map, in which the first value of a name wins. */
export function mergeLabelSets(labelSets: readonly LabelSet[]): LabelMap {
  const labels = new Map<string, string>();
  for (const set of labelSets)
    for (let i = 0; i < set.length; i += 2)
      if (!labels.has(set[i] as string)) labels.set(set[i] as string, set[i + 1] as string);
  return labels;
}

/** Returns true if both sets have the same labels in the same order. Reordered labels only cause a redundant update. */
export function sameLabels(a: LabelSet, b: LabelSet): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Maximum array length of a label set that is searched linearly. Each label takes two entries. */
const MAX_SCANNED = 64;
const lookupTables = new WeakMap<LabelSet, LabelMap>();

/** Returns a label's value, in time that does not grow with the number of labels. */
export function lookupLabel(labels: LabelSet, key: LabelKey): string | undefined {
  if (labels.length > MAX_SCANNED) return lookupTable(labels).get(key);
  for (let i = 0; i < labels.length; i += 2) if (labels[i] === key) return labels[i + 1] as string;
  return undefined;
}

function lookupTable(labels: LabelSet): LabelMap {
  return getOrInsert(lookupTables, labels, () => mergeLabelSets([labels]));
}
