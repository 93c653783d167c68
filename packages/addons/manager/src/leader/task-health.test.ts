import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { TaskHealth } from "./task-health.ts";

test("reports a task only after 15 seconds without a success, with the latest cause", async () => {
  const clock = new ManualClock();
  const health = new TaskHealth(clock);
  health.report("timeout");
  await clock.advance(14_000);
  health.report(undefined);
  health.report("timeout");
  await clock.advance(14_000);
  health.report("forbidden");
  assert.equal(health.lastingFailure, undefined);
  await clock.advance(1000);
  assert.equal(health.lastingFailure, "forbidden");
  health.report(undefined);
  assert.equal(health.lastingFailure, undefined);
});
