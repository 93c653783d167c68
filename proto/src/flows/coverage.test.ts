import assert from "node:assert/strict";
import { test } from "node:test";
import { coverageText, whyIncomplete } from "./coverage.ts";

const DAY_MS = 86_400_000;

/** Returns an answer in which the ten pods of shop were unobserved for `lostMs`, and those of bank never. */
function answer(periodMs: number, lostMs: number) {
  const whole = { fromMs: 0, runningMs: 10 * periodMs, observedMs: 10 * periodMs };
  const shop = { ...whole, namespace: "shop", observedMs: 10 * (periodMs - lostMs) };
  const idle = { namespace: "idle", fromMs: 0, runningMs: 0, observedMs: 0 };
  return { toMs: periodMs, gaps: [], coverage: [{ ...whole, namespace: "bank" }, shop, idle] };
}

test("a check is incomplete only if a namespace that it depends on is below the threshold", () => {
  for (const [periodMs, lostMs, namespaces, minPercent, isIncomplete] of [
    [30 * DAY_MS, 1000, undefined, undefined, false],
    [10_000, 1000, undefined, undefined, false],
    [60_000, 30_000, undefined, undefined, true],
    [30 * DAY_MS, 7 * DAY_MS, undefined, undefined, true],
    [30 * DAY_MS, 7 * DAY_MS, ["shop"], undefined, true],
    [30 * DAY_MS, 7 * DAY_MS, ["bank", "idle", "new"], undefined, false],
    [30 * DAY_MS, 7 * DAY_MS, ["shop"], 75, false],
    [30 * DAY_MS, DAY_MS, ["shop"], undefined, false],
    [30 * DAY_MS, DAY_MS, ["shop"], 99, true],
  ] as const) {
    const reasons = whyIncomplete(answer(periodMs, lostMs), namespaces, minPercent);
    assert.equal(reasons.length > 0, isIncomplete, JSON.stringify([periodMs, lostMs, namespaces, minPercent]));
  }
});

test("a truncated answer is incomplete for the namespaces that it may lack", () => {
  const gap = { kind: "truncated", node: "", fromMs: 0, toMs: 1, message: "too many" } as const;
  const count = (namespaces: string[], fields = {}) =>
    whyIncomplete({ ...answer(DAY_MS, 0), gaps: [{ ...gap, ...fields }] }, namespaces).length;
  assert.deepEqual([count(["shop"]), count(["shop"], { namespace: "bank" }), count([])], [1, 0, 0]);
});

test("coverage is rounded down, and names the least covered namespace", () => {
  assert.equal(coverageText(answer(DAY_MS, 0).coverage), "coverage 100%");
  assert.equal(coverageText(answer(DAY_MS, 1).coverage), "coverage 99.9%");
  assert.equal(coverageText(answer(DAY_MS, DAY_MS / 2).coverage), "coverage 75% (lowest: 50% in namespace shop)");
  assert.equal(coverageText([]), "coverage unknown");
});
