import { assert } from "@bulrush/base";
import { addToBag, bagSize, forEachIn, removeFromBag, withElement, withoutElement } from "./bag.ts";
import {
  hasMatch,
  type IndexedItem,
  type IndexedSelector,
  KeyIndex,
  LabelParent,
  type MatchSet,
  NO_MATCHES,
  NO_PARENTS,
  type RequiredTerm,
  withMatch,
  withoutMatch,
} from "./indexed.ts";
import { type LabelKey, type LabelSet, NO_LABELS, sameLabels } from "./label-set.ts";
import { matches } from "./match-node.ts";
import type { ProfileLabelIndex } from "./profile-labels.ts";
import { SelectorIndex } from "./selector-index.ts";

/** Notified when a selector starts (1) or stops (-1) matching an item. Must not call back into the index. */
type MatchListener<I, S> = (selector: S, item: I, change: 1 | -1) => void;

/** Maximum item count for which a linear scan is cheaper than building a label index. */
const SMALL_SCAN = 64;
/** Maximum number of unused per-label indexes to retain, so that policy churn does not keep rebuilding them. */
const MAX_IDLE_KEYS = 16;

/**
 * Incrementally tracks which selectors match which items. Items have their own labels and inherit profile labels.
 *
 * The {@link SelectorIndex} finds the candidate selectors for a changed item. A {@link KeyIndex} finds the candidate
 * items for a new selector. Key indexes are built on demand because most labels never appear in a selector.
 *
 * ```
 *   setItem ----------> own and inherited labels --> SelectorIndex --> evaluate --> matches started, stopped
 *   onProfileChanged -> as setItem, for each item that references the profile
 *   addSelectors -----> cheapest required term ----> KeyIndex -------> evaluate --> matches started
 * ```
 *
 * Invariants between calls:
 * - `#parents` contains each profile that an item references, with its most recently reported labels.
 * - `item.matches` contains exactly the indexed selectors that match the item.
 * - `selector.matchCount` is the number of items that the selector matches.
 */
export class LabelIndex<I extends IndexedItem<S>, S extends IndexedSelector> {
  readonly #listener: MatchListener<I, S>;
  readonly #items: ReadonlyMap<unknown, I>;
  readonly #profiles: ProfileLabelIndex;
  readonly #parents = new Map<string, LabelParent>();
  readonly #selectors = new SelectorIndex<S>();
  readonly #keyIndexes = new Map<LabelKey, KeyIndex<I>>();
  /** The labels that still have a lookup index although no selector uses it, longest unused first. */
  readonly #idleKeys = new Set<LabelKey>();
  /**
   * The profile whose label change is being processed. Endpoints and network sets that inherit from it must be visited
   * directly, because the label indexes no longer find them by their old labels.
   */
  #changingParent: LabelParent | undefined;
  #run = 0;
  readonly #started: S[] = [];
  /** Total number of selector evaluations, for metrics. */
  evaluations = 0;

  /**
   * @param items The labeled objects to index, such as endpoints. The caller must add an object to this map before
   * calling `setItem`, and may delete it before or after calling `removeItem`.
   * @param profiles Profile labels. The caller must call `onProfileChanged` after each change.
   */
  constructor(listener: MatchListener<I, S>, items: ReadonlyMap<unknown, I>, profiles: ProfileLabelIndex) {
    this.#listener = listener;
    this.#items = items;
    this.#profiles = profiles;
  }

  /**
   * Adds an item or updates its labels and profiles. Selectors that now match are reported before selectors that no
   * longer match.
   */
  setItem(item: I, labels: LabelSet, parentNames: readonly string[]): void {
    const isNew = !item.indexed;
    const sameOwnLabels = sameLabels(item.labels, labels);
    const sameParents = sameNames(item.parents, parentNames);
    if (!isNew && sameOwnLabels && sameParents) return;
    item.indexed = true;
    if (!sameOwnLabels) {
      this.#updateKeyIndexes(item, removeFromBag);
      item.labels = labels;
      this.#updateKeyIndexes(item, addToBag);
    }
    if (!sameParents) this.#setParents(item, parentNames);
    this.#rematch(item);
  }

  removeItem(item: I): void {
    if (!item.indexed) return;
    item.indexed = false;
    this.#updateKeyIndexes(item, removeFromBag);
    item.labels = NO_LABELS;
    this.#setParents(item, []);
    const old = item.matches;
    item.matches = NO_MATCHES;
    for (const selector of old) this.#report(selector, item, -1);
  }

  /**
   * Reloads a profile's labels and reevaluates selectors for the items (endpoints or network sets) that inherit those
   * labels. A deleted profile contributes no labels.
   *
   * @param afterItem Called after each item. It may add and remove selectors, but not items.
   */
  onProfileChanged(name: string, afterItem?: (item: I) => void): void {
    const parent = this.#parents.get(name);
    if (parent === undefined) return;
    const labels = this.#profiles.get(name);
    if (sameLabels(parent.labels, labels)) return;
    this.#updateKeyIndexes(parent, removeFromBag);
    parent.labels = labels;
    this.#updateKeyIndexes(parent, addToBag);
    this.#changingParent = parent;
    forEachIn(parent.children, (child) => {
      this.#rematch(child as I);
      afterItem?.(child as I);
    });
    this.#changingParent = undefined;
  }

  /** Estimates the number of items that adding a selector would visit. */
  scanSize(selector: IndexedSelector): number {
    const term = this.#keyToIndex(selector) === "" ? this.#scanTerm(selector) : undefined;
    return term === undefined ? this.#items.size : this.#countCandidates(term);
  }

  addSelector(selector: S): void {
    this.addSelectors([selector]);
  }

  /** Adds selectors in bulk, building all required label indexes in one pass over the items. */
  addSelectors(selectors: readonly S[]): void {
    const missing = new Set<LabelKey>();
    for (const selector of selectors) {
      this.#selectors.add(selector);
      const key = this.#keyToIndex(selector);
      if (key !== "") missing.add(key);
    }
    this.#buildKeyIndexes(missing);
    for (const selector of selectors) {
      const term = this.#scanTerm(selector);
      if (term !== undefined) this.#useKey(selector, term.key);
      this.#scan(selector, term);
    }
    this.#evictIdleKeys();
  }

  removeSelector(selector: S): void {
    this.#selectors.remove(selector);
    this.forEachMatch(selector, (item) => {
      item.matches = withoutMatch(item.matches, selector);
      this.#report(selector, item, -1);
    });
    assert(selector.matchCount === 0, () => `Selector ${selector.text} still has matches after its removal`);
    this.#useKey(selector, "");
    this.#evictIdleKeys();
  }

  /** Calls `visit` for every item that the selector matches. */
  forEachMatch(selector: S, visit: (item: I) => void): void {
    if (selector.matchCount === 0) return;
    const run = ++this.#run;
    this.#forEachCandidate(selector, this.#plan(selector), (item) => {
      if (item.seenRun === run) return;
      item.seenRun = run;
      if (hasMatch(item.matches, selector)) visit(item);
    });
  }

  #setParents(item: I, names: readonly string[]): void {
    for (const parent of item.parents) {
      parent.children = withoutElement(parent.children, item);
      if (parent.children === undefined && !names.includes(parent.name)) this.#dropParent(parent);
    }
    const parents = names.map((name) => this.#addChild(name, item));
    // The last profile of a pod is its service account. All pods of that account have the same list, and share it.
    const last = parents.at(-1);
    if (
      last !== undefined &&
      !(last.lastList.length === parents.length && parents.every((parent, i) => parent === last.lastList[i]))
    )
      last.lastList = parents;
    item.parents = last?.lastList ?? NO_PARENTS;
  }

  #addChild(name: string, item: I): LabelParent {
    let parent = this.#parents.get(name);
    if (parent === undefined) {
      parent = new LabelParent(name);
      parent.labels = this.#profiles.get(name);
      this.#parents.set(name, parent);
      this.#updateKeyIndexes(parent, addToBag);
    }
    parent.children = withElement(parent.children, item);
    return parent;
  }

  #dropParent(parent: LabelParent): void {
    this.#updateKeyIndexes(parent, removeFromBag);
    this.#parents.delete(parent.name);
  }

  /** Evaluates an item's candidate selectors and reports changed matches to the listener. */
  #rematch(item: I): void {
    const run = ++this.#run;
    const old = item.matches;
    for (const selector of old) selector.oldRun = run;
    const started = this.#started;
    started.length = 0;
    let retainedCount = this.#evaluateSelectors(item, this.#selectors.unindexed, run);
    retainedCount += this.#evaluateByLabels(item, item.labels, run);
    for (const parent of item.parents) retainedCount += this.#evaluateByLabels(item, parent.labels, run);
    const oldSize = old instanceof Set ? old.size : old.length;
    if (started.length === 0 && retainedCount === oldSize) return;
    this.#commitMatches(item, old, run);
  }

  #commitMatches(item: I, old: MatchSet<S>, run: number): void {
    const started = this.#started.slice();
    const stopped: S[] = [];
    for (const selector of old) if (selector.hitRun !== run) stopped.push(selector);
    let next: MatchSet<S> = old;
    for (const selector of stopped) next = withoutMatch(next, selector);
    for (const selector of started) next = withMatch(next, selector);
    item.matches = next;
    for (const selector of started) this.#report(selector, item, 1);
    for (const selector of stopped) this.#report(selector, item, -1);
  }

  #report(selector: S, item: I, change: 1 | -1): void {
    selector.matchCount += change;
    this.#listener(selector, item, change);
  }

  #evaluateByLabels(item: I, labels: LabelSet, run: number): number {
    let retainedCount = 0;
    for (let i = 0; i < labels.length; i += 2) {
      const key = labels[i] as LabelKey;
      const bucket = this.#selectors.get(key);
      if (bucket === undefined) continue;
      if (bucket.present.length > 0) retainedCount += this.#evaluateSelectors(item, bucket.present, run);
      const byValue = bucket.byValue.get(labels[i + 1] as string);
      if (byValue !== undefined) retainedCount += this.#evaluateSelectors(item, byValue, run);
    }
    return retainedCount;
  }

  /**
   * Evaluates each selector at most once per pass and appends new matches to `#started`. Returns the number of previous
   * matches that still apply.
   */
  #evaluateSelectors(item: I, selectors: readonly S[], run: number): number {
    let retainedCount = 0;
    for (let i = 0; i < selectors.length; i++) {
      const selector = selectors[i] as S;
      if (selector.seenRun === run) continue;
      selector.seenRun = run;
      this.evaluations++;
      if (!matches(selector.node, item)) continue;
      selector.hitRun = run;
      if (selector.oldRun === run) retainedCount++;
      else this.#started.push(selector);
    }
    return retainedCount;
  }

  /** Records a match for every item that the selector selects. */
  #scan(selector: S, term: RequiredTerm | undefined): void {
    const run = ++this.#run;
    this.#forEachCandidate(selector, term, (item) => {
      if (item.seenRun === run) return;
      item.seenRun = run;
      this.evaluations++;
      if (!matches(selector.node, item)) return;
      item.matches = withMatch(item.matches, selector);
      this.#report(selector, item, 1);
    });
  }

  /** Visits every item that the selector could match. An item may be visited more than once. */
  #forEachCandidate(selector: S, term: RequiredTerm | undefined, visit: (item: I) => void): void {
    if (selector.impossible) return;
    const index = term === undefined ? undefined : this.#keyIndexes.get(term.key);
    if (term === undefined || index === undefined) {
      for (const item of this.#items.values()) if (item.indexed) visit(item);
      return;
    }
    const visitChildren = (parent: LabelParent): void => forEachIn(parent.children, visit as (item: object) => void);
    if (this.#changingParent !== undefined) visitChildren(this.#changingParent);
    index.forEachValue(term, (value) => {
      forEachIn(index.items.get(value), visit);
      forEachIn(index.parents.get(value), visitChildren);
    });
  }

  /**
   * Returns the selector's label requirement that leaves the fewest items to evaluate. First builds a label index if
   * that is worthwhile.
   */
  #plan(selector: S): RequiredTerm | undefined {
    const key = this.#keyToIndex(selector);
    if (key !== "") {
      this.#buildKeyIndexes(new Set([key]));
      this.#useKey(selector, key);
    }
    return this.#scanTerm(selector);
  }

  /**
   * Returns the indexed label requirement with the fewest candidate items, or `undefined` if all items must be scanned.
   */
  #scanTerm(selector: IndexedSelector): RequiredTerm | undefined {
    let best: RequiredTerm | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const term of this.#termsToCount(selector)) {
      const count = this.#countCandidates(term);
      if (count >= fewest) continue;
      best = term;
      fewest = count;
    }
    return best;
  }

  /** Counting for `has(label)` visits every value of the label, so it is skipped if another term has fewer items. */
  #termsToCount({ terms }: IndexedSelector): readonly RequiredTerm[] {
    if (terms.every(({ values }) => values !== undefined)) return terms;
    const fewest = terms.reduce(
      (min, term) => (term.values ? Math.min(min, this.#countCandidates(term)) : min),
      Infinity,
    );
    return terms.filter(({ key, values }) => {
      const index = this.#keyIndexes.get(key);
      return values !== undefined || index === undefined || Math.max(index.items.size, index.parents.size) <= fewest;
    });
  }

  /** Estimates the number of items that satisfy a term. Returns Infinity if the term's label is not indexed. */
  #countCandidates(term: RequiredTerm): number {
    const index = this.#keyIndexes.get(term.key);
    if (index === undefined) return Number.POSITIVE_INFINITY;
    let count = 0;
    const countChildren = (parent: LabelParent): void => void (count += bagSize(parent.children));
    index.forEachValue(term, (value) => {
      count += bagSize(index.items.get(value));
      forEachIn(index.parents.get(value), countChildren);
    });
    return count;
  }

  /** Returns a label that is worth indexing for this selector, or "" if there is none. */
  #keyToIndex(selector: IndexedSelector): LabelKey {
    if (selector.impossible || selector.terms.length === 0 || this.#items.size <= SMALL_SCAN) return "";
    let best: RequiredTerm | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const term of this.#termsToCount(selector)) {
      if (this.#keyIndexes.get(term.key) !== undefined) fewest = Math.min(fewest, this.#countCandidates(term));
      else if (best === undefined || (term.values?.length ?? Infinity) < (best.values?.length ?? Infinity)) best = term;
    }
    // Building an index scans all items, so skip it if an existing index is selective enough.
    if (best === undefined || fewest <= Math.max(SMALL_SCAN, this.#items.size / 32)) return "";
    return best.key;
  }

  #useKey(selector: S, key: LabelKey): void {
    const oldKey = selector.scanKey;
    if (oldKey === key) return;
    selector.scanKey = key;
    const index = this.#keyIndexes.get(key);
    if (index !== undefined) {
      index.refCount++;
      this.#idleKeys.delete(key);
    }
    const oldIndex = this.#keyIndexes.get(oldKey);
    if (oldIndex !== undefined && --oldIndex.refCount === 0) this.#idleKeys.add(oldKey);
  }

  #evictIdleKeys(): void {
    for (const oldest of this.#idleKeys) {
      if (this.#idleKeys.size <= MAX_IDLE_KEYS) return;
      this.#idleKeys.delete(oldest);
      this.#keyIndexes.delete(oldest);
    }
  }

  #buildKeyIndexes(keys: ReadonlySet<LabelKey>): void {
    if (keys.size === 0) return;
    for (const key of keys) {
      this.#keyIndexes.set(key, new KeyIndex());
      this.#idleKeys.add(key);
    }
    for (const item of this.#items.values()) this.#updateKeyIndexes(item, addToBag, keys);
    for (const parent of this.#parents.values()) this.#updateKeyIndexes(parent, addToBag, keys);
  }

  /** Adds an item or parent to the indexes of its own labels, or removes it. `keys` limits this to some labels. */
  #updateKeyIndexes(owner: I | LabelParent, update: typeof addToBag, keys?: ReadonlySet<LabelKey>): void {
    const { labels } = owner;
    for (let i = 0; i < labels.length; i += 2) {
      const key = labels[i] as LabelKey;
      const index = keys?.has(key) === false ? undefined : this.#keyIndexes.get(key);
      if (index === undefined) continue;
      if (owner instanceof LabelParent) update(index.parents, labels[i + 1] as string, owner);
      else update(index.items, labels[i + 1] as string, owner);
    }
  }
}

function sameNames(parents: readonly LabelParent[], names: readonly string[]): boolean {
  if (parents.length !== names.length) return false;
  for (let i = 0; i < names.length; i++) if (parents[i]?.name !== names[i]) return false;
  return true;
}
