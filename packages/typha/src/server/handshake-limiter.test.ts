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
  const permits = Array.from({ length: count }, (_, i) => limiter.enqueue(() => started.push(i)));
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
  // A slow handshake has already released its slot, so finishing it must not release another.
  permits[0]?.done();
  assert.equal(started.length, 128);
  assert.equal(limiter.total, 129);
});

test("HandshakeLimiter rejects handshakes while 4,096 are pending", () => {
  const limiter = new HandshakeLimiter(new ManualClock(0));
  const { permits } = enqueueMany(limiter, 4097);
  assert.ok(permits[4095] !== undefined);
  assert.equal(permits[4096], undefined);
  permits[4000]?.done();
  assert.ok(limiter.enqueue(() => {}) !== undefined);
});
