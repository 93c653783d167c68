import { canonicalCidr } from "@bulrush/ip";
import type { SetState } from "@bulrush/nftables";

/** Tests membership in nftables sets. Caches the prefix lengths of interval sets, so the sets must not change. */
export class SetContents {
  readonly #sets: ReadonlyMap<string, SetState>;
  readonly #lengths = new Map<string, readonly number[]>();
  readonly #portRanges = new Map<string, readonly number[][]>();

  constructor(sets: ReadonlyMap<string, SetState>) {
    this.#sets = sets;
  }

  /**
   * Returns whether the named set contains `key`, or `undefined` if the set does not exist. The key is an address, a
   * port, or the fields of a concatenation joined by " . ".
   */
  has(name: string, key: string): boolean | undefined {
    const set = this.#sets.get(name);
    if (set === undefined) return undefined;
    if (set.elements.has(key)) return true;
    if (!set.interval) return false;
    if (set.key[0] === "inet_service")
      return this.#portRangesOf(set).some(([first = 0, last = 0]) => first <= Number(key) && Number(key) <= last);
    return this.#lengthsOf(set).some((length) => set.elements.has(canonicalCidr(`${key}/${length}`) ?? ""));
  }

  #portRangesOf({ elements, name }: SetState): readonly number[][] {
    const ranges =
      this.#portRanges.get(name) ??
      [...elements].filter((text) => text.includes("-")).map((text) => text.split("-").map(Number));
    this.#portRanges.set(name, ranges);
    return ranges;
  }

  #lengthsOf(set: SetState): readonly number[] {
    let lengths = this.#lengths.get(set.name);
    if (lengths === undefined) {
      const found = new Set<number>();
      for (const element of set.elements) {
        const slash = element.lastIndexOf("/");
        if (slash >= 0) found.add(Number(element.slice(slash + 1)));
      }
      lengths = [...found];
      this.#lengths.set(set.name, lengths);
    }
    return lengths;
  }
}
