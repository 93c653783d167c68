import assert from "node:assert/strict";
import { test } from "node:test";
import { Semaphore } from "./semaphore.ts";

test("Semaphore grants permits in FIFO order and drops aborted waiters", async () => {
  const semaphore = new Semaphore(1);
  const { signal } = new AbortController();
  const seen: string[] = [];
  const permit = await semaphore.acquire(signal);
  const abort = new AbortController();
  const aborted = semaphore.acquire(abort.signal);
  const second = semaphore.acquire(signal).then((granted) => {
    seen.push("second");
    return granted;
  });
  const third = semaphore.acquire(signal).then((granted) => {
    seen.push("third");
    return granted;
  });
  abort.abort(new Error("gave up"));
  await assert.rejects(aborted, /gave up/);
  assert.deepEqual(seen, []);
  permit[Symbol.dispose]();
  const secondPermit = await second;
  assert.deepEqual(seen, ["second"]);
  secondPermit[Symbol.dispose]();
  (await third)[Symbol.dispose]();
  (await semaphore.acquire(signal))[Symbol.dispose]();
  await assert.rejects(semaphore.acquire(abort.signal), /gave up/);
});

test("Semaphore passes on a permit that is granted as its waiter aborts", { timeout: 10_000 }, async () => {
  const semaphore = new Semaphore(1);
  const { signal } = new AbortController();
  const permit = await semaphore.acquire(signal);
  const abort = new AbortController();
  const [aborted, next] = [semaphore.acquire(abort.signal), semaphore.acquire(signal)];
  abort.abort(new Error("gave up"));
  permit[Symbol.dispose]();
  await assert.rejects(aborted, /gave up/);
  await next;
});
