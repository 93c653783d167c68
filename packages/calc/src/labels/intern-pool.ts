/**
 * Lets equal values share one instance, as the labels and ports of a Deployment's pods do. Each slot caches the latest
 * value with its hash, so the pool needs no reference counts, and a collision only costs memory. A slot outlives the
 * users of its value: do not intern large values.
 */
export class InternPool<T> {
  readonly #slots: (T | undefined)[];
  readonly #equals: (a: T, b: T) => boolean;
  readonly #copy: (value: T) => T;

  /**
   * @param size The number of slots, a power of two.
   * @param copy Returns the instance to cache for a new value. Defaults to the value itself.
   */
  constructor(size: number, equals: (a: T, b: T) => boolean, copy: (value: T) => T = (value) => value) {
    this.#slots = Array.from({ length: size }, () => undefined);
    this.#equals = equals;
    this.#copy = copy;
  }

  /**
   * Returns the cached value that equals `value`, caching it first if necessary. Equal values must have equal hashes.
   */
  intern(hash: number, value: T): T {
    const slot = (hash ^ (hash >>> 15)) & (this.#slots.length - 1);
    const cached = this.#slots[slot];
    if (cached !== undefined && this.#equals(cached, value)) return cached;
    return (this.#slots[slot] = this.#copy(value));
  }
}

/** Adds a string to a hash. Covers only the length and the last six characters, where names usually differ. */
export function hashSuffix(hash: number, text: string): number {
  let result = Math.imul(hash, 0x9e3779b1) + text.length;
  for (let i = Math.max(0, text.length - 6); i < text.length; i++) result = (result * 31 + text.charCodeAt(i)) | 0;
  return result;
}
