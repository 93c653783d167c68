import assert from "node:assert/strict";
import { test } from "node:test";
import { FlushWindow } from "./flush-window.ts";

/**
 * Simulates one update every `intervalMs` with fan-outs that take `fanOutMs`. After a 3 s warm-up, returns 100 ms of
 * publish times, relative to the first publish.
 */
function simulatePublishTimes(window: FlushWindow, intervalMs: number, fanOutMs: number): number[] {
  const list: number[] = [];
  let dueMs: number | undefined;
  for (let nowMs = 0; nowMs < 3200; nowMs++) {
    if (nowMs % intervalMs === 0) {
      window.onChange(nowMs);
      dueMs ??= nowMs + window.waitMs(nowMs);
    }
    if (dueMs === undefined || nowMs < dueMs) continue;
    dueMs = undefined;
    list.push(nowMs);
    window.onPublish(nowMs);
    window.onFanOut(fanOutMs);
  }
  const steadyState = list.filter((atMs) => atMs >= 3000);
  return steadyState.map((atMs) => atMs - (steadyState[0] ?? 0)).filter((atMs) => atMs < 100);
}

/** Simulates heavy load with one update per millisecond. */
function simulateLoad(window: FlushWindow): void {
  for (let i = 0; i < 100; i++) window.onChange(900 + i);
}

test("FlushWindow.waitMs() is 0 for the first update and while fan-outs do not overlap", () => {
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 20, 12), [0, 20, 40, 60, 80]);
  assert.equal(new FlushWindow().windowMs, 0);
});

test("FlushWindow.waitMs() is 0 if a fan-out is shorter than the timer resolution", () => {
  const window = new FlushWindow();
  window.onPublish(1000);
  window.onFanOut(0.5);
  assert.equal(window.waitMs(1000), 0);
  assert.equal(window.windowMs, 0);
});

test("FlushWindow.waitMs() reserves three eighths of the time for other work under load", () => {
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 10, 12.5), [0, 20, 40, 60, 80]);
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 5, 12.5), [0, 20, 40, 60, 80]);
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 2, 25), [0, 40, 80]);
});

test("FlushWindow.waitMs() adds no pause if updates are sparse", () => {
  // Sending a batch to all clients and then pausing would take 43 ms. With updates 40 ms apart, the pause would add
  // latency but rarely combine any updates.
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 40, 27), [0, 40, 80]);
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 20, 15), [0, 20, 40, 60, 80]);
  assert.deepEqual(simulatePublishTimes(new FlushWindow(), 20, 15.5).slice(0, 3), [0, 25, 50]);
});

test("FlushWindow.waitMs() waits for the previous fan-out even if updates are sparse", () => {
  const window = new FlushWindow();
  window.onChange(1000);
  window.onPublish(1000);
  window.onFanOut(30);
  window.onChange(1010);
  assert.equal(window.waitMs(1010), 20);
});

test("FlushWindow.waitMs() gets shorter as the window passes", () => {
  const window = new FlushWindow();
  simulateLoad(window);
  window.onPublish(1000);
  window.onFanOut(12.5);
  assert.deepEqual(
    [1000, 1005, 1018, 1019.5, 1020, 5000].map((nowMs) => window.waitMs(nowMs)),
    [20, 15, 2, 0, 0, 0],
  );
});

test("FlushWindow.waitMs() is capped at 100 ms", () => {
  const window = new FlushWindow();
  window.onPublish(1000);
  window.onFanOut(5000);
  assert.equal(window.waitMs(1001), 100);
});
