import assert from "node:assert/strict";
import { test } from "node:test";
import type { Syncer } from "@bulrush/datastore";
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

test("Pipeline passes the revision of pod bookmarks to the scopes, once for many", async (t) => {
  const clock = new ManualClock(1_000_000);
  const pipeline = testPipeline({ clock });
  const progress = { read: [0], onBookmark: (): void => {} };
  const kinds = [{ kind: "WorkloadEndpoint", progress, delivered: () => Promise.resolve() }];
  const syncer = { kinds, start() {}, stop: () => Promise.resolve() } as unknown as Syncer;
  pipeline.start(syncer, { kinds: [], hasSharedRevisions: true });
  const { mock } = t.mock.method(pipeline.stream.scopes ?? assert.fail(), "onPodRevision");
  for (const revision of [7, 8, 9]) {
    progress.read = [revision];
    progress.onBookmark();
  }
  await clock.advance(1000);
  assert.deepEqual(
    mock.calls.map((call) => call.arguments),
    [[9]],
  );
  await pipeline.stop();
});
