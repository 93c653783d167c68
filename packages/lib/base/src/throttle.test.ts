import assert from "node:assert/strict";
import { it } from "node:test";
import { Throttle } from "./throttle.ts";

it("Throttle.take() grants one permit initially, then one every 100 ms", () => {
  const throttle = new Throttle(1000, 10, 100);
  assert.equal(throttle.take(1000), 0);
  assert.equal(throttle.take(1000), 100);
  assert.equal(throttle.take(1060), 40);
  assert.equal(throttle.take(1100), 0);
  assert.equal(throttle.take(1150), 50);
});

it("Throttle.take() accumulates at most ten permits while idle", () => {
  const throttle = new Throttle(0, 10, 100);
  const permits = Array.from({ length: 12 }, () => throttle.take(60_000)).filter((waitMs) => waitMs === 0);
  assert.equal(permits.length, 10);
});

it("Throttle.reserve() allows a burst, queues later callers at the sustained rate, and refills up to the burst", () => {
  const throttle = new Throttle(0, 3, 200, 3);
  const reserve = (nowMs: number, count: number) => Array.from({ length: count }, () => throttle.reserve(nowMs));
  assert.deepEqual(reserve(0, 5), [0, 0, 0, 200, 400]);
  assert.equal(throttle.take(250), 350, "take() waits behind the reservations");
  assert.deepEqual(reserve(250, 1), [350]);
  assert.deepEqual(reserve(60_000, 4), [0, 0, 0, 200]);
});
