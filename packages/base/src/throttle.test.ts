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
