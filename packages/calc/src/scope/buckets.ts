import { compareStrings, must } from "@bulrush/base";
import { formatKey, uidHash } from "@bulrush/model";
import type { KV } from "@bulrush/proto";

const PROFILE_PREFIX = formatKey({ type: "Resource", kind: "Profile", namespace: "", name: "" });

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
  /** Profiles have buckets of their own, because a peer without its inherited labels could match a negated selector. */
  readonly #profiles: Bucket[];
  readonly #others: Bucket[];

  /** @param bucketSize The maximum mean number of keys in a bucket at first. */
  constructor(paths: readonly string[], bucketSize: number) {
    const create = (keys: number): Bucket[] =>
      Array.from({ length: Math.ceil(keys / bucketSize) || 1 }, () => ({ paths: new Set(), kvs: undefined }));
    const profiles = paths.filter(isProfile).length;
    this.capacity = Math.max(bucketSize, paths.length);
    this.#profiles = create(profiles);
    this.#others = create(paths.length - profiles);
    for (const path of paths) this.invalidate(path).add(path);
  }

  /** Drops the cached list of a key's bucket. Returns the bucket's paths, for the caller to add or delete the key. */
  invalidate(path: string): Set<string> {
    const buckets = isProfile(path) ? this.#profiles : this.#others;
    const bucket = must(buckets[buckets.length === 1 ? 0 : uidHash(path) % buckets.length], "a bucket");
    bucket.kvs = undefined;
    return bucket.paths;
  }

  /** Returns the KVs of each bucket, profiles first. A bucket that has not been invalidated gives the same array. */
  lists(kvAt: (path: string) => KV | undefined): (readonly KV[])[] {
    return [...this.#profiles, ...this.#others].map(
      (bucket) => (bucket.kvs ??= [...bucket.paths].sort(compareStrings).flatMap((path) => kvAt(path) ?? [])),
    );
  }
}

function isProfile(path: string): boolean {
  return path.startsWith(PROFILE_PREFIX);
}
