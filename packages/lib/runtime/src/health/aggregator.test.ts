import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { HealthAggregator } from "./aggregator.ts";

test("summary() is live and ready when there is no reporter", () => {
  assert.deepEqual(new HealthAggregator(new ManualClock()).summary(), { live: true, ready: true, text: "" });
});

test("summary() is live but not ready before the first report", () => {
  const health = new HealthAggregator(new ManualClock());
  health.register("cache");
  const { live, ready } = health.summary();
  assert.deepEqual([live, ready], [true, false]);
});

test("summary() fails both probes when a report times out, and recovers on the next report", async () => {
  const clock = new ManualClock();
  const health = new HealthAggregator(clock);
  const reporter = health.register("loop", 20_000);
  reporter.report({ ready: true });
  await clock.advance(20_000);
  assert.deepEqual([health.summary().live, health.summary().ready], [true, true]);
  await clock.advance(1);
  assert.deepEqual([health.summary().live, health.summary().ready], [false, false]);
  assert.match(health.summary().text, /NOT LIVE \(last report 20s ago\)/);
  reporter.report({ ready: true });
  assert.equal(health.summary().live, true);
});

test("overrideTimeouts() applies to existing and future reporters", async () => {
  const clock = new ManualClock();
  const health = new HealthAggregator(clock);
  health.register("early", 1000).report({ ready: true });
  health.overrideTimeouts(
    new Map([
      ["early", 5000],
      ["late", 5000],
    ]),
  );
  health.register("late", 1000).report({ ready: true });
  await clock.advance(5000);
  assert.equal(health.summary().live, true);
  await clock.advance(1);
  assert.equal(health.summary().live, false);
});

test("remove() unregisters a reporter and frees its name", () => {
  const health = new HealthAggregator(new ManualClock());
  health.register("x").remove();
  assert.equal(health.summary().ready, true);
  health.register("x").report({ ready: true });
  assert.throws(() => health.register("x"), { name: "AssertionError" });
});

test("summary() renders an aligned table sorted by name", () => {
  const health = new HealthAggregator(new ManualClock());
  health.register("sync", 20_000).report({ ready: false, detail: "waiting for\nTypha" });
  health.register("loop", 90_000).report({ ready: true });
  assert.equal(
    health.summary().text,
    [
      "COMPONENT  TIMEOUT  LIVENESS  READINESS  DETAIL",
      "loop       90s      live      ready      -",
      "sync       20s      live      NOT READY  waiting for Typha",
      "",
    ].join("\n"),
  );
});
