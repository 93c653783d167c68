import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { RateLimiter } from "./rate-limiter.ts";

/** Starts `count` acquisitions and returns a live count of how many have succeeded. */
function acquireMany(limiter: RateLimiter, count: number, signal: AbortSignal): { passed: number } {
  const counter = { passed: 0 };
  for (let i = 0; i < count; i++)
    limiter.acquire(signal).then(
      () => counter.passed++,
      () => undefined,
    );
  return counter;
}

test("RateLimiter allows a burst, then limits to qps, and refills up to the burst size", async () => {
  const clock = new ManualClock();
  const limiter = new RateLimiter({ qps: 5, burst: 10, clock });
  const { signal } = new AbortController();
  const first = acquireMany(limiter, 15, signal);
  await clock.advance(0);
  assert.equal(first.passed, 10);
  await clock.advance(400);
  assert.equal(first.passed, 12);
  await clock.advance(600);
  assert.equal(first.passed, 15);
  await clock.advance(60_000);
  const second = acquireMany(limiter, 15, signal);
  await clock.advance(0);
  assert.equal(second.passed, 10);
});

test("acquire() rejects when the signal aborts", async () => {
  const clock = new ManualClock();
  const limiter = new RateLimiter({ qps: 1, burst: 1, clock });
  const abort = new AbortController();
  await limiter.acquire(abort.signal);
  const waiting = limiter.acquire(abort.signal);
  abort.abort(new Error("canceled"));
  await assert.rejects(waiting, /canceled/);
});
