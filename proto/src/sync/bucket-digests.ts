import { assert } from "@bulrush/base";

/** The maximum number of bucket digests in a hello message. */
export const MAX_BUCKETS = 1024;
/** The average number of keys per hash bucket that `bucketCountFor` targets. */
const KEYS_PER_BUCKET = 8;
/** A 128-bit digest consists of four 32-bit words. */
const WORDS = 4;
const BYTES = WORDS * 4;

/** Paths are hashed with FNV-1a and then the MurmurHash3 finalizer, so that the high bits depend on the whole path. */
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;
const MIX_1 = 0x85ebca6b;
const MIX_2 = 0xc2b2ae35;

/** Returns a key path's hash bucket: the high bits of the path's 32-bit hash. `bucketCount` must be a power of two. */
export function bucketOf(path: string, bucketCount: number): number {
  let hash = FNV_OFFSET;
  for (let i = 0; i < path.length; i++) hash = Math.imul(hash ^ path.charCodeAt(i), FNV_PRIME);
  hash = Math.imul(hash ^ (hash >>> 16), MIX_1);
  hash = Math.imul(hash ^ (hash >>> 13), MIX_2);
  hash = (hash ^ (hash >>> 16)) >>> 0;
  return Math.floor((hash / 0x1_0000_0000) * bucketCount);
}

/**
 * Returns the number of hash buckets into which a client divides its keys to compare them with the server's. The result
 * is the smallest power of two that averages at most 8 keys per bucket, capped at {@link MAX_BUCKETS}.
 */
export function bucketCountFor(keys: number): number {
  let count = 1;
  while (count < MAX_BUCKETS && count * KEYS_PER_BUCKET < keys) count *= 2;
  return count;
}

/** Returns whether `text` has the length and base64 alphabet of a {@link BucketDigests.encode} result. */
export function isDigestText(text: string): boolean {
  const bytes = Math.floor((text.length * 3) / 4 / BYTES) * BYTES;
  const count = bytes / BYTES;
  return isBucketCount(count) && text.length === Math.ceil(bytes / 3) * 4 && /^[A-Za-z0-9+/]+={0,2}$/.test(text);
}

/**
 * Maintains one digest per bucket of a KV set, so that a client and a server can find the buckets in which they differ.
 * A digest is the word-by-word sum of the KV hashes (`hashValue`). Updates therefore take constant time, order is
 * irrelevant, and buckets can be merged by adding their digests.
 *
 * Invariant: words `4 * b` to `4 * b + 3` are the sums, modulo 2^32, of the hashes currently in bucket b.
 */
export class BucketDigests {
  readonly bucketCount: number;
  readonly #words: Uint32Array;

  /** @param bucketCount The number of hash buckets into which keys are divided: a power of two up to 1,024. */
  constructor(bucketCount: number = MAX_BUCKETS) {
    assert(isBucketCount(bucketCount), () => `Invalid bucket count: ${bucketCount}`);
    this.bucketCount = bucketCount;
    this.#words = new Uint32Array(bucketCount * WORDS);
  }

  /** Adds a KV to its bucket's digest. `hash` must be `hashValue(path, value)`. */
  add(path: string, hash: string): void {
    const offset = bucketOf(path, this.bucketCount) * WORDS;
    for (let i = 0; i < WORDS; i++) this.#words[offset + i] = (this.#words[offset + i] as number) + wordOf(hash, i);
  }

  /** Removes a KV from the digest of its hash bucket. Pass the same path and hash as to `add`. */
  remove(path: string, hash: string): void {
    const offset = bucketOf(path, this.bucketCount) * WORDS;
    for (let i = 0; i < WORDS; i++) this.#words[offset + i] = (this.#words[offset + i] as number) - wordOf(hash, i);
  }

  /**
   * Returns the base64 digests for a hello message, after merging adjacent hash buckets down to `bucketCount` buckets.
   * `bucketCount` must be a power of two no larger than the current count.
   */
  encode(bucketCount: number = this.bucketCount): string {
    assert(isBucketCount(bucketCount) && bucketCount <= this.bucketCount, () => `Cannot encode ${bucketCount} buckets`);
    const words = this.#fold(bucketCount);
    const bytes = Buffer.allocUnsafe(words.length * 4);
    for (const [i, word] of words.entries()) bytes.writeUInt32LE(word, i * 4);
    return bytes.toString("base64");
  }

  #fold(count: number): Uint32Array {
    const foldFactor = this.bucketCount / count;
    if (foldFactor === 1) return this.#words;
    const folded = new Uint32Array(count * WORDS);
    for (const [i, word] of this.#words.entries()) {
      const offset = Math.floor(i / WORDS / foldFactor) * WORDS + (i % WORDS);
      folded[offset] = (folded[offset] as number) + word;
    }
    return folded;
  }
}

/**
 * Splits the validated `digests` field of a hello message into one digest per hash bucket, in the format that {@link
 * sumHashes} returns.
 */
export function decodeDigests(text: string): string[] {
  const bytes = Buffer.from(text, "base64");
  return Array.from({ length: bucketCountOf(text) }, (_, i) => bytes.toString("latin1", i * BYTES, (i + 1) * BYTES));
}

/** Computes a hash bucket's digest from the `hashValue` of each of its KVs, or from the digests of its sub-buckets. */
export function sumHashes(hashes: readonly string[]): string {
  const bytes = Buffer.allocUnsafe(BYTES);
  for (let i = 0; i < WORDS; i++) {
    const word = hashes.reduce((sum, hash) => (sum + wordOf(hash, i)) >>> 0, 0);
    bytes.writeUInt32LE(word, i * 4);
  }
  return bytes.toString("latin1");
}

/** Returns the number of buckets in the validated `digests` field of a hello message. */
export function bucketCountOf(text: string): number {
  return Math.floor((text.length * 3) / 4 / BYTES);
}

function isBucketCount(count: number): boolean {
  return Number.isInteger(count) && count >= 1 && count <= MAX_BUCKETS && (count & (count - 1)) === 0;
}

/** Returns the little-endian 32-bit word at index `i` of a hash. */
function wordOf(hash: string, i: number): number {
  const offset = i * 4;
  return (
    (hash.charCodeAt(offset) |
      (hash.charCodeAt(offset + 1) << 8) |
      (hash.charCodeAt(offset + 2) << 16) |
      (hash.charCodeAt(offset + 3) << 24)) >>>
    0
  );
}
