import { compareStrings, must } from "@bulrush/base";
import { formatKey, uidHash } from "@bulrush/model";
import type { KV } from "@bulrush/proto";

/**
 * The classes of keys that have their own buckets, in the order of sending, with the relative size of those buckets. A key
 * is in the first class that matches. Small buckets compress less well, and large ones cost more to encode again.
 */
const CLASSES = [
  // These come first, because a peer without its inherited labels could match a negated selector.
  { prefix: formatKey({ type: "Resource", kind: "Profile", namespace: "", name: "" }), scale: 4 },
  // A group changes with each of its pods.
  { prefix: formatKey({ type: "PeerGroup", name: "" }), scale: 0.4 },
  { prefix: "", scale: 4 },
] as const;

interface Bucket {
  readonly paths: Set<string>;
  kvs: readonly KV[] | undefined;
}

/**
 * Divides a topic's keys by the hash of their paths, and caches each bucket's KVs, so that a change to one key leaves
 * the other buckets' lists, and the frames encoded from them, intact.
 *
 * Invariant: a list is never modified. It is dropped before one of its keys changes, and so is current when returned.
 */
export class Buckets {
  /** The number of keys that the buckets were sized for. */
  readonly capacity: number;
  /** The buckets of each of `CLASSES`. */
  readonly #buckets: readonly (readonly Bucket[])[];

  /** @param bucketSize The maximum mean number of keys in a bucket at first, before it is scaled for a class. */
  constructor(paths: readonly string[], bucketSize: number) {
    this.capacity = Math.max(bucketSize, paths.length);
    this.#buckets = CLASSES.map(({ scale }, index) => {
      const keyCount = paths.filter((path) => classOf(path) === index).length;
      const length = Math.ceil(keyCount / (scale * bucketSize)) || 1;
      return Array.from({ length }, () => ({ paths: new Set<string>(), kvs: undefined }));
    });
    for (const path of paths) this.invalidate(path).add(path);
  }

  /** Drops the cached list of a key's bucket. Returns the bucket's paths, for the caller to add or delete the key. */
  invalidate(path: string): Set<string> {
    const buckets = must(this.#buckets[classOf(path)], "a class");
    const index = buckets.length === 1 ? 0 : uidHash(path) % buckets.length;
    const bucket = must(buckets[index], "a bucket");
    bucket.kvs = undefined;
    return bucket.paths;
  }

  /** Returns the KVs of each bucket, profiles first. A bucket that has not been invalidated gives the same array. */
  lists(kvAt: (path: string) => KV | undefined): (readonly KV[])[] {
    return this.#buckets.flat().map((bucket) => (bucket.kvs ??= existingKvs(bucket.paths, kvAt)));
  }
}

/** Returns the existing KVs of some keys, in the order of sending. */
export function existingKvs(paths: Iterable<string>, kvAt: (path: string) => KV | undefined): readonly KV[] {
  const sorted = [...paths].map((path) => ({ path, rank: classOf(path) }));
  sorted.sort((a, b) => a.rank - b.rank || compareStrings(a.path, b.path));
  return sorted.map(({ path }) => kvAt(path)).filter((kv) => kv !== undefined);
}

function classOf(path: string): number {
  return CLASSES.findIndex(({ prefix }) => path.startsWith(prefix));
}
