import assert from "node:assert/strict";
import { test } from "node:test";
import { FlushBucket, MAX_TOKENS, TICK_MS } from "./flush-bucket.ts";

/** Uses up the token bucket and returns the number of flushes that it allowed. */
function burst(bucket: FlushBucket): number {
  let count = 0;
  for (;;) {
    bucket.onEvent();
    if (!bucket.takeFlush()) return count;
    count++;
  }
}

test("FlushBucket starts empty and gains one token per tick, up to ten", () => {
  const bucket = new FlushBucket(1000);
  assert.equal(burst(bucket), 0);
  bucket.onTick(1000 + TICK_MS);
  assert.equal(burst(bucket), 1);
  bucket.onTick(1000 + 6 * TICK_MS);
  assert.equal(burst(bucket), 5, "missed ticks are credited");
  bucket.onTick(1000 + 100 * TICK_MS);
  assert.equal(burst(bucket), MAX_TOKENS);
});

test("FlushBucket keeps fractions of a tick", () => {
  const bucket = new FlushBucket(0);
  bucket.onTick(TICK_MS * 1.9);
  assert.equal(burst(bucket), 1);
  bucket.onTick(TICK_MS * 2);
  assert.equal(burst(bucket), 1);
  bucket.onTick(TICK_MS * 1.5);
  assert.equal(burst(bucket), 0, "an earlier timestamp adds no tokens");
});

test("FlushBucket allows a flush only when changes are pending", () => {
  const bucket = new FlushBucket(0);
  bucket.onTick(TICK_MS);
  assert.equal(bucket.takeFlush(), false);
  assert.equal(bucket.dirty, false);
  bucket.onEvent();
  assert.equal(bucket.dirty, true);
  assert.equal(bucket.takeFlush(), true);
  assert.equal(bucket.dirty, false);
});

test("FlushBucket allows an immediate flush only for the first in-sync status", () => {
  const bucket = new FlushBucket(0);
  bucket.onEvent(true);
  assert.equal(bucket.takeFlush(), true);
  bucket.onEvent(true);
  assert.equal(bucket.takeFlush(), false);
  const full = new FlushBucket(0);
  full.onTick(3 * TICK_MS);
  full.onEvent(true);
  assert.equal(burst(full), 3, "in-sync adds no token to a nonempty bucket");
});
