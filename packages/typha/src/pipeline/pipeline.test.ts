import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { testPipeline } from "../testing/pipeline.ts";
import { settingUpdate } from "../testing/updates.ts";

test("Pipeline flushes pending updates before it serves a client that has a position", async () => {
  const clock = new ManualClock(1_000_000);
  const pipeline = testPipeline({ clock });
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
  await pipeline.stream.source?.flush();
  assert.equal(pipeline.cache.head.snapshot.size, 2);
  await pipeline.stop();
});

test("Pipeline compresses a snapshot before it is in sync, because later clients reuse the frames", async () => {
  const clock = new ManualClock(1_000_000);
  const pipeline = testPipeline({ clock });
  await pipeline.consumer.callbacks.onUpdates([settingUpdate(`/calico/v1/config/a=${"x".repeat(10_000)}@1`)]);
  await clock.advance(1000);
  const { crumb, frames } = await pipeline.cache.encodeSnapshot();
  assert.deepEqual([pipeline.cache.wasInSync, crumb.snapshot.size], [false, 1]);
  assert.ok(Buffer.concat(frames).length < 1000);
  await pipeline.stop();
});
