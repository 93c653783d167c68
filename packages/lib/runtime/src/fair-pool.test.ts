import assert from "node:assert/strict";
import { test } from "node:test";
import { FairPool } from "./fair-pool.ts";

test("offer() lets one peer fill the pool, then evicts only until the shares are even", () => {
  const pool = new FairPool<string>(5);
  const offer = (items: string): string =>
    items
      .split(" ")
      .map((item) => pool.offer(item.charAt(0), item) ?? "-")
      .join(" ");
  assert.equal(offer("a1 a2 a3 a4 a5 a6"), "- - - - - a6");
  assert.equal(offer("b1 b2 b3 a7"), "a1 a2 b3 a7");
  assert.equal(offer("c1 d1 e1 f1"), "a3 b1 a4 f1");
  pool.delete("c1");
  assert.equal(offer("f2"), "-");
});

test("add() evicts the oldest item of the largest peer", () => {
  const pool = new FairPool<string>(3);
  const evicted = ["b1", "a1", "a2", "a3", "c1", "d1"].map((item) => pool.add(item.charAt(0), item));
  assert.deepEqual(evicted, [undefined, undefined, undefined, "a1", "a2", "b1"]);
});

test("a peer's expendable items do not keep its own essential item out of a full pool", () => {
  const pool = new FairPool<string>(2, (item) => item !== "felix");
  const evicted = ["bgp", "node-status", "felix", "bgp"].map((item) => pool.offer("node", item));
  assert.deepEqual(evicted, [undefined, undefined, "bgp", "bgp"]);
  assert.equal(pool.size, 2);
  assert.ok(pool.delete("felix"));
});
