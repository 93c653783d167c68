import assert from "node:assert/strict";
import { test } from "node:test";
import { createMetrics, silentLogger } from "@bulrush/service";
import { ManualClock } from "@bulrush/testkit";
import { settingUpdate } from "../testing/updates.ts";
import { createPipelineMetrics } from "./pipeline-metrics.ts";
import { Pipeline } from "./pipeline.ts";

test("Pipeline flushes pending updates before it reports its datastore revision", async () => {
  const clock = new ManualClock(1_000_000);
  const pipeline = new Pipeline({
    type: "felix",
    clock,
    logger: silentLogger,
    metrics: createPipelineMetrics(createMetrics()).cache("felix"),
    epoch: "e",
    yieldToEventLoop: () => Promise.resolve(),
    clients: () => 0,
    maxBatch: 100,
    retainBytes: 1 << 20,
  });
  const source = pipeline.consumer.callbacks;
  // Report that sending to the clients takes longer than the interval between updates, so that updates are batched.
  for (let i = 0; i < 20; i++) {
    await source.onUpdates([settingUpdate(`/calico/v1/config/a=${i}@${i + 1}`)]);
    pipeline.stream.onFanOut?.(100);
    await clock.advance(1);
  }
  await clock.advance(1000);
  assert.equal(pipeline.cache.head.snapshot.size, 1);
  // The first update is published immediately and opens a flush window.
  await source.onUpdates([settingUpdate("/calico/v1/config/a=99@49")]);
  await source.onUpdates([settingUpdate("/calico/v1/config/b=1@50")]);
  assert.equal(pipeline.cache.head.snapshot.size, 1, "the second update waits for the end of the flush window");
  pipeline.stream.revisionState?.();
  assert.equal(pipeline.cache.head.snapshot.size, 2);
  await pipeline.stop();
});
