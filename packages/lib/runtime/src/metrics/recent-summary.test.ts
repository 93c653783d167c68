import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentSummary } from "./recent-summary.ts";

function setUp() {
  const time = { nowMs: 0 };
  const summary = new RecentSummary({ name: "s", help: "", labels: [] }, () => time.nowMs);
  return { time, series: summary.with({}), read: () => summary.get().values.map(({ value }) => value) };
}

test("RecentSummary has quantiles within 2% of the exact ones, however many observations follow the slow ones", () => {
  const { series, read } = setUp();
  for (let i = 10_000; i > 0; i--) series.observe(i / 1000);
  for (const [i, exact] of [5, 9, 9.9].entries()) assert.ok(Math.abs((read()[i] ?? 0) / exact - 1) <= 0.02, `${exact}`);
});

test("RecentSummary drops observations from the quantiles after 10 minutes, but not from the sum and count", () => {
  const { time, series, read } = setUp();
  series.observe(8);
  time.nowMs = 599_999;
  series.observe(0);
  assert.deepEqual(read(), [0, 8, 8, 8, 2]);
  time.nowMs = 600_000;
  assert.deepEqual(read(), [0, 0, 0, 8, 2]);
});
