import assert from "node:assert/strict";
import { test } from "node:test";
import { KIND, startSyncer, startWatching, item, errorEvent, reasonOf } from "../testing/syncer-harness.ts";

test("a syncer lists, then watches from the revision of the list", async () => {
  const h = await startWatching();
  h.stream.emit({ type: "added", item: item("c", "11") }, { type: "modified", item: item("a", "12") });
  await h.advance(0);
  h.stream.emit({ type: "deleted", item: item("b", "4"), revision: "13" });
  await h.advance(0);
  assert.deepEqual(h.take(), ["new c 11", "updated a 12", "deleted b"]);
  assert.equal(h.syncer.report()[0]?.keys, 2);
});

test("a syncer processes every page of a list", async () => {
  const h = await startSyncer({ pages: [[item("a", "1")], [item("b", "2")], []], revision: "9" });
  assert.deepEqual(h.take().slice(2), ["new a 1", "new b 2", "status in-sync"]);
});

test("an ended watch resumes from the last revision without a list", async () => {
  const h = await startWatching();
  h.stream.emit({ type: "added", item: item("c", "11") }, { type: "bookmark", revision: "20" });
  await h.advance(0);
  h.stream.end();
  await h.advance(499);
  assert.deepEqual(h.driver.takeLog(), []);
  await h.advance(1);
  assert.deepEqual(h.driver.takeLog(), [`watch ${KIND} 20`]);
  assert.deepEqual(h.take(), ["new c 11"]);
});

test("a relist skips unchanged items and synthesizes deletes", async () => {
  const h = await startWatching({ pages: [[item("b", "4"), item("c", "12")]], revision: "20" });
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 20`]);
  assert.deepEqual(h.take(), ["status resync", "new c 12", "deleted a", "status in-sync"]);
});

test("a list that fails halfway deletes nothing", async () => {
  const h = await startWatching(
    { pages: [[item("b", "4")]], revision: "20", error: "DATASTORE_FAILED" },
    { pages: [[item("a", "3"), item("b", "4")]], revision: "21" },
  );
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync"]);
  await h.advance(1000);
  assert.deepEqual(h.take(), ["status in-sync"]);
});

test("a list that fails halfway is not retried at its old revision", async () => {
  const h = await startWatching(
    { pages: [[item("b", "14")]], revision: "20", error: "DATASTORE_FAILED" },
    { pages: [[item("a", "3"), item("b", "14")]], revision: "21" },
  );
  h.driver.watchErrors.set(
    KIND,
    Array.from({ length: 5 }, () => "DATASTORE_FAILED"),
  );
  h.stream.end();
  await h.advance(3000);
  assert.equal(h.driver.takeLog().at(-1), `list ${KIND}`);
  await h.advance(1000);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 21`]);
  assert.deepEqual(h.take(), ["status resync", "updated b 14", "status in-sync"]);
});

test("a not-found error on a later page deletes nothing", async () => {
  const h = await startWatching(
    { pages: [[item("b", "4")]], revision: "20", error: "DATASTORE_NOT_FOUND" },
    { pages: [[item("a", "3"), item("b", "4")]], revision: "21" },
  );
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(1500);
  assert.deepEqual(h.take(), ["status resync", "status in-sync"]);
});

test("an empty list without a revision is polled every 5 s and stays in sync", async () => {
  const h = await startSyncer(
    { pages: [[]], revision: "" },
    { pages: [[]], revision: "0" },
    { pages: [[item("a", "1")]], revision: "5" },
  );
  assert.deepEqual(h.take(), ["status wait-for-ready", "status resync", "status in-sync"]);
  await h.advance(4999);
  assert.equal(h.driver.takeLog().length, 1);
  await h.advance(1);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`]);
  await h.advance(5000);
  assert.deepEqual(h.take(), ["new a 1"]);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 5`]);
});

test("items without a list revision are not in sync and are listed again after 1 s", async () => {
  const h = await startSyncer(
    { pages: [[item("a", "1")]], revision: "" },
    { pages: [[item("a", "1")]], revision: "2" },
  );
  assert.deepEqual(h.take(), ["status wait-for-ready", "status resync", "new a 1"]);
  assert.match(reasonOf(h) ?? "", /no revision/);
  await h.advance(1000);
  assert.deepEqual(h.take(), ["status in-sync"]);
  assert.equal(reasonOf(h), undefined);
});

test("a missing API is treated as empty and in sync, and is retried after 30 min", async () => {
  const h = await startSyncer({ error: "DATASTORE_NOT_FOUND" }, { pages: [[item("a", "1")]], revision: "2" });
  assert.deepEqual(h.take(), ["status wait-for-ready", "status resync", "status in-sync"]);
  assert.match(reasonOf(h) ?? "", /kind is not available/);
  await h.advance(1_799_999);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`]);
  await h.advance(1);
  assert.deepEqual(h.take(), ["new a 1"]);
});

test("the keys of a removed API are deleted", async () => {
  const h = await startWatching({ error: "DATASTORE_NOT_FOUND" });
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "deleted a", "deleted b", "status in-sync"]);
});

for (const code of ["DATASTORE_EXPIRED", "DATASTORE_REVISION_TOO_LARGE"] as const) {
  test(`a list that fails with ${code} is retried at revision 0 after 1 s`, async () => {
    const h = await startWatching({ error: code }, { pages: [[item("a", "3"), item("b", "4")]], revision: "30" });
    // After five watch errors at one revision, the syncer lists again, requesting at least that revision.
    h.driver.watchErrors.set(
      KIND,
      Array.from({ length: 5 }, () => "DATASTORE_FAILED"),
    );
    h.stream.end();
    await h.advance(2500);
    assert.equal(h.driver.takeLog().at(-1), `watch ${KIND} 10`);
    await h.advance(500);
    assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`]);
    await h.advance(1000);
    assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 30`]);
    const repeated = code === "DATASTORE_EXPIRED" ? [] : ["updated a 3", "updated b 4"];
    assert.deepEqual(h.take(), ["status resync", ...repeated, "status in-sync"]);
  });
}

for (const code of ["DATASTORE_FAILED", "DATASTORE_UNAUTHORIZED", "DATASTORE_CONNECTION_REFUSED"] as const) {
  test(`a list that fails with ${code} reports the reason and is retried after 1 s`, async () => {
    const h = await startSyncer({ error: code }, { pages: [[item("a", "1")]], revision: "2" });
    assert.deepEqual(h.take(), ["status wait-for-ready"]);
    assert.deepEqual([reasonOf(h), h.syncer.report()[0]?.sinceMs], [`Cannot list: ${code}`, 1_000_000]);
    await h.advance(999);
    assert.deepEqual(h.take(), []);
    await h.advance(1);
    assert.deepEqual(h.take(), ["status resync", "new a 1", "status in-sync"]);
    assert.equal(reasonOf(h), undefined);
  });
}

test("the status returns to wait-for-ready after 600 s without a response, and keys are kept", async () => {
  const h = await startWatching({ error: "DATASTORE_FAILED" });
  h.driver.probeRevision = "10";
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(599_000);
  assert.deepEqual(h.take(), ["status resync"]);
  await h.advance(4000);
  assert.deepEqual(h.take(), ["status wait-for-ready"]);
  h.driver.lists.set(KIND, [{ pages: [[item("b", "4")]], revision: "20" }]);
  await h.advance(1000);
  assert.deepEqual(h.take(), ["status resync", "deleted a", "status in-sync"]);
});

for (const code of ["DATASTORE_EXPIRED", "DATASTORE_REVISION_TOO_LARGE"] as const) {
  test(`a watch rejected with ${code} triggers a relist`, async () => {
    const h = await startWatching();
    h.driver.watchErrors.set(KIND, [code]);
    h.stream.end();
    await h.advance(500);
    assert.deepEqual(h.driver.takeLog(), [`watch ${KIND} 10`]);
    await h.advance(500);
    assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 10`]);
  });
}

for (const code of ["DATASTORE_CONNECTION_REFUSED", "DATASTORE_TOO_MANY_REQUESTS"] as const) {
  test(`a watch rejected with ${code} is retried from the same revision for 600 s`, async () => {
    const h = await startWatching();
    h.driver.probeRevision = "10";
    h.driver.watchErrors.set(
      KIND,
      Array.from({ length: 1202 }, () => code),
    );
    h.stream.end();
    await h.advance(1500);
    assert.deepEqual(
      h.driver.takeLog(),
      Array.from({ length: 3 }, () => `watch ${KIND} 10`),
    );
    assert.match(reasonOf(h) ?? "", /Cannot watch/);
    await h.advance(598_500);
    assert.ok(h.driver.takeLog().every((line) => line.startsWith("watch")));
    assert.deepEqual(h.take(), []);
    h.driver.lists.set(KIND, [{ error: code }]);
    await h.advance(1500);
    assert.ok(h.driver.takeLog().includes(`list ${KIND}`));
    assert.deepEqual(h.take(), ["status wait-for-ready"]);
  });
}

test("establishing a watch resets the connection timeout", async () => {
  const h = await startWatching();
  for (let i = 0; i < 10; i++) {
    h.stream.end();
    await h.advance(80_000);
  }
  h.driver.takeLog();
  h.driver.watchErrors.set(KIND, ["DATASTORE_CONNECTION_REFUSED", "DATASTORE_CONNECTION_REFUSED"]);
  h.stream.end();
  await h.advance(1500);
  assert.deepEqual(
    h.driver.takeLog().slice(0, 3),
    Array.from({ length: 3 }, () => `watch ${KIND} 10`),
  );
  assert.deepEqual(h.take(), ["updated a 3", "updated b 4"]);
});

test("each list page resets the connection timeout", async () => {
  const h = await startWatching();
  const { promise: pause, resolve: resume } = Promise.withResolvers<void>();
  h.driver.lists.set(KIND, [
    { pages: [[item("a", "3")], [item("b", "4")]], revision: "20", pause, error: "DATASTORE_FAILED" },
    { error: "DATASTORE_FAILED" },
  ]);
  h.stream.emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  await h.advance(590_000);
  resume();
  await h.advance(0);
  assert.deepEqual(h.take(), ["status resync"]);
  // Advance past the 600 s connection timeout as measured from the first list page. The second page reset the timeout.
  await h.advance(100_000);
  assert.deepEqual(h.take(), []);
});

for (const code of ["DATASTORE_NOT_SUPPORTED", "DATASTORE_NOT_FOUND"] as const) {
  test(`a watch rejected with ${code} falls back to polling every 5 s and stays in sync`, async () => {
    const h = await startWatching();
    h.driver.watchErrors.set(KIND, [code, code]);
    h.stream.end();
    await h.advance(500);
    assert.deepEqual(h.driver.takeLog(), [`watch ${KIND} 10`]);
    await h.advance(5000);
    assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 10`]);
    assert.deepEqual(h.take(), []);
  });
}

test("five generic watch errors at one revision trigger a relist", async () => {
  const h = await startWatching();
  h.driver.watchErrors.set(
    KIND,
    Array.from({ length: 5 }, () => "DATASTORE_FAILED"),
  );
  h.stream.end();
  await h.advance(2500);
  assert.deepEqual(
    h.driver.takeLog(),
    Array.from({ length: 5 }, () => `watch ${KIND} 10`),
  );
  await h.advance(500);
  assert.deepEqual(h.driver.takeLog(), [`list ${KIND}`, `watch ${KIND} 10`]);
});

test("watches that close immediately without events trigger a relist after five attempts, then after ten", async () => {
  const h = await startWatching({ pages: [[item("a", "3"), item("c", "12")]], revision: "20" });
  const endImmediately = async (times: number): Promise<string[]> => {
    for (let i = 0; i < times; i++) {
      h.stream.end();
      await h.advance(500);
    }
    return h.driver.takeLog();
  };
  const watches = (times: number, revision: string): string[] =>
    Array.from({ length: times }, () => `watch ${KIND} ${revision}`);
  assert.deepEqual(await endImmediately(4), watches(4, "10"));
  assert.deepEqual(await endImmediately(1), [`list ${KIND}`, `watch ${KIND} 20`]);
  assert.deepEqual(h.take(), ["status resync", "new c 12", "deleted b", "status in-sync"]);
  assert.deepEqual(await endImmediately(9), watches(9, "20"));
  assert.deepEqual(await endImmediately(1), [`list ${KIND}`, `watch ${KIND} 20`]);
  h.stream.emit({ type: "bookmark", revision: "21" });
  await h.advance(0);
  assert.deepEqual(
    await endImmediately(5),
    watches(5, "21"),
    "a watch that delivered an event does not count as short",
  );
  assert.deepEqual(await endImmediately(1), [`list ${KIND}`, `watch ${KIND} 20`]);
});

test("longer-lived watches never trigger a relist when they end", async () => {
  const h = await startWatching();
  for (let i = 0; i < 20; i++) {
    await h.advance(1000);
    h.stream.end();
    await h.advance(0);
  }
  assert.ok(h.driver.takeLog().every((line) => line === `watch ${KIND} 10`));
});

test("error events count toward the relist threshold, and a successful event resets the count", async () => {
  const h = await startWatching();
  for (let i = 0; i < 4; i++) {
    h.stream.emit(errorEvent("DATASTORE_FAILED"));
    await h.advance(500);
  }
  assert.deepEqual(
    h.driver.takeLog(),
    Array.from({ length: 4 }, () => `watch ${KIND} 10`),
  );
  h.stream.emit({ type: "bookmark", revision: "11" }, errorEvent("DATASTORE_FAILED"));
  await h.advance(500);
  assert.deepEqual(h.driver.takeLog(), [`watch ${KIND} 11`]);
  for (let i = 0; i < 4; i++) {
    h.stream.emit(errorEvent("DATASTORE_FAILED"));
    await h.advance(500);
  }
  assert.equal(h.driver.takeLog().at(-1), `watch ${KIND} 10`);
});

test("an expired watch is closed immediately and the rest of its batch is ignored", async () => {
  const h = await startWatching({ pages: [[item("a", "3"), item("b", "4")]], revision: "20" });
  const { stream } = h;
  stream.emit(errorEvent("DATASTORE_EXPIRED"), { type: "added", item: item("x", "11") });
  await h.advance(500);
  assert.ok(stream.isClosed);
  assert.deepEqual(h.take(), ["status resync", "status in-sync"]);
});

test("a delete event without an item triggers a relist", async () => {
  const h = await startWatching({ pages: [[item("a", "3")]], revision: "20" });
  h.stream.emit({ type: "deleted", item: undefined, revision: "11" });
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "deleted b", "status in-sync"]);
});

test("stop() sends no deletes", async () => {
  const h = await startWatching();
  await h.syncer.stop();
  assert.deepEqual(h.take(), []);
  assert.ok(h.stream.isClosed);
  assert.equal(h.clock.pending, 0);
});

test("stop() completes before the first successful list", async () => {
  const h = await startSyncer({ error: "DATASTORE_FAILED" });
  await h.syncer.stop();
  assert.deepEqual(h.take(), ["status wait-for-ready"]);
});
