import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { KV } from "@bulrush/proto";
import { decodeSections, decodeSnapshot } from "../testing/decode-snapshot.ts";
import { assembleSnapshot } from "./scope-snapshot.ts";

const kvOf = (name: string | number, value: unknown = { name }): KV => ({
  path: `/${name}`,
  value,
  revision: "1",
  updateType: "new",
});
const listOf = (prefix: string, length: number): KV[] => Array.from({ length }, (_, i) => kvOf(`${prefix}${i}`));
const byPath = (kvs: readonly KV[]) => new Map(kvs.map((kv) => [kv.path, kv]));

test("a client decodes exactly the KVs of any selection of lists, whatever records they define", () => {
  const record = fc.dictionary(
    fc.constantFrom("a", "b", "c", "d", "é"),
    fc.oneof(fc.nat(200), fc.string({ unit: "grapheme" })),
    { noNullPrototype: true },
  );
  const values = fc.array(fc.array(record, { maxLength: 4 }), { minLength: 1, maxLength: 60, size: "max" });
  const selections = fc.array(fc.array(fc.nat(), { maxLength: 24, size: "max" }), { maxLength: 12 });
  fc.assert(
    fc.property(values, selections, (all, indexes) => {
      const kvs = all.map((value, i) => kvOf(i, value));
      const lists = indexes.map((each) => each.map((index) => kvs[index % kvs.length] as KV));
      // The later selections use what the first has encoded, in other positions.
      for (const parts of [lists, lists.toReversed(), lists.slice(1)])
        assert.deepEqual(byPath(decodeSnapshot(parts)), byPath(parts.flat()));
    }),
  );
});

test("encodes a short list only for the first node that needs it", () => {
  let reads = 0;
  const value = {
    get name() {
      reads++;
      return "shared";
    },
  };
  const shared = [kvOf("shared", value)];
  decodeSnapshot([listOf("a", 2), shared]);
  const readsOfFirst = reads;
  assert.deepEqual(decodeSnapshot([shared, listOf("b", 1)]), [kvOf("shared"), kvOf("b0")]);
  assert.ok(readsOfFirst > 0);
  assert.equal(reads, readsOfFirst);
});

test("gives nodes the same frames for a long list and for a large KV", () => {
  const long = listOf("long", 17);
  const large = { ...kvOf("blocklist"), bytes: 1e6 };
  const [a = [], b = []] = ["a", "b"].map((node) =>
    [...assembleSnapshot([long, [large, kvOf(node)]])].flatMap(({ frames }) => frames),
  );
  assert.deepEqual(
    a.map((frame) => b.includes(frame)),
    [true, true, false],
  );
});

test("sends a KV of many short lists once, even if they need several frames", () => {
  const common = [kvOf("profile"), { ...kvOf("blocklist"), bytes: 1e6 }];
  const lists = Array.from({ length: 1500 }, (_, i) => [...common, ...listOf(`${i}-`, 14)]);
  assert.equal(decodeSnapshot(lists).length, 2 + 1500 * 14);
});

test("sends at most twice the distinct KVs, however the long lists overlap", () => {
  const peers = listOf("peer", 500);
  const allButOne = Array.from({ length: 100 }, (_, i) => peers.toSpliced(i, 1));
  const windows = Array.from({ length: 461 }, (_, i) => peers.slice(i, i + 40));
  for (const lists of [allButOne, windows]) {
    const kvs = decodeSnapshot(lists);
    assert.deepEqual(byPath(kvs), byPath(peers));
    assert.ok(kvs.length <= 2 * peers.length, `${kvs.length} KVs`);
  }
});

test("omits no KV from snapshots that are assembled in turns from the same lists", () => {
  const peers = listOf("peer", 200);
  const lists = Array.from({ length: 17 }, (_, i) => peers.slice(10 * i, 10 * i + 40));
  const paused = assembleSnapshot(lists);
  const first = paused.next().value ?? assert.fail("The snapshot is empty");
  assert.deepEqual(byPath(decodeSnapshot(lists)), byPath(peers));
  assert.deepEqual(byPath(decodeSections([first, ...paused])), byPath(peers));
});
