import assert from "node:assert/strict";
import { test } from "node:test";
import { Semaphore } from "./semaphore.ts";

test("Semaphore grants permits in FIFO order and drops aborted waiters", async () => {
  const semaphore = new Semaphore(1);
  const { signal } = new AbortController();
  const seen: string[] = [];
  const release = await semaphore.acquire(signal);
  const abort = new AbortController();
  const aborted = semaphore.acquire(abort.signal);
  const second = semaphore.acquire(signal).then((free) => {
    seen.push("second");
    return free;
  });
  const third = semaphore.acquire(signal).then((free) => {
    seen.push("third");
    return free;
  });
  abort.abort(new Error("gave up"));
  await assert.rejects(aborted, /gave up/);
  assert.deepEqual(seen, []);
  release();
  release();
  const freeSecond = await second;
  assert.deepEqual(seen, ["second"]);
  freeSecond();
  (await third)();
  (await semaphore.acquire(signal))();
  await assert.rejects(semaphore.acquire(abort.signal), /gave up/);
});
