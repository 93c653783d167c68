import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCount, formatDuration } from "./format.ts";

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
