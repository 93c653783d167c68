import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { createFanOut } from "./fan-out.ts";

interface Fixture {
  readonly fanOut: () => void;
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
  const fanOut = createFanOut(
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

test("a fan-out notifies a small number of targets synchronously", () => {
  const { fanOut, pumped, rounds } = createFixture(100);
  fanOut();
  assert.deepEqual(new Set(pumped), new Set([1]));
  assert.deepEqual(rounds, [0]);
});

test("a fan-out yields to the event loop after every 128 targets", () => {
  const { fanOut, pumped, rounds, runDeferred } = createFixture(300);
  fanOut();
  assert.equal(pumped.filter((count) => count === 1).length, 128);
  runDeferred();
  assert.equal(pumped.filter((count) => count === 1).length, 256);
  assert.deepEqual(rounds, []);
  runDeferred();
  assert.deepEqual(new Set(pumped), new Set([1]));
  assert.equal(rounds.length, 1);
});

test("a fan-out coalesces publishes during a round into one more round", () => {
  const { fanOut, pumped, rounds, runDeferred } = createFixture(200);
  fanOut();
  fanOut();
  fanOut();
  for (let i = 0; i < 10; i++) runDeferred();
  assert.deepEqual(new Set(pumped), new Set([2]));
  assert.equal(rounds.length, 2);
});
