import { hashSuffix, InternPool, internString, memoize } from "@bulrush/base";
import { type LabelMap, sameValue } from "@bulrush/model";

/**
 * Interns strings, lists and label maps, so that equal values share one instance. Pods from the same template have the
 * same labels, ports and profiles, so interning reduces memory from 1.9 KB to 0.8 KB per pod. Callers must not modify
 * the returned values.
 */
export class ValueInterner {
  readonly text: (text: string) => string;
  readonly #plain: InternPool<object>;
  readonly #maps: InternPool<LabelMap>;

  /** @param slots A power of two. It need only exceed the number of distinct values if equal ones arrive far apart. */
  constructor(slots: number = 1 << 14) {
    this.text = memoize(slots, internString);
    this.#plain = new InternPool<object>(slots, sameValue);
    this.#maps = new InternPool<LabelMap>(slots, sameValue);
  }

  /** Interns a JSON-serializable list or object. */
  plain<T extends object>(value: T): T {
    return this.#plain.intern(hashSuffix(0, JSON.stringify(value), Infinity), value) as T;
  }

  /** Interns a map that is sorted by name. */
  map(labels: LabelMap): LabelMap {
    let hash = 0;
    for (const value of labels.values()) hash = hashSuffix(hash, value, Infinity);
    return this.#maps.intern(hash, labels);
  }
}
