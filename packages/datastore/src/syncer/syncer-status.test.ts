import assert from "node:assert/strict";
import { test } from "node:test";
import { scriptedItem } from "../testing/scripted-driver.ts";
import { KIND, nameOf, harness, startSyncer, startWatching, item, errorEvent } from "../testing/syncer-harness.ts";

test("a syncer is in-sync only when every kind is, and returns to resync when a kind relists", async () => {
  const h = harness({ type: "tunnel-ip-allocation" });
  h.driver.lists.set("IPPool", [{ error: "DATASTORE_FAILED" }, { revision: "5" }]);
  h.driver.lists.set("Node", [{ pages: [[scriptedItem("Node", "n", "1")]], revision: "7" }]);
  h.syncer.start();
  await h.advance(0);
  assert.deepEqual(h.take(), ["status wait-for-ready", "status resync", "new n 1"]);
  await h.advance(1000);
  assert.deepEqual(h.take(), ["status in-sync"]);
  h.driver.stream("Node").emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "status in-sync"]);
  assert.deepEqual(
    h.syncer.report().map(({ kind, status }) => [kind, status]),
    [
      ["IPPool", "in-sync"],
      ["Node", "in-sync"],
    ],
  );
});

test("queued updates are delivered as one batch before the following status", async () => {
  const release: (() => void)[] = [];
  const seen: string[] = [];
  const h = harness({
    callbacks: {
      onStatusUpdated: (status) =>
        new Promise<void>((resolve) => {
          seen.push(status);
          release.push(resolve);
        }),
      onUpdates: (updates) => void seen.push(updates.map(nameOf).join(",")),
    },
  });
  const items = Array.from({ length: 30 }, (_, i) => item(`i${i}`, String(i + 1)));
  h.driver.lists.set(KIND, [{ pages: [items], revision: "50" }]);
  h.syncer.start();
  await h.advance(0);
  assert.deepEqual(seen, ["wait-for-ready"]);
  release[0]?.();
  await h.advance(0);
  release[1]?.();
  await h.advance(0);
  assert.deepEqual(seen.slice(1), ["resync", items.map(({ name }) => name).join(","), "in-sync"]);
});

test("a slow consumer applies backpressure to the list", async () => {
  let release: (() => void) | undefined;
  const h = harness({
    callbacks: {
      onStatusUpdated: () => undefined,
      onUpdates: () =>
        new Promise<void>((resolve) => {
          release = resolve;
        }),
    },
  });
  const pages = Array.from({ length: 10 }, (_, p) =>
    Array.from({ length: 500 }, (_, i) => item(`p${p}-${i}`, `${p}.${i}`)),
  );
  h.driver.lists.set(KIND, [{ pages, revision: "50" }]);
  h.syncer.start();
  await h.advance(0);
  // The consumer has one batch of up to 1,001 results, and 2,000 more results are queued.
  assert.ok((h.syncer.report()[0]?.keys ?? 0) <= 3002);
  for (let i = 0; i < 10 && release !== undefined; i++) {
    release();
    await h.advance(0);
  }
  assert.equal(h.syncer.report()[0]?.keys, 5000);
});

test("upstreamAgeMs() is the time since the last response, including that of a probe without a revision", async () => {
  const h = await startWatching();
  await h.advance(29_999);
  assert.equal(h.syncer.upstreamAgeMs(), 29_999);
  h.driver.probeError = "DATASTORE_FAILED";
  await h.advance(1);
  assert.deepEqual([h.driver.probes, h.syncer.upstreamAgeMs()], [1, 30_000]);
  h.driver.probeError = undefined;
  await h.advance(30_000);
  assert.deepEqual([h.driver.probes, h.syncer.upstreamAgeMs()], [2, 0]);
});

test("upstreamAgeMs() counts a watch error as a response only if it is DATASTORE_EXPIRED", async () => {
  const h = await startWatching({ error: "DATASTORE_FAILED" });
  h.driver.watchErrors.set(KIND, ["DATASTORE_FAILED"]);
  await h.advance(1000);
  h.stream.emit(errorEvent("DATASTORE_FAILED"));
  await h.advance(0);
  assert.equal(h.syncer.upstreamAgeMs(), 1000);
  // Reopening the watch counts as a response from the server.
  await h.advance(500);
  assert.equal(h.syncer.upstreamAgeMs(), 0);
  await h.advance(100);
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(0);
  assert.equal(h.syncer.upstreamAgeMs(), 0);
});

test("upstreamAgeMs() is undefined until every kind has had a response", async () => {
  const h = await startSyncer({ error: "DATASTORE_FAILED" });
  assert.equal(h.syncer.upstreamAgeMs(), undefined);
});

test("a blocked consumer stops a list of large objects after 24 MiB", async () => {
  const blocked = Promise.withResolvers<void>();
  const h = harness({ callbacks: { onStatusUpdated() {}, onUpdates: () => blocked.promise } });
  const spec = { node: "n".repeat(2 ** 20) };
  const items = Array.from({ length: 100 }, (_, i) => {
    const small = item(`i${i}`, String(i + 1));
    return { ...small, value: small.value && { ...small.value, spec } };
  });
  h.driver.lists.set(KIND, [{ pages: [items], revision: "100" }]);
  h.syncer.start();
  await h.advance(0);
  assert.ok((h.syncer.report()[0]?.keys ?? 0) <= 25);
  blocked.resolve();
  await h.advance(0);
  assert.equal(h.syncer.report()[0]?.keys, 100);
});
