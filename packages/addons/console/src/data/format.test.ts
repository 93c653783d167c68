import assert from "node:assert/strict";
import { test } from "node:test";
import { formatBytes, formatCount, formatDuration, formatLatency } from "./format.ts";

test("formatDuration() uses the largest suitable unit", () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, "0 ms"],
    [949.6, "950 ms"],
    [1200, "1.2 s"],
    [59_000, "59 s"],
    [60_000, "1 min"],
    [7_200_000, "2 h"],
    [172_800_000, "2 d"],
  ];
  for (const [ms, text] of cases) assert.equal(formatDuration(ms), text);
});

test("formatCount() adds thousands separators", () => {
  assert.equal(formatCount(1_234_567), "1,234,567");
  assert.equal(formatCount(571.4285), "571.4");
});

test("the ticks of a latency axis have distinct labels", () => {
  assert.deepEqual([500, 60_000, 80_000, 100_000].map(formatLatency), ["500 ms", "60 s", "80 s", "100 s"]);
});

test("formatBytes() uses binary units", () => {
  assert.deepEqual([0, 1023, 1536, 2 ** 30].map(formatBytes), ["0 B", "1,023 B", "1.5 KiB", "1 GiB"]);
});
