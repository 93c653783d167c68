import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { BucketDigests, bucketCountFor, bucketCountOf, bucketOf, decodeDigests, sumHashes } from "./bucket-digests.ts";
import { hashValue } from "./value-hash.ts";

/** Sample hashes: the bytes 1 to 16, and sixteen bytes of 255. */
const ONE_TO_16 = String.fromCharCode(...Array.from({ length: 16 }, (_, i) => i + 1));
const ALL_255 = "\xff".repeat(16);

/** Computes the bucket as the README specifies, using BigInt to rule out overflow errors. */
function expectedBucket(path: string, count: number): number {
  const mod = 1n << 32n;
  let h = 0x811c9dc5n;
  for (let i = 0; i < path.length; i++) h = ((h ^ BigInt(path.charCodeAt(i))) * 0x01000193n) % mod;
  h ^= h >> 16n;
  h = (h * 0x85ebca6bn) % mod;
  h ^= h >> 13n;
  h = (h * 0xc2b2ae35n) % mod;
  h ^= h >> 16n;
  return Number(h >> BigInt(32 - Math.log2(count)));
}

test("bucketOf() uses the high bits of the documented hash", () => {
  fc.assert(
    fc.property(fc.string({ unit: "binary" }), fc.integer({ min: 0, max: 10 }), (path, bits) => {
      assert.equal(bucketOf(path, 2 ** bits), expectedBucket(path, 2 ** bits));
    }),
  );
});

test("bucketOf() spreads paths that differ only in their last characters", () => {
  const used = new Set<number>();
  for (let i = 0; i < 8192; i++) used.add(bucketOf(`/calico/v1/netset/n-${i}`, 1024));
  // With 8,192 uniformly distributed keys, 0.3 of the 1,024 buckets are empty on average.
  assert.ok(used.size > 1010, `${used.size} buckets`);
});

test("bucketCountFor() targets 8 keys per bucket, up to 1,024 buckets", () => {
  const cases: readonly (readonly [number, number])[] = [
    [0, 1],
    [8, 1],
    [9, 2],
    [100, 16],
    [8192, 1024],
    [1_000_000, 1024],
  ];
  for (const [keys, count] of cases) assert.equal(bucketCountFor(keys), count, `${keys} keys`);
});

test("encode() sums hashes as independent little-endian 32-bit words", () => {
  const digests = new BucketDigests(1);
  assert.equal(digests.encode(), Buffer.alloc(16).toString("base64"));
  digests.add("/a", ONE_TO_16);
  assert.equal(Buffer.from(digests.encode(), "base64").toString("latin1"), ONE_TO_16);
  digests.add("/b", ALL_255);
  // Hashes are added as 32-bit words, modulo 2^32. The first word is 0x04030201 + 0xffffffff = 0x04030200.
  assert.equal(Buffer.from(digests.encode(), "base64").toString("hex"), "0002030404060708080a0b0c0c0e0f10");
  digests.remove("/a", ONE_TO_16);
  assert.equal(Buffer.from(digests.encode(), "base64").toString("latin1"), ALL_255);
});

test("encode() merges buckets when fewer are requested", () => {
  const fine = new BucketDigests(1024);
  const coarse = new BucketDigests(4);
  for (let i = 0; i < 100; i++) for (const digests of [fine, coarse]) digests.add(`/a/${i}`, hashValue(`/a/${i}`, i));
  assert.equal(fine.encode(4), coarse.encode());
  assert.throws(() => coarse.encode(8), /Cannot encode 8 buckets/);
  assert.throws(() => fine.encode(3), /Cannot encode 3 buckets/);
});

test("bucketCountOf() returns the bucket count of encoded digests", () => {
  for (let count = 1; count <= 1024; count *= 2) assert.equal(bucketCountOf(new BucketDigests(count).encode()), count);
});

test("sumHashes() agrees with the digests that a client maintains incrementally", () => {
  const kvs = fc.dictionary(fc.string({ maxLength: 3 }), fc.nat(2), { maxKeys: 40 });
  fc.assert(
    fc.property(kvs, fc.nat(6), (values, bits) => {
      const client = new BucketDigests();
      const buckets = Array.from({ length: 2 ** bits }, (): string[] => []);
      for (const [path, value] of Object.entries(values)) {
        client.add(path, hashValue(path, value));
        buckets[bucketOf(path, buckets.length)]?.unshift(hashValue(path, value));
      }
      assert.deepEqual(decodeDigests(client.encode(buckets.length)), buckets.map(sumHashes));
    }),
  );
});
