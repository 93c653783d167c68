import type { LabelMap } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import { IndexedItem, IndexedSelector } from "./indexed.ts";
import { LabelIndex } from "./label-index.ts";
import { makeLabelSet } from "./label-set.ts";
import { ProfileLabelIndex } from "./profile-labels.ts";

/**
 * Indexes a fixed list of label maps. The result returns the positions that a selector matches, or undefined for an
 * invalid selector, and caches its answers.
 */
export function labelMatcher(labels: readonly LabelMap[]): (selector: string) => ReadonlySet<number> | undefined {
  const items = new Map(labels.map((_, i) => [i, Object.assign(new IndexedItem(), { position: i })]));
  const index = new LabelIndex(() => {}, items, new ProfileLabelIndex());
  for (const [i, item] of items) index.setItem(item, makeLabelSet(labels[i] as LabelMap), []);
  const matches = new Map<string, Set<number>>();
  return (text) => {
    const parsed = matches.has(text) ? undefined : tryParseSelector(text);
    if (parsed?.ok) {
      const selector = new IndexedSelector(parsed.selector);
      const found = new Set<number>();
      index.addSelector(selector);
      index.forEachMatch(selector, ({ position }) => found.add(position));
      matches.set(text, found);
    }
    return matches.get(text);
  };
}
