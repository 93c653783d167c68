import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { collectAfterStart } from "./collect-after-start.ts";

test("collects garbage once, five seconds after the last in-sync event", async () => {
  const clock = new ManualClock();
  let collections = 0;
  const listener = collectAfterStart(clock, () => {
    collections++;
    return Promise.resolve();
  });
  await clock.advance(60_000);
  assert.equal(collections, 0);
  listener.onInSync?.();
  await clock.advance(4_000);
  listener.onDataplane?.({ msg: "DataplaneInSync" });
  await clock.advance(4_999);
  assert.equal(collections, 0);
  await clock.advance(1);
  assert.equal(collections, 1);
  await clock.advance(600_000);
  assert.equal(collections, 1);
  // Simulate the new dataplane instance that the agent starts after a settings change.
  listener.onDataplane?.({ msg: "DataplaneInSync" });
  await clock.advance(5_000);
  assert.equal(collections, 2);
});

test("collects garbage after the state grows or shrinks by many keys, but not during churn", async () => {
  const clock = new ManualClock();
  let collections = 0;
  const listener = collectAfterStart(clock, async () => void collections++);
  const collectionsAfter = async (...types: Update["type"][]): Promise<number> => {
    for (const type of types) listener.onUpdates?.(Array.from({ length: 6000 }, () => ({ type }) as Update));
    await clock.advance(5_000);
    return collections;
  };
  assert.equal(await collectionsAfter("new", "updated", "deleted", "new", "deleted"), 0);
  assert.equal(await collectionsAfter("new", "new", "new", "new"), 1);
  assert.equal(await collectionsAfter("deleted", "deleted"), 2);
});
