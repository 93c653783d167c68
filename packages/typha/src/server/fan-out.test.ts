import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { FanOut } from "./fan-out.ts";

interface Fixture {
  readonly fanOut: FanOut;
  /** Number of times that each fake client was notified of new updates. */
  readonly pumped: number[];
  readonly rounds: number[];
  /** Runs the currently deferred callbacks. */
  readonly runDeferred: () => void;
}

function createFixture(targets: number): Fixture {
  const clock = new ManualClock();
  const deferred: (() => void)[] = [];
  const pumped = Array.from({ length: targets }, () => 0);
  const rounds: number[] = [];
  const fanOut = new FanOut(
    clock,
    (callback) => deferred.push(callback),
    () => pumped.map((_, i) => ({ pump: () => void (pumped[i] = (pumped[i] ?? 0) + 1) })),
    (durationMs) => rounds.push(durationMs),
  );
  const runDeferred = (): void => {
    for (const callback of deferred.splice(0)) callback();
  };
  return { fanOut, pumped, rounds, runDeferred };
}

test("FanOut.onPublish() notifies a small number of targets synchronously", () => {
  const { fanOut, pumped, rounds } = createFixture(100);
  fanOut.onPublish();
  assert.deepEqual(new Set(pumped), new Set([1]));
  assert.deepEqual(rounds, [0]);
});

test("FanOut.onPublish() yields to the event loop after every 128 targets", () => {
  const { fanOut, pumped, rounds, runDeferred } = createFixture(300);
  fanOut.onPublish();
  assert.equal(pumped.filter((count) => count === 1).length, 128);
  runDeferred();
  assert.equal(pumped.filter((count) => count === 1).length, 256);
  assert.deepEqual(rounds, []);
  runDeferred();
  assert.deepEqual(new Set(pumped), new Set([1]));
  assert.equal(rounds.length, 1);
});

test("FanOut.onPublish() coalesces publishes during a round into one more round", () => {
  const { fanOut, pumped, rounds, runDeferred } = createFixture(200);
  fanOut.onPublish();
  fanOut.onPublish();
  fanOut.onPublish();
  for (let i = 0; i < 10; i++) runDeferred();
  assert.deepEqual(new Set(pumped), new Set([2]));
  assert.equal(rounds.length, 2);
});
