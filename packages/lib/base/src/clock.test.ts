import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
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

test("after() chains timers for a delay above the setTimeout limit", async (t) => {
  const timers = mockTimers(t);
  let fired = 0;
  systemClock().after(2 * MAX_TIMER_MS + 5, () => fired++);
  timers[0]?.callback();
  timers[1]?.callback();
  assert.deepEqual([timers.map(({ delayMs }) => delayMs), fired], [[MAX_TIMER_MS, MAX_TIMER_MS, 5], 0]);
  timers[2]?.callback();
  await setImmediate();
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

test("after() lets a stalled process read a waiting response before its timeout fires", async (t) => {
  const path = `\0bulrush-clock-test-${process.pid}`;
  const server = createServer().listen(path);
  t.after(() => server.close());
  const client = connect(path);
  const [[peer]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
  const outcome = Promise.withResolvers<string>();
  client.on("data", () => outcome.resolve("response"));
  await setImmediate();

  systemClock().after(1, () => outcome.resolve("timeout"));
  peer.end("response");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  assert.equal(await outcome.promise, "response");
});

test("cpuMs() counts work, but not the time that the thread is blocked", () => {
  const clock = systemClock();
  const startCpuMs = clock.cpuMs();
  const startMs = clock.monotonicMs();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  assert.ok(clock.cpuMs() - startCpuMs < (clock.monotonicMs() - startMs) / 2);
  while (clock.monotonicMs() - startMs < 10_000 && clock.cpuMs() < startCpuMs + 10);
  assert.ok(clock.cpuMs() >= startCpuMs + 10);
});
