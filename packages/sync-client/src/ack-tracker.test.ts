import assert from "node:assert/strict";
import { test } from "node:test";
import { AckTracker } from "./ack-tracker.ts";

test("AckTracker maps client marks to server sequence numbers", () => {
  const tracker = new AckTracker();
  tracker.startEpoch("a");
  const marks = [10, 12, 20].map((sequence) => tracker.mark(sequence));
  assert.equal(tracker.message()?.sequence, undefined);
  assert.equal(tracker.ack(marks[1] as number), true);
  assert.equal(tracker.message()?.sequence, 12);
  assert.equal(tracker.ack(marks[0] as number), false, "an older mark is ignored");
  assert.equal(tracker.ack((marks[2] as number) + 100), true, "acks are cumulative");
  assert.equal(tracker.message()?.sequence, 20);
});

test("AckTracker discards pending marks when the epoch changes", () => {
  const tracker = new AckTracker();
  tracker.startEpoch("a");
  const old = tracker.mark(10);
  tracker.startEpoch("b");
  assert.equal(tracker.ack(old), false);
  assert.equal(tracker.message()?.sequence, undefined);
  const mark = tracker.mark(3);
  assert.ok(mark > old, "marks increase across epochs");
  assert.equal(tracker.ack(mark), true);
  assert.equal(tracker.message()?.sequence, 3);
});

test("AckTracker keeps the applied sequence number after a reconnect to the same epoch", () => {
  const tracker = new AckTracker();
  tracker.startEpoch("a");
  tracker.ack(tracker.mark(10));
  tracker.startEpoch("a");
  assert.equal(tracker.message()?.sequence, 10);
});

test("AckTracker drops old unacknowledged marks and still accepts a later ack", () => {
  const tracker = new AckTracker();
  tracker.startEpoch("a");
  const first = tracker.mark(0);
  let last = first;
  for (let i = 1; i <= 100_000; i++) last = tracker.mark(i);
  assert.equal(tracker.ack(first), false);
  assert.equal(tracker.ack(last), true);
  assert.equal(tracker.message()?.sequence, 100_000);
});
