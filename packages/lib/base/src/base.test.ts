import assert from "node:assert/strict";
import { test } from "node:test";
import { Backoff, BoundedQueue, CodedError, hasCode, must } from "./index.ts";

test("must() returns a defined value and throws on undefined", () => {
  assert.equal(must(0, "zero"), 0);
  assert.throws(() => must(undefined, "the value"), /Expected the value to be defined/);
});

test("Backoff grows to its cap and restarts after reset()", () => {
  const backoff = new Backoff({ initialMs: 100, maxMs: 300, jitter: 0.5 }, () => 0);
  assert.deepEqual([backoff.nextMs(), backoff.nextMs(), backoff.nextMs(), backoff.nextMs()], [100, 200, 300, 300]);
  backoff.reset();
  assert.equal(backoff.nextMs(), 100);
  assert.equal(new Backoff({ initialMs: 100, maxMs: 300, jitter: 0.5 }, () => 0.5).nextMs(), 75);
  const capped = new Backoff({ initialMs: 100, maxMs: 30 }, () => 0);
  assert.equal(capped.nextMs(), 30);
  capped.reset();
  assert.equal(capped.nextMs(), 30);
});

test("BoundedQueue preserves order, enforces its capacity and wakes waiters", async () => {
  const queue = new BoundedQueue<number>(2);
  queue.push(1);
  queue.push(2);
  assert.ok(queue.isFull);
  assert.throws(() => queue.push(3), /exceeded its capacity of 2/);
  let space = false;
  const waiting = queue.whenSpace().then(() => {
    space = true;
  });
  assert.equal(queue.shift(), 1);
  await waiting;
  assert.ok(space);
  assert.equal(queue.shift(), 2);
  assert.equal(queue.shift(), undefined);
});

test("hasCode() matches the code of an error, not its message", () => {
  assert.ok(hasCode(new CodedError("x", { code: "X_BAD" }), "X_BAD"));
  assert.ok(!hasCode(new Error("X_BAD"), "X_BAD"));
});
