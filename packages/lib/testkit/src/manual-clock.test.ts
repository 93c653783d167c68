import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "@bulrush/base";
import { ManualClock } from "./manual-clock.ts";

test("ManualClock fires timers in deadline order, including timers set by callbacks", async () => {
  const clock = new ManualClock(1000);
  const fired: string[] = [];
  clock.after(20, () => fired.push("b"));
  clock.after(10, () => {
    fired.push("a");
    clock.after(5, () => fired.push("nested"));
  });
  clock.after(10, () => fired.push("canceled"))();
  await clock.advance(20);
  assert.deepEqual(fired, ["a", "nested", "b"]);
  assert.equal(clock.nowMs(), 1020);
});

test("sleep() rejects with the abort reason", async () => {
  const clock = new ManualClock();
  const controller = new AbortController();
  const waiting = sleep(clock, 1000, controller.signal);
  controller.abort(new Error("stopped"));
  await assert.rejects(waiting, /stopped/);
  assert.equal(clock.pending, 0);
});
