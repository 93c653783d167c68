import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DatastoreDriver,
  DatastoreError,
  type DatastoreErrorCode,
  type ListPage,
  type WatchEvent,
} from "@bulrush/datastore";
import { ManualClock } from "@bulrush/testkit";
import { RevisionTracker } from "./revision-tracker.ts";

/** Creates a driver whose watch emits `events` and ends. `listed` is the list's revision, or an error code to throw. */
function driverOf(type: DatastoreDriver["type"], listed: string, events: readonly WatchEvent[] = []): DatastoreDriver {
  let emitted = 0;
  return {
    type,
    async *list(): AsyncIterable<ListPage> {
      await Promise.resolve();
      if (listed.startsWith("DATASTORE")) throw new DatastoreError("No", { code: listed as DatastoreErrorCode });
      yield { items: [], revision: listed };
    },
    watch: () =>
      Promise.resolve({
        next: () => Promise.resolve(emitted < events.length ? [events[emitted++] as WatchEvent] : undefined),
        close() {},
      }),
    probe: () => Promise.resolve(),
    problems: () => [],
    close: () => Promise.resolve(),
  };
}

const signal = new AbortController().signal;
const REQUEST = { kind: "Tier", revision: "", signal } as const;

async function list(driver: DatastoreDriver): Promise<void> {
  for await (const _ of driver.list(REQUEST));
}

const key = { kind: "Tier", namespace: "", name: "a" } as const;
const REVISION_CASES: readonly (readonly [string, string, readonly WatchEvent[], number])[] = [
  ["a list", "17", [], 17],
  ["a bookmark", "17", [{ type: "bookmark", revision: "30" }], 30],
  ["a delete", "17", [{ type: "deleted", item: key, revision: "21" }], 21],
  ["a change", "17", [{ type: "modified", item: { ...key, revision: "22", value: undefined } }], 22],
  ["an etcd list with a cluster ID", "17@cdf818194e3a8c32", [], 17],
  ["an etcd delete", "17@cdf818194e3a8c32", [{ type: "deleted", item: key, revision: "21@cdf818194e3a8c32" }], 21],
  ["a list with a composite revision", "12/40", [], 12],
  ["a list with a non-numeric revision", "abc", [], 0],
];
for (const [name, listed, events, expected] of REVISION_CASES)
  test(`RevisionTracker reports the revision of ${name} after one second`, async () => {
    const clock = new ManualClock(0);
    const tracker = new RevisionTracker(clock);
    const driver = tracker.observe(driverOf("kubernetes", listed, events));
    await list(driver);
    const stream = await driver.watch(REQUEST);
    for (const _ of events) await stream.next();
    assert.deepEqual(tracker.state(), { revision: 0, isCaughtUp: false }, "the update may not be in the cache yet");
    await clock.advance(1100);
    assert.deepEqual(tracker.state(), { revision: expected, isCaughtUp: true });
  });

test("RevisionTracker is not caught up from the end of a watch until one second after it restarts", async () => {
  const clock = new ManualClock(0);
  const tracker = new RevisionTracker(clock);
  const driver = tracker.observe(driverOf("etcdv3", "17"));
  const isCaughtUp = (): boolean => tracker.state()?.isCaughtUp === true;
  await list(driver);
  await (await driver.watch(REQUEST)).next();
  await clock.advance(5000);
  assert.equal(isCaughtUp(), false);
  await driver.watch(REQUEST);
  assert.equal(isCaughtUp(), false);
  await clock.advance(1000);
  assert.equal(isCaughtUp(), true);
});

/** Creates a driver whose watches emit or throw the given steps in order. */
function watchOf(steps: readonly (WatchEvent | Error)[]): DatastoreDriver {
  const remaining = [...steps];
  return {
    ...driverOf("etcdv3", "100"),
    watch: () =>
      Promise.resolve({
        next: () => {
          const step = remaining.shift();
          return step instanceof Error ? Promise.reject(step) : Promise.resolve(step && [step]);
        },
        close() {},
      }),
  };
}

const bookmark = (revision: string): WatchEvent => ({ type: "bookmark", revision });
const WATCH_FAILURES: readonly (readonly [string, WatchEvent | Error])[] = [
  ["an error event", { type: "error", error: new DatastoreError("Lost", { code: "DATASTORE_FAILED" }) }],
  ["a thrown error", new Error("Lost")],
];

for (const [name, failure] of WATCH_FAILURES)
  test(`RevisionTracker treats a watch that restarts after ${name} as lagging until it catches up`, async () => {
    const clock = new ManualClock(0);
    const tracker = new RevisionTracker(clock);
    const driver = tracker.observe(watchOf([failure, bookmark("110"), bookmark("130")]));
    const other = tracker.observe(driverOf("etcdv3", "130"));
    const isCaughtUp = (): boolean => tracker.state()?.isCaughtUp === true;
    await list(driver);
    await (await driver.watch(REQUEST)).next().catch(() => {});
    await clock.advance(5000);
    assert.equal(isCaughtUp(), false, "the kind is not being watched");
    const stream = await driver.watch(REQUEST);
    for await (const _ of other.list({ ...REQUEST, kind: "Node" }));
    await clock.advance(5000);
    assert.deepEqual(tracker.state(), { revision: 130, isCaughtUp: false }, "another kind has a newer revision");
    await stream.next();
    assert.equal(isCaughtUp(), false, "the watch is still catching up");
    await stream.next();
    assert.equal(isCaughtUp(), false, "the watch's events may not be in the cache yet");
    await clock.advance(1000);
    assert.equal(isCaughtUp(), true);
  });

test("RevisionTracker treats a restarted watch as caught up after ten idle seconds or a list", async () => {
  for (const lists of [false, true]) {
    const clock = new ManualClock(0);
    const tracker = new RevisionTracker(clock);
    const driver = tracker.observe(watchOf([new Error("Lost")]));
    const isCaughtUp = (): boolean => tracker.state()?.isCaughtUp === true;
    await list(driver);
    await (await driver.watch(REQUEST)).next().catch(() => {});
    await driver.watch(REQUEST);
    if (lists) await list(driver);
    await clock.advance(9999);
    assert.equal(isCaughtUp(), lists);
    await clock.advance(1);
    assert.equal(isCaughtUp(), lists, "the settling delay adds one second");
    await clock.advance(999);
    assert.equal(isCaughtUp(), lists);
    await clock.advance(1);
    assert.equal(isCaughtUp(), true);
  }
});

test("RevisionTracker ignores a kind that the API server lacks, but not a kind whose list fails", async () => {
  for (const [code, expected] of [
    ["DATASTORE_NOT_FOUND", true],
    ["DATASTORE_FAILED", false],
  ] as const) {
    const clock = new ManualClock(0);
    const tracker = new RevisionTracker(clock);
    await assert.rejects(list(tracker.observe(driverOf("kubernetes", code))));
    await clock.advance(5000);
    assert.equal(tracker.state()?.isCaughtUp, expected, code);
  }
});

test("RevisionTracker reports no revision for the file datastore", async () => {
  const tracker = new RevisionTracker(new ManualClock(0));
  await list(tracker.observe(driverOf("file", "17")));
  assert.equal(tracker.state(), undefined);
});

test("RevisionTracker reports a revision below every held event, and still counts as caught up", async () => {
  const clock = new ManualClock(0);
  const tracker = new RevisionTracker(clock);
  await list(tracker.observe(driverOf("kubernetes", "50")));
  await clock.advance(2000);
  const backlogs = [
    { kind: "NetworkSet", namespace: "a", events: 1, revision: "40", ageMs: 900 },
    { kind: "Profile", namespace: "b", events: 1, revision: "45/30", ageMs: 20 },
  ] as const;
  assert.deepEqual(tracker.state(backlogs), { revision: 29, isCaughtUp: true, heldMs: 900 });
});
