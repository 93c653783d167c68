import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { encodeText } from "../testing/text-frames.ts";
import { settingUpdate } from "../testing/updates.ts";
import { CacheFeeder } from "./cache-feeder.ts";

function createFixture(maxBatch: number = 100): {
  readonly clock: ManualClock;
  readonly cache: SnapshotCache;
  readonly feeder: CacheFeeder;
  readonly frames: () => string[];
  turns: number;
} {
  const clock = new ManualClock(5000);
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    maxBatch,
    encodeFrame: encodeText,
    yieldToEventLoop: () => Promise.resolve(),
  });
  const start = cache.head;
  const fixture = {
    clock,
    cache,
    turns: 0,
    feeder: new CacheFeeder({
      cache,
      clock,
      maxBatch,
      yieldToEventLoop: () => {
        fixture.turns++;
        return Promise.resolve();
      },
    }),
    frames: (): string[] => {
      const list: string[] = [];
      for (let crumb = start.next; crumb !== undefined; crumb = crumb.next)
        list.push(crumb.frame().toString().trim() + (crumb.status === "in-sync" ? " (in-sync)" : ""));
      return list;
    },
  };
  return fixture;
}

test("CacheFeeder publishes immediately while the server is idle", () => {
  const { feeder, frames, clock } = createFixture();
  assert.equal(feeder.onUpdates([settingUpdate("a=1@1")]), undefined);
  feeder.onStatusUpdated("in-sync");
  assert.deepEqual(frames(), ['delta 0 to 1: new:a="1"@1', "delta 1 to 2: no KVs (in-sync)"]);
  assert.equal(clock.pending, 0);
});

test("CacheFeeder batches updates under load and publishes the status after its KVs", async () => {
  const { feeder, frames, clock, cache } = createFixture();
  void feeder.onUpdates([settingUpdate("a=1@1")]);
  feeder.onFanOut(9);
  await clock.advance(5);
  const before = cache.head.sequence;
  void feeder.onUpdates([settingUpdate("b=1@1")]);
  feeder.onStatusUpdated("resync");
  void feeder.onUpdates([settingUpdate("c=1@1")]);
  feeder.onStatusUpdated("in-sync");
  await clock.advance(3);
  assert.equal(cache.head.sequence, before, "the 9 ms flush window is still open");
  await clock.advance(1);
  assert.deepEqual(frames().slice(before), [`delta ${before} to ${before + 1}: new:b="1"@1 new:c="1"@1 (in-sync)`]);
});

test("CacheFeeder does not wait for the window when a batch is full", async () => {
  const { feeder, cache } = createFixture(3);
  void feeder.onUpdates([settingUpdate("a=1@1")]);
  feeder.onFanOut(9);
  const before = cache.head.sequence;
  void feeder.onUpdates([settingUpdate("x=1@1")]);
  void feeder.onUpdates([settingUpdate("y=1@1"), settingUpdate("z=1@1")]);
  assert.equal(cache.head.sequence, before + 1);
});

test("CacheFeeder splits a large batch and applies backpressure to the syncer", async () => {
  const { feeder, cache } = createFixture(2);
  const fixture = createFixture(2);
  const updates = Array.from({ length: 25 }, (_, i) => settingUpdate(`k${i}=1@1`));
  const enqueued = fixture.feeder.onUpdates(updates);
  assert.ok(enqueued instanceof Promise);
  await enqueued;
  assert.equal(fixture.cache.head.snapshot.size, 25);
  assert.equal(fixture.turns, 3);
  assert.ok(feeder.onUpdates(updates.slice(0, 2)) instanceof Promise, "a full batch yields to the event loop");
  assert.equal(cache.head.snapshot.size, 2);
});

function podUpdate(workload: string): Update {
  const key = { type: "WorkloadEndpoint", hostname: "a", orchestrator: "k8s", workload, endpoint: "eth0" } as const;
  return { ...settingUpdate(`${workload}=1@1`), key };
}

test("CacheFeeder publishes sustained pod churn without delay", () => {
  const { feeder, clock, cache } = createFixture();
  for (let i = 0; i < 100; i++) void feeder.onUpdates([podUpdate(`churn${i}`)]);
  assert.deepEqual([cache.head.sequence, clock.pending], [100, 0]);
});
