import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { History } from "./history.ts";

test("History keeps half an hour of samples, and a limit change after any number of shed connections", async () => {
  const clock = new ManualClock(0);
  const history = new History(clock);
  history.start(() => ({ streams: 0, limit: 1, p99Ms: null }));
  history.record("limit", "r", "first");
  for (let i = 0; i < 1000; i++) history.record("shed", "limit", String(i));
  await clock.advance(3_600_000);
  history.stop();
  const { history: samples, events } = history.view();
  assert.deepEqual([samples.length, samples[0]?.at], [360, "1970-01-01T00:30:05.000Z"]);
  assert.deepEqual([events.length, events[0]?.message, events[1]?.message], [101, "first", "900"]);
  assert.equal(clock.pending, 0);
});
