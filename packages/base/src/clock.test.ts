import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { systemClock } from "./clock.ts";

const MAX_TIMER_MS = 2 ** 31 - 1;

/** Mocks `setTimeout` and returns a list that records the delay and callback of each call. */
function mockTimers(t: TestContext): { delayMs: number; callback: () => void }[] {
  const timers: { delayMs: number; callback: () => void }[] = [];
  t.mock.method(globalThis, "setTimeout", (callback: () => void, delayMs: number) => {
    timers.push({ delayMs, callback });
    return { unref: () => {} };
  });
  return timers;
}

test("after() chains timers for a delay above the setTimeout limit", (t) => {
  const timers = mockTimers(t);
  let fired = 0;
  systemClock().after(2 * MAX_TIMER_MS + 5, () => fired++);
  timers[0]?.callback();
  timers[1]?.callback();
  assert.deepEqual([timers.map(({ delayMs }) => delayMs), fired], [[MAX_TIMER_MS, MAX_TIMER_MS, 5], 0]);
  timers[2]?.callback();
  assert.deepEqual([timers.length, fired], [3, 1]);
});

test("after() can be canceled during a later timer of a chain", (t) => {
  const timers = mockTimers(t);
  const { mock } = t.mock.method(globalThis, "clearTimeout", () => {});
  const cancel = systemClock().after(Number.POSITIVE_INFINITY, () => assert.fail("fired"));
  for (let n = 0; n < 3; n++) timers[n]?.callback();
  cancel();
  assert.deepEqual([timers.length, mock.callCount()], [4, 1]);
});
