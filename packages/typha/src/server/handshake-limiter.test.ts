import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { type HandshakePermit, HandshakeLimiter } from "./handshake-limiter.ts";

/** Enqueues `count` handshakes and records the order in which they start. */
function enqueueMany(
  limiter: HandshakeLimiter,
  count: number,
): { permits: (HandshakePermit | undefined)[]; started: number[] } {
  const started: number[] = [];
  const permits = Array.from({ length: count }, (_, i) =>
    limiter.enqueue(
      "a",
      () => started.push(i),
      () => {},
    ),
  );
  return { permits, started };
}

test("HandshakeLimiter runs 64 handshakes concurrently and starts queued handshakes in order", () => {
  const { permits, started } = enqueueMany(new HandshakeLimiter(new ManualClock(0)), 67);
  assert.equal(started.length, 64);
  permits[65]?.done();
  permits[0]?.done();
  permits[0]?.done();
  assert.deepEqual(started.slice(64), [64]);
  permits[1]?.done();
  assert.deepEqual(started.slice(64), [64, 66], "a handshake canceled while queued is skipped");
});

test("HandshakeLimiter releases the slot of a handshake after 100 ms", async () => {
  const clock = new ManualClock(0);
  const limiter = new HandshakeLimiter(clock);
  const { permits, started } = enqueueMany(limiter, 130);
  await clock.advance(99);
  assert.equal(started.length, 64);
  await clock.advance(1);
  assert.equal(started.length, 128);
  // The limiter has already freed this slow handshake's concurrency slot. Finishing the handshake must not free a
  // second slot.
  permits[0]?.done();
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
