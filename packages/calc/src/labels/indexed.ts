import type { Selector } from "@bulrush/selector";
import type { Bag } from "./bag.ts";
import { internLabel, type LabelKey, type LabelSet, NO_LABELS } from "./label-set.ts";
import { compileSelector, type MatchNode } from "./match-node.ts";

/** A label that every matching item must have, and its allowed values (`undefined` allows any value). */
export interface RequiredTerm {
  readonly key: LabelKey;
  readonly values: readonly string[] | undefined;
}

/** A selector in a label index. Subclasses attach their own data. */
export class IndexedSelector {
  /** Canonical text of the selector. */
  readonly text: string;
  readonly node: MatchNode;
  /** True if the selector's restrictions contradict each other, so that it can never match. */
  readonly impossible: boolean;
  readonly terms: readonly RequiredTerm[];
  // Only the label index modifies the remaining fields.
  matchCount = 0;
  /** The label requirement under which the SelectorIndex stores this selector, if any. */
  indexTerm: RequiredTerm | undefined;
  /** The label by which the endpoints and network sets that may match this selector were last looked up, or "". */
  scanKey: LabelKey = "";
  /**
   * The label index starts a numbered run each time it matches one object, such as an endpoint, against the selectors.
   * These fields hold the number of the last run in which:
   * - `seenRun`: this selector was evaluated.
   * - `oldRun`: this selector matched the object before the run.
   * - `hitRun`: this selector was found to match the object.
   */
  seenRun = 0;
  oldRun = 0;
  hitRun = 0;

  constructor(selector: Selector) {
    this.text = selector.text;
    this.node = compileSelector(selector.root);
    const terms: RequiredTerm[] = [];
    let impossible = false;
    for (const [label, restriction] of selector.restrictions) {
      const values = restriction.mustHaveOneOfValues;
      if (values?.length === 0 || (restriction.mustBePresent && restriction.mustBeAbsent)) impossible = true;
      if (restriction.mustBePresent) terms.push({ key: internLabel(label), values });
    }
    this.impossible = impossible;
    // Copy the array to release its spare capacity.
    this.terms = terms.slice();
  }
}

/** The selectors that match an item: an array when there are few, otherwise a Set. */
export type MatchSet<S> = readonly S[] | Set<S>;

/**
 * A labeled object, such as an endpoint, in a label index. Subclasses attach their own data. Only the index modifies
 * the fields of this class.
 */
export class IndexedItem<S extends IndexedSelector> {
  labels: LabelSet = NO_LABELS;
  parents: readonly LabelParent[] = NO_PARENTS;
  matches: MatchSet<S> = NO_MATCHES;
  indexed = false;
  seenRun = 0;
}

/** A profile from which endpoints and network sets inherit labels. It exists while any of them references it. */
export class LabelParent {
  readonly name: string;
  labels: LabelSet = NO_LABELS;
  /** The indexed endpoints and network sets that inherit labels from this profile. */
  children: Bag<object> | undefined;
  /** The latest list of profiles that ends with this one, which items with an equal list share. */
  lastList: readonly LabelParent[] = NO_PARENTS;

  constructor(name: string) {
    this.name = name;
  }
}

export const NO_PARENTS: readonly LabelParent[] = [];
export const NO_MATCHES: readonly never[] = [];

/** Maximum number of matching selectors that are stored in an array before switching to a Set. */
const MAX_ARRAY = 16;

export function hasMatch<S>(matches: MatchSet<S>, selector: S): boolean {
  return matches instanceof Set ? matches.has(selector) : matches.includes(selector);
}

export function withMatch<S>(matches: MatchSet<S>, selector: S): MatchSet<S> {
  if (matches instanceof Set) return matches.add(selector);
  if (matches.length === 0) return [selector];
  return matches.length < MAX_ARRAY ? matches.concat([selector]) : new Set(matches).add(selector);
}

export function withoutMatch<S>(matches: MatchSet<S>, selector: S): MatchSet<S> {
  if (matches instanceof Set) {
    matches.delete(selector);
    return matches.size > MAX_ARRAY / 2 ? matches : [...matches];
  }
  if (matches.length === 1) return NO_MATCHES;
  return matches.filter((match) => match !== selector);
}

/** Maps each value of one label to the items and profiles that have that value. */
export class KeyIndex<I extends object> {
  readonly items: Map<string, Bag<I>> = new Map();
  readonly parents: Map<string, Bag<LabelParent>> = new Map();
  /** Number of selectors that use this label key's index to find the items that they might match. */
  refCount = 0;

  /** Visits the values that a term accepts. If it accepts any value, visits each indexed value once. */
  forEachValue({ values }: RequiredTerm, visit: (value: string) => void): void {
    if (values !== undefined) return values.forEach(visit);
    for (const value of this.items.keys()) visit(value);
    for (const value of this.parents.keys()) if (!this.items.has(value)) visit(value);
  }
}
