import { getOrInsert } from "@bulrush/base";
import type { IndexedSelector, RequiredTerm } from "./indexed.ts";
import type { LabelKey } from "./label-set.ts";

interface KeyBucket<S> {
  readonly byValue: Map<string, S[]>;
  /** Selectors that require the label to be present, with any value. */
  readonly present: S[];
}

/**
 * Finds the selectors that may match an item. Each selector is indexed by one term that every match must satisfy. The
 * term shared by the fewest other selectors is chosen, which keeps candidate lists short.
 *
 * Invariant: a selector is indexed by all values of exactly one term, or is in `unindexed`. A selector that can never
 * match is not stored.
 */
export class SelectorIndex<S extends IndexedSelector> {
  /** Selectors, grouped by a label that an endpoint or network set must have to match them. */
  readonly #keys = new Map<LabelKey, KeyBucket<S>>();
  /** Selectors that require no particular label. They must be evaluated against every item. */
  readonly unindexed: S[] = [];

  add(selector: S): void {
    if (selector.impossible) return;
    let best: RequiredTerm | undefined;
    let bestCost = Number.POSITIVE_INFINITY;
    for (const term of selector.terms) {
      const cost = this.#cost(term);
      if (cost < bestCost) {
        best = term;
        bestCost = cost;
      }
    }
    selector.indexTerm = best;
    if (best === undefined) {
      this.unindexed.push(selector);
      return;
    }
    const bucket = getOrInsert(this.#keys, best.key, () => ({ byValue: new Map(), present: [] }));
    if (best.values === undefined) bucket.present.push(selector);
    else
      for (const value of best.values) {
        const list = bucket.byValue.get(value);
        if (list === undefined) bucket.byValue.set(value, [selector]);
        else list.push(selector);
      }
  }

  remove(selector: S): void {
    if (selector.impossible) return;
    const term = selector.indexTerm;
    if (term === undefined) {
      swapRemove(this.unindexed, selector);
      return;
    }
    selector.indexTerm = undefined;
    const bucket = this.#keys.get(term.key);
    if (bucket === undefined) return;
    if (term.values === undefined) swapRemove(bucket.present, selector);
    else
      for (const value of term.values) {
        const list = bucket.byValue.get(value);
        if (list === undefined) continue;
        swapRemove(list, selector);
        if (list.length === 0) bucket.byValue.delete(value);
      }
    if (bucket.byValue.size === 0 && bucket.present.length === 0) this.#keys.delete(term.key);
  }

  /** Returns the selectors that are indexed under a label. The caller must not modify the result. */
  get(key: LabelKey): KeyBucket<S> | undefined {
    return this.#keys.get(key);
  }

  /** Estimates how many selectors would be evaluated for an endpoint whose labels satisfy `term`. */
  #cost(term: RequiredTerm): number {
    const bucket = this.#keys.get(term.key);
    // Add 0.5 to the estimated cost of a selector term that only requires a label to exist, so that ties favor terms
    // with specific values.
    if (bucket === undefined) return term.values === undefined ? 0.5 : 0;
    if (term.values === undefined) return bucket.present.length + bucket.byValue.size + 0.5;
    let longest = 0;
    for (const value of term.values) longest = Math.max(longest, bucket.byValue.get(value)?.length ?? 0);
    return longest + bucket.present.length;
  }
}

function swapRemove<S>(list: S[], selector: S): void {
  const index = list.indexOf(selector);
  if (index < 0) return;
  const last = list.pop();
  if (last !== undefined && index < list.length) list[index] = last;
}
