import assert from "node:assert/strict";
import { test } from "node:test";
import { item, KIND, startSyncer, startWatching } from "../testing/syncer-harness.ts";

/**
 * The datastore's items after a restore from backup. Item "a" keeps its revision, but must still count as updated
 * because its contents may differ.
 */
const RESTORED = [[item("a", "3"), item("c", "5")]];
const CHANGES = ["updated a 3", "new c 5", "deleted b"];

test("relists after a lost connection even if the revision is higher, and stays in sync", async () => {
  const h = await startWatching({ error: "DATASTORE_CONNECTION_REFUSED" }, { pages: RESTORED, revision: "99" });
  h.stream.isDisconnected = true;
  h.stream.end();
  await h.advance(2000);
  assert.deepEqual(h.take(), CHANGES);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `list ${KIND}`, `watch ${KIND} 99`]);
});

test("relists after the server shut down cleanly and refused a watch", async () => {
  const h = await startWatching({ pages: RESTORED, revision: "99" });
  h.driver.watchErrors.set(KIND, ["DATASTORE_CONNECTION_REFUSED"]);
  h.stream.end();
  await h.advance(2000);
  assert.deepEqual(h.take(), CHANGES);
});

test("relists when a probe finds a lower revision behind an open watch", async () => {
  const h = await startWatching({ pages: RESTORED, revision: "11" });
  h.driver.probeRevision = "10";
  await h.advance(31_000);
  assert.deepEqual(h.driver.takeLog(), []);
  h.driver.probeRevision = "9";
  await h.advance(30_000);
  assert.deepEqual(h.take(), CHANGES);
});

test("lists a missing API as soon as a probe finds it", async () => {
  const h = await startSyncer({ error: "DATASTORE_NOT_FOUND" }, { pages: RESTORED, revision: "9" });
  h.take();
  h.driver.probeRevision = "9";
  await h.advance(30_000);
  assert.deepEqual(h.take(), ["new a 3", "new c 5"]);
});

test("the probes that waiting clients cause are rate limited", async () => {
  const h = await startWatching();
  for (let i = 0; i < 5; i++) {
    for (const kind of h.syncer.kinds) kind.verifyRevision([1000n], Infinity);
    await h.advance(1000);
  }
  assert.equal(h.driver.probes, 2);
});
