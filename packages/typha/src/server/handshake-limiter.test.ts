import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { HandshakeLimiter } from "./handshake-limiter.ts";

/** Enqueues `count` handshakes and records the order in which they start. */
function enqueueMany(limiter: HandshakeLimiter, count: number): { releases: (() => void)[]; started: number[] } {
  const started: number[] = [];
  const releases = Array.from({ length: count }, (_, i) =>
    limiter.enqueue(
      "a",
      () => started.push(i),
      () => {},
    ),
  );
  return { releases, started };
}

test("HandshakeLimiter runs 64 handshakes concurrently and starts queued handshakes in order", () => {
  const { releases, started } = enqueueMany(new HandshakeLimiter(new ManualClock(0)), 67);
  assert.equal(started.length, 64);
  releases[65]?.();
  releases[0]?.();
  releases[0]?.();
  assert.deepEqual(started.slice(64), [64]);
  releases[1]?.();
  assert.deepEqual(started.slice(64), [64, 66], "a handshake canceled while queued is skipped");
});

test("HandshakeLimiter releases the slot of a handshake after 100 ms", async () => {
  const clock = new ManualClock(0);
  const limiter = new HandshakeLimiter(clock);
  const { releases, started } = enqueueMany(limiter, 130);
  await clock.advance(99);
  assert.equal(started.length, 64);
  await clock.advance(1);
  assert.equal(started.length, 128);
  // The limiter has already freed this slow handshake's concurrency slot. Finishing the handshake must not free a
  // second slot.
  releases[0]?.();
  assert.equal(started.length, 128);
  assert.equal(limiter.total, 129);
});

test("HandshakeLimiter starts a second peer within 100 ms while the first floods it", async () => {
  const clock = new ManualClock(0);
  const limiter = new HandshakeLimiter(clock);
  const events: string[] = [];
  enqueueMany(limiter, 4400);
  limiter.enqueue(
    "b",
    () => events.push("started"),
    () => events.push("evicted"),
  );
  await clock.advance(100);
  assert.deepEqual(events, ["started"]);
  enqueueMany(limiter, 4400);
  assert.deepEqual(events, ["started"]);
  assert.equal(limiter.total, 4096);
});
