import assert from "node:assert/strict";
import { test } from "node:test";
import pLimit from "p-limit";
import { acquirePermit } from "./permit.ts";

test("acquirePermit() grants permits in FIFO order and drops aborted waiters", async () => {
  const limit = pLimit(1);
  const { signal } = new AbortController();
  const seen: string[] = [];
  const permit = await acquirePermit(limit, signal);
  const abort = new AbortController();
  const aborted = acquirePermit(limit, abort.signal);
  const second = acquirePermit(limit, signal).then((granted) => {
    seen.push("second");
    return granted;
  });
  const third = acquirePermit(limit, signal).then((granted) => {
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
  (await acquirePermit(limit, signal))[Symbol.dispose]();
  await assert.rejects(acquirePermit(limit, abort.signal), /gave up/);
});

test("acquirePermit() passes on a permit that is granted as its waiter aborts", { timeout: 10_000 }, async () => {
  const limit = pLimit(1);
  const { signal } = new AbortController();
  const permit = await acquirePermit(limit, signal);
  const abort = new AbortController();
  const [aborted, next] = [acquirePermit(limit, abort.signal), acquirePermit(limit, signal)];
  abort.abort(new Error("gave up"));
  permit[Symbol.dispose]();
  await assert.rejects(aborted, /gave up/);
  await next;
});
