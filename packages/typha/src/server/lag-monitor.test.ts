import assert from "node:assert/strict";
import { test } from "node:test";
import { LagMonitor } from "./lag-monitor.ts";

/**
 * Feeds the monitor one sample of a client's lag per second, starting at `fromMs`. The lag changes by `stepMs` each
 * time. Returns the monitor's distinct results.
 */
function evaluateSeries(
  monitor: LagMonitor,
  fromMs: number,
  count: number,
  lagMs: number,
  stepMs: number,
): Set<string> {
  return new Set(Array.from({ length: count }, (_, i) => monitor.evaluate(lagMs + i * stepMs, fromMs + i * 1000, 0)));
}

test("LagMonitor accepts a lag up to the limit", () => {
  assert.deepEqual(evaluateSeries(new LagMonitor(10_000, 0), 0, 100, 10_000, 0), new Set(["ok"]));
});

test("LagMonitor tolerates lag during the grace period and reports it once", () => {
  const monitor = new LagMonitor(10_000, 30_000);
  assert.equal(monitor.evaluate(11_000, 5000, 0), "grace-used");
  assert.deepEqual(evaluateSeries(monitor, 6000, 20, 12_000, 1000), new Set(["ok"]));
});

test("LagMonitor gives up on a client whose lag does not shrink", () => {
  const monitor = new LagMonitor(10_000, 0);
  assert.equal(monitor.evaluate(20_000, 100_000, 0), "catching-up");
  assert.equal(monitor.evaluate(20_000, 100_900, 0), "catching-up");
  assert.equal(monitor.evaluate(20_000, 101_000, 0), "too-far", "progress is rechecked after a tenth of the limit");
});

test("LagMonitor tolerates a client that is catching up slowly", () => {
  assert.deepEqual(evaluateSeries(new LagMonitor(10_000, 0), 100_000, 600, 1_000_000, -500), new Set(["catching-up"]));
});
