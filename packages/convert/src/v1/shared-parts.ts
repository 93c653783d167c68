import QuickLRU from "quick-lru";

type Texts = Readonly<Record<string, string>>;

/** Parts of each sort that are remembered, twice over at most; a label map takes about 1 KB. */
const GENERATION_SIZE = 4096;

/**
 * Makes equal parts of values one object. The pods of one template have the same labels, ports and profiles, and those
 * of a node its name, while the consumers keep the values of a whole cluster. (Measured: 1.9 KB of value a pod without
 * it, 0.8 KB with it.) What is given out is shared: nobody may change it.
 */
export class SharedParts {
  readonly #texts = new QuickLRU<string, string>({ maxSize: GENERATION_SIZE });
  readonly #plain = new QuickLRU<string, object>({ maxSize: GENERATION_SIZE });
  readonly #maps = new QuickLRU<string, ReadonlyMap<string, string>>({ maxSize: GENERATION_SIZE });
  /** Of the last call of `map`: in a list the pods of one template stand side by side. */
  #last: { readonly object: Texts; readonly extra: string; readonly made: ReadonlyMap<string, string> } | undefined;

  text(text: string): string {
    const known = this.#texts.get(text);
    if (known !== undefined) return known;
    this.#texts.set(text, text);
    return text;
  }

  /** A list or object of plain data. */
  plain<T extends object>(value: T): T {
    const contents = JSON.stringify(value);
    const known = this.#plain.get(contents);
    if (known !== undefined) return known as T;
    this.#plain.set(contents, value);
    return value;
  }

  /**
   * What `make` makes of an object of strings and one string more. Always give the same `make`.
   *
   * The object is looked up as JSON: no mere joining is safe from a value that contains the joint.
   */
  map(
    object: Texts,
    extra: string,
    make: (object: Texts, extra: string) => ReadonlyMap<string, string>,
  ): ReadonlyMap<string, string> {
    if (this.#last?.extra === extra && isSame(this.#last.object, object)) return this.#last.made;
    const contents = JSON.stringify(object) + extra;
    let made = this.#maps.get(contents);
    if (made === undefined) {
      made = make(object, extra);
      this.#maps.set(contents, made);
    }
    this.#last = { object, extra, made };
    return made;
  }
}

function isSame(one: Texts, other: Texts): boolean {
  const names = Object.keys(one);
  return names.length === Object.keys(other).length && names.every((name) => one[name] === other[name]);
}
