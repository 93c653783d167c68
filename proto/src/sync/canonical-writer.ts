import { compareStrings, getOrInsert } from "@bulrush/base";

/** Type tags. Each encoded item starts with its tag. */
const NIL = 0;
const FALSE = 1;
const TRUE = 2;
const NUMBER = 3;
const ASCII = 4;
const WIDE = 5;
const LIST = 6;
const MAP = 7;
const END = 8;

/** Header size: a 1-byte tag and a 4-byte count. */
const HEADER_BYTES = 5;
const INITIAL_BYTES = 16 * 1024;
/** The reusable serialization buffer is released if a large value grows it beyond this size. */
const MAX_RETAINED_BYTES = 1024 * 1024;
/** Maximum number of sorted key lists that are cached for objects with the same number of keys. */
const MAX_ORDERS = 8;

interface KeyOrder {
  readonly keys: readonly string[];
  readonly sorted: readonly string[];
}

/**
 * Serializes values to a canonical form, so that equal values produce equal bytes. Strings, lists and numbers are
 * length-prefixed. Maps and objects share one encoding, sorted by key and without undefined fields.
 *
 * This runs for every KV that an agent receives. `JSON.stringify` with sorted copies is three times slower.
 *
 * Invariant: `#length <= #buffer.length`. Bytes past `#length` are left over from earlier values.
 */
export class CanonicalWriter {
  #buffer: Buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #length = 0;
  readonly #orders = new Map<number, KeyOrder[]>();

  /** Returns the canonical form of `value`. The result is valid until the next call. */
  write(value: unknown): Buffer {
    if (this.#buffer.length > MAX_RETAINED_BYTES) this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
    this.#length = 0;
    this.#writeValue(value);
    return this.#buffer.subarray(0, this.#length);
  }

  #writeValue(value: unknown): void {
    switch (typeof value) {
      case "string":
        this.#writeString(value);
        return;
      case "number":
        this.#writeTag(NUMBER);
        // String() converts -0 to "0", which matches the wire encoding.
        this.#writeString(String(value));
        return;
      case "boolean":
        this.#writeTag(value ? TRUE : FALSE);
        return;
      case "object":
        if (value === null) this.#writeTag(NIL);
        else if (Array.isArray(value)) {
          this.#writeHeader(LIST, value.length);
          for (const item of value) this.#writeValue(item);
        } else if (value instanceof Map) this.#writeFields([...value.keys()], value);
        else this.#writeFields(Object.keys(value), value);
        return;
      default:
        // Encode values that a datastore cannot contain, such as undefined in a list, as nil.
        this.#writeTag(NIL);
    }
  }

  #writeFields(keys: readonly string[], source: object): void {
    this.#writeTag(MAP);
    for (const key of this.#sortKeys(keys)) {
      const field: unknown = source instanceof Map ? source.get(key) : (source as Record<string, unknown>)[key];
      if (field === undefined) continue;
      this.#writeString(key);
      this.#writeValue(field);
    }
    this.#writeTag(END);
  }

  /** Returns the keys sorted. Results are cached because values of the same kind usually have the same key order. */
  #sortKeys(keys: readonly string[]): readonly string[] {
    if (isSorted(keys)) return keys;
    const orders = getOrInsert(this.#orders, keys.length, () => []);
    for (const order of orders) if (areEqual(order.keys, keys)) return order.sorted;
    const sorted = keys.toSorted(compareStrings);
    if (orders.length === MAX_ORDERS) orders.shift();
    // An object with many keys is a map of user-defined labels. Its keys rarely repeat, so do not cache their order.
    if (keys.length <= 64) orders.push({ keys, sorted });
    return sorted;
  }

  #writeString(text: string): void {
    const { length } = text;
    this.#writeHeader(ASCII, length);
    this.#reserve(length);
    const start = this.#length;
    const buffer = this.#buffer;
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i);
      if (unit > 0x7f) {
        this.#writeUtf16(text, start);
        return;
      }
      buffer[start + i] = unit;
    }
    this.#length = start + length;
  }

  /** Rewrites the string that begins at `start` as UTF-16 after a non-ASCII character is found. */
  #writeUtf16(text: string, start: number): void {
    this.#buffer[start - HEADER_BYTES] = WIDE;
    this.#reserve(text.length * 2);
    this.#length = start + this.#buffer.write(text, start, "utf16le");
  }

  #writeHeader(tag: number, count: number): void {
    this.#reserve(HEADER_BYTES);
    const buffer = this.#buffer;
    let offset = this.#length;
    buffer[offset++] = tag;
    buffer[offset++] = count & 0xff;
    buffer[offset++] = (count >>> 8) & 0xff;
    buffer[offset++] = (count >>> 16) & 0xff;
    buffer[offset++] = count >>> 24;
    this.#length = offset;
  }

  #writeTag(tag: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = tag;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(larger, 0, 0, this.#length);
    this.#buffer = larger;
  }
}

function isSorted(keys: readonly string[]): boolean {
  for (let i = 1; i < keys.length; i++) if ((keys[i - 1] as string) > (keys[i] as string)) return false;
  return true;
}

function areEqual(a: readonly string[], b: readonly string[]): boolean {
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}
