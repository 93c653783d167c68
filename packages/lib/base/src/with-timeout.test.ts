import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "./clock.ts";
import { withTimeout } from "./with-timeout.ts";

/** Returns a clock whose pending timers are in `timers`. The test kit depends on this package, so it is not used. */
function clockWith(timers: Set<() => void>): Clock {
  const after: Clock["after"] = (_delayMs, callback) => {
    timers.add(callback);
    return () => void timers.delete(callback);
  };
  return { nowMs: () => 0, monotonicMs: () => 0, after };
}

test("withTimeout() settles like the call and cancels its timer", async () => {
  const timers = new Set<() => void>();
  assert.equal(await withTimeout(clockWith(timers), 1000, () => Promise.resolve(7)), 7);
  await assert.rejects(
    withTimeout(clockWith(timers), 1000, () => Promise.reject(new Error("refused"))),
    /refused/,
  );
  assert.equal(timers.size, 0);
});

test("withTimeout() aborts the signal and rejects even if the call never settles", async () => {
  const timers = new Set<() => void>();
  const signals: AbortSignal[] = [];
  const result = withTimeout(clockWith(timers), 1500, (signal) => {
    signals.push(signal);
    return Promise.withResolvers<never>().promise;
  });
  for (const fire of timers) fire();
  await assert.rejects(result, /timed out after 1\.5 s/);
  assert.equal(signals[0]?.aborted, true);
});

test("withTimeout() aborts the signal and rejects with the parent's reason", async () => {
  const parent = new AbortController();
  const signals: AbortSignal[] = [];
  const hang = (signal: AbortSignal): Promise<never> => new Promise(() => void signals.push(signal));
  const result = withTimeout(
    { nowMs: () => 0, monotonicMs: () => 0, after: () => () => {} },
    1000,
    hang,
    parent.signal,
  );
  parent.abort(new Error("stopping"));
  await assert.rejects(result, /stopping/);
  assert.equal(signals[0]?.aborted, true);
});
