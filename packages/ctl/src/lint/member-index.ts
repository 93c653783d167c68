import { type Selector, tryParseSelector } from "@bulrush/selector";

type Labels = ReadonlyMap<string, string>;

/**
 * An inverted index for finding the label sets that match a selector. Only label sets with the selector's rarest
 * required label are evaluated.
 *
 * Invariant: `#byLabel` lists the index of every label set under each of its name-value pairs, in ascending order.
 */
export class MemberIndex {
  readonly #labels: readonly Labels[];
  readonly #byLabel = new Map<string, Map<string, number[]>>();
  readonly #matchCache = new Map<string, ReadonlySet<number> | undefined>();

  constructor(labels: readonly Labels[]) {
    this.#labels = labels;
    for (const [i, memberLabels] of labels.entries()) {
      for (const [name, value] of memberLabels) {
        let values = this.#byLabel.get(name);
        if (values === undefined) this.#byLabel.set(name, (values = new Map()));
        const indexes = values.get(value);
        if (indexes === undefined) values.set(value, [i]);
        else indexes.push(i);
      }
    }
  }

  /** Returns the indexes of the matching label sets, or undefined for an invalid selector. Results are cached. */
  select(text: string): ReadonlySet<number> | undefined {
    if (!this.#matchCache.has(text)) {
      const parsed = tryParseSelector(text);
      this.#matchCache.set(text, parsed.ok ? this.#evaluate(parsed.selector) : undefined);
    }
    return this.#matchCache.get(text);
  }

  #evaluate(selector: Selector): ReadonlySet<number> {
    const found = new Set<number>();
    for (const i of this.#candidates(selector) ?? this.#labels.keys()) {
      if (selector.evaluate(this.#labels[i] as Labels)) found.add(i);
    }
    return found;
  }

  /** Returns the indexes of the label sets that could match, or undefined if the selector requires a full scan. */
  #candidates(selector: Selector): readonly number[] | undefined {
    let best: readonly (readonly number[])[] | undefined;
    let fewest = Infinity;
    for (const [name, { mustBePresent, mustHaveOneOfValues }] of selector.restrictions) {
      if (!mustBePresent) continue;
      const values = this.#byLabel.get(name);
      const allowedValues = [...(mustHaveOneOfValues ?? values?.keys() ?? [])];
      const lists = allowedValues.map((value) => values?.get(value) ?? []);
      const count = lists.reduce((sum, list) => sum + list.length, 0);
      if (count < fewest) [best, fewest] = [lists, count];
    }
    return best?.flat();
  }
}
