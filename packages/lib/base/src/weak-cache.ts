/** Caches that only save time. They do not keep deleted objects alive. */
import { getOrInsert } from "./maps.ts";

/** Returns a function that returns the same value until that is garbage collected, and then creates another. */
export function weakCache<T extends object>(create: () => T): () => T {
  let weak: WeakRef<T> | undefined;
  // Dereferencing is slow, so it happens once per run of synchronous code.
  let strong: T | undefined;
  const release = (): void => {
    strong = undefined;
  };
  return () => {
    if (strong !== undefined) return strong;
    strong = weak?.deref();
    if (strong === undefined) weak = new WeakRef((strong = create()));
    queueMicrotask(release);
    return strong;
  };
}

/** Caches up to `limit` results of a pure function in a {@link weakCache}. A full cache is cleared. */
export function memoize<K, V extends object | string>(limit: number, compute: (key: K) => V): (key: K) => V {
  const cacheOf = weakCache(() => new Map<K, V>());
  return (key) => {
    const cache = cacheOf();
    let value = cache.get(key);
    if (value === undefined) {
      value = compute(key);
      if (cache.size >= limit) cache.clear();
      cache.set(key, value);
    }
    return value;
  };
}

/** Caches the result of a pure function of an immutable object, for as long as that object lives. */
export function memoizeByIdentity<K extends object, V extends object | string>(compute: (key: K) => V): (key: K) => V {
  const cache = new WeakMap<K, V>();
  return (key) => getOrInsert(cache, key, () => compute(key));
}
