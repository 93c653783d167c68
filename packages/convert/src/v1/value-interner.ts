import QuickLRU from "quick-lru";

type StringRecord = Readonly<Record<string, string>>;

/** The `maxSize` of each LRU cache. QuickLRU holds up to twice as many entries, and a label map takes about 1 KB. */
const GENERATION_SIZE = 4096;
/**
 * Maximum length of an interning cache key. Values with longer keys are not interned, because a cache entry outlives
 * the endpoints that use it.
 */
const MAX_KEY_LENGTH = 2048;

/**
 * Interns strings, lists and label maps, so that equal values share one instance. Pods from the same template have the
 * same labels, ports and profiles, so interning reduces memory from 1.9 KB to 0.8 KB per pod. Callers must not modify
 * the returned values.
 */
export class ValueInterner {
  readonly #strings = new QuickLRU<string, string>({ maxSize: GENERATION_SIZE });
  readonly #plain = new QuickLRU<string, object>({ maxSize: GENERATION_SIZE });
  readonly #maps = new QuickLRU<string, ReadonlyMap<string, string>>({ maxSize: GENERATION_SIZE });
  /**
   * The arguments and result of the last `map()` call. Pods from the same template are usually listed consecutively.
   */
  #last:
    | { readonly object: StringRecord; readonly extra: string; readonly result: ReadonlyMap<string, string> }
    | undefined;

  text(text: string): string {
    const cached = this.#strings.get(text);
    if (cached !== undefined) return cached;
    if (text.length <= MAX_KEY_LENGTH) this.#strings.set(text, text);
    return text;
  }

  /** Interns a JSON-serializable list or object. */
  plain<T extends object>(value: T): T {
    const cacheKey = JSON.stringify(value);
    const cached = this.#plain.get(cacheKey);
    if (cached !== undefined) return cached as T;
    if (cacheKey.length <= MAX_KEY_LENGTH) this.#plain.set(cacheKey, value);
    return value;
  }

  /**
   * Returns the interned result of `create(object, extra)`. Every call must pass the same `create` function. The cache
   * key is JSON, because joined strings would collide if a value contained the separator.
   */
  map(
    object: StringRecord,
    extra: string,
    create: (object: StringRecord, extra: string) => ReadonlyMap<string, string>,
  ): ReadonlyMap<string, string> {
    if (this.#last?.extra === extra && recordsEqual(this.#last.object, object)) return this.#last.result;
    const cacheKey = JSON.stringify(object) + extra;
    let result = this.#maps.get(cacheKey);
    if (result === undefined) {
      result = create(object, extra);
      if (cacheKey.length <= MAX_KEY_LENGTH) this.#maps.set(cacheKey, result);
    }
    this.#last = { object, extra, result };
    return result;
  }
}

function recordsEqual(a: StringRecord, b: StringRecord): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}
