import assert from "node:assert/strict";
import { test } from "node:test";
import { formatBytes, formatCount, formatDuration } from "./format.ts";

test("formatBytes() uses at most three digits", () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, "0 B"],
    [999, "999 B"],
    [1000, "1.0 kB"],
    [99_900, "99.9 kB"],
    [123_456, "123 kB"],
    [999_600, "1.0 MB"],
    [5_400_000_000, "5.4 GB"],
  ];
  for (const [bytes, text] of cases) assert.equal(formatBytes(bytes), text);
});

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
