import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { cachedDataVersionTag } from "node:v8";
import { Worker } from "node:worker_threads";
import { collectGarbage, releaseGarbage, workerHeapMiB } from "./heap.ts";

test("collectGarbage frees unreachable objects", async () => {
  const weak = new WeakRef(new ArrayBuffer(8));
  // The target of a new WeakRef stays alive until the current job ends.
  await new Promise((resolve) => setImmediate(resolve));
  await collectGarbage();
  assert.equal(weak.deref(), undefined);
  assert.equal("gc" in globalThis, false);
});

test("collectGarbage supports concurrent calls from multiple threads", async () => {
  const path = JSON.stringify(new URL("heap.ts", import.meta.url).href);
  const source = `
    import { parentPort } from "node:worker_threads";
    const { collectGarbage } = await import(${path});
    const weak = new WeakRef({});
    await new Promise((resolve) => setImmediate(resolve));
    await Promise.all([collectGarbage(), collectGarbage()]);
    parentPort.postMessage(weak.deref() === undefined);
  `;
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`));
  const [freed] = await Promise.all([
    new Promise((resolve, reject) => worker.once("message", resolve).once("error", reject)),
    collectGarbage(),
  ]);
  assert.equal(freed, true);
  await worker.terminate();
});

test("releaseGarbage collects a small heap at once, and changes V8's options for a while for a large one", async () => {
  const timers: (() => void)[] = [];
  const clock = {
    after(_delayMs: number, callback: () => void) {
      timers.push(callback);
      return () => undefined;
    },
  };
  const weak = new WeakRef({});
  await new Promise((resolve) => setImmediate(resolve));
  await releaseGarbage(clock);
  assert.deepEqual([weak.deref(), timers.length], [undefined, 0]);

  const ballast = Array.from({ length: 100 }, () => Buffer.alloc(900_000).toString("latin1"));
  // The tag is derived from V8's options.
  const options = cachedDataVersionTag();
  const released = releaseGarbage(clock);
  assert.notEqual(cachedDataVersionTag(), options);
  for (const fire of timers) fire();
  await released;
  assert.equal(cachedDataVersionTag(), options);
  assert.equal(ballast.length, 100);
});

test("a worker's heap is a third of the cgroup's memory limit, if there is one", (t) => {
  // Without a limit, cgroup v1 and v2 report values near 2^63 and 2^64.
  for (const [limit, expected] of [[384 * 2 ** 20, 128], [0], [2 ** 63], [2 ** 64]]) {
    t.mock.method(process, "constrainedMemory", () => limit);
    assert.equal(workerHeapMiB(), expected);
  }
});

test("a worker's young generation keeps to its own limit, whatever the launcher gives the main thread", () => {
  const worker = `
    const live = [];
    for (let i = 0; i < 2e6; i++) live[i % 20_000] = { i };
    const spaces = require("node:v8").getHeapSpaceStatistics();
    process.stdout.write(String(spaces.find((space) => space.space_name === "new_space").space_size));
  `;
  const main = `
    require(${JSON.stringify(`${import.meta.dirname}/heap.ts`)}).tuneForStartup();
    const { Worker } = require("node:worker_threads");
    new Worker(${JSON.stringify(worker)}, { eval: true, resourceLimits: { maxYoungGenerationSizeMb: 3 } });
  `;
  const bytes = Number(execFileSync(process.execPath, ["--max-semi-space-size=8", "--eval", main]));
  assert.ok(bytes > 0 && bytes <= 3 * 2 ** 20, `${bytes} bytes`);
});
