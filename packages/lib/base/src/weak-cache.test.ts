import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage } from "./heap/heap.ts";
import { InternPool, internString } from "./intern.ts";
import { memoize } from "./weak-cache.ts";

test("memoize() keeps results until it is full or the garbage is collected", async () => {
  const computed: string[] = [];
  const upper = memoize(2, (text: string) => (computed.push(text), text.toUpperCase()));
  assert.deepEqual(["a", "b", "a", "c", "a", "a"].map(upper), ["A", "B", "A", "C", "A", "A"]);
  await collectGarbage();
  upper("a");
  assert.deepEqual(computed, ["a", "b", "c", "a", "a"]);
});

test("InternPool shares a value across garbage collections only while it is in use", async () => {
  const pool = new InternPool<string[]>(4, (a, b) => a[0] === b[0]);
  const used = pool.intern(1, ["used"]);
  const unused = new WeakRef(pool.intern(2, ["unused"]));
  await collectGarbage();
  assert.equal(pool.intern(1, ["used"]), used);
  assert.equal(unused.deref(), undefined);
  assert.deepEqual(pool.intern(1, ["collides"]), ["collides"]);
});

test("internString() returns an equal string, even for special property names", () => {
  for (const text of ["", "0", "007", "4294967295", "__proto__", "\ud800"]) assert.equal(internString(text), text);
});
