import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import { FairWorkers } from "./fair-workers.ts";

function start(t: TestContext) {
  const clock = new ManualClock();
  const script = new URL("testing/unruly-worker.ts", import.meta.url);
  const workers = new FairWorkers({ script, heapMiB: 32, clock, logger: silentLogger });
  t.after(() => workers.stop());
  const run = (owner: string, action: string, signal = t.signal) =>
    workers.run<string>({ owner, timeoutMs: 1000, signal, input: () => [action] });
  /** Resolves once a task that never ends has its thread. */
  async function spin(owner: string): Promise<{ readonly ended: Promise<void> }> {
    const { port1, port2 } = new MessageChannel();
    const input = () => ["spin", port2];
    const result = workers.run({ owner, timeoutMs: 1000, signal: t.signal, input, transfer: [port2] });
    await once(port1, "message");
    port1.close();
    return { ended: assert.rejects(result, /timed out/) };
  }
  return { clock, workers, run, spin };
}

test("an owner's endless task delays only its own, and ends at its deadline", async (t) => {
  const { clock, workers, run, spin } = start(t);
  const { ended } = await spin("guest");
  const order: string[] = [];
  const own = run("guest", "own").then((result) => order.push(result));
  order.push(await run("shop", "other"));
  assert.deepEqual([workers.isRunning("guest"), workers.isRunning("mall")], [true, false]);
  await clock.advance(1000);
  await Promise.all([ended, own]);
  assert.deepEqual(order, ["other", "own"]);
});

test("a task that throws or fills its heap fails alone", async (t) => {
  const { run } = start(t);
  await assert.rejects(run("guest", "throw"), /thrown/);
  await assert.rejects(run("guest", "grow"), /memory limit/);
  assert.equal(await run("guest", "next"), "next");
});

test("bounds the tasks of one owner, and skips those that were canceled", async (t) => {
  const { clock, run, spin } = start(t);
  const { ended } = await spin("guest");
  const cancel = new AbortController();
  const waiting = Array.from({ length: 63 }, () => assert.rejects(run("guest", "spin", cancel.signal), /canceled/));
  await assert.rejects(run("guest", "one more"), { statusCode: 429 });
  cancel.abort(new Error("canceled"));
  await clock.advance(1000);
  await Promise.all([ended, ...waiting]);
  assert.equal(await run("guest", "next"), "next");
});
