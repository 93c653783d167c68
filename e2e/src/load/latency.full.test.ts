import assert from "node:assert/strict";
import { createHistogram } from "node:perf_hooks";
import { test } from "node:test";
import { percentilesOf, recordLatency } from "./latency.ts";

function exported(...samplesMs: number[]): Uint8Array {
  const histogram = createHistogram();
  for (const ms of samplesMs) recordLatency(histogram, ms);
  return histogram.export();
}

test("computes percentiles over the samples of all workers, including negative ones", () => {
  const workers = [exported(-1, 2, 3, 4, 5, 6, 7, 8), exported(9, 30), exported()];
  assert.deepEqual(percentilesOf(workers), { count: 10, p50: 5, p90: 9, p99: 30, max: 30 });
});

test("reports null without samples", () => {
  assert.deepEqual(percentilesOf([exported()]), { count: 0, p50: null, p90: null, p99: null, max: null });
});
