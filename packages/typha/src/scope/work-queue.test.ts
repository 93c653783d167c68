import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkQueue } from "./work-queue.ts";

for (const [pauseMs, expected] of [
  [0, "|..|..|..|..|..|.."],
  [30, "|......|......"],
  [5000, "|..........|.."],
] as const)
  test(`WorkQueue sizes its slices by pauses of ${pauseMs} ms`, async () => {
    let [nowMs, trace] = [0, ""];
    const spend = async (ms: number, mark: string): Promise<void> => {
      nowMs += ms;
      trace += mark;
    };
    const queue = new WorkQueue({ monotonicMs: () => nowMs }, () => spend(pauseMs, "|"));
    await Promise.all(Array.from({ length: 12 }, () => queue.run(() => spend(10, "."))));
    assert.equal(trace, expected);
  });

test("WorkQueue starts a task only after the previous one has ended, even with an error", async () => {
  const queue = new WorkQueue({ monotonicMs: () => 0 }, async () => {});
  let hasEnded = false;
  const first = queue.run(async () => {
    await new Promise(setImmediate);
    hasEnded = true;
    throw new Error("failed");
  });
  const second = queue.run(() => hasEnded);
  await assert.rejects(first, /failed/);
  assert.equal(await second, true);
});

test("WorkQueue drops an aborted task at once, even while the queue is stuck", async (t) => {
  const busy = Promise.withResolvers<void>();
  const queue = new WorkQueue({ monotonicMs: () => 0 }, () => busy.promise);
  const abort = new AbortController();
  const task = t.mock.fn();
  const abandoned = queue.run(task, abort.signal);
  const wanted = queue.run(() => "done");
  abort.abort(new Error("left"));
  await assert.rejects(abandoned, /left/);
  busy.resolve();
  assert.equal(await wanted, "done");
  assert.equal(task.mock.callCount(), 0);
});
