import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import type { Item } from "../api/driver.ts";
import { type ListStep, ScriptedDriver, scriptedItem } from "../testing/scripted-driver.ts";
import { createSyncer, type KindReport } from "./syncer.ts";

const START_MS = 1_000_000;
const iso = (ms: number): string => new Date(ms).toISOString();

function policy(name: string, revision: string, selector: string): Item {
  return scriptedItem("NetworkPolicy", name, revision, { selector, ingress: [{ action: "Allow" }] }, "ns");
}

/** Starts a Felix syncer at `START_MS`, with `steps` as the NetworkPolicy list responses. */
async function start(...steps: ListStep[]) {
  const clock = new ManualClock(START_MS);
  const driver = new ScriptedDriver();
  const logger = recordingLogger();
  const callbacks = { onStatusUpdated: () => undefined, onUpdates: () => undefined };
  driver.lists.set("NetworkPolicy", steps);
  const syncer = createSyncer("felix", { driver, clock, callbacks, logger });
  syncer.start();
  await clock.advance(0);
  const report = (): KindReport => {
    const found = syncer.report().find(({ kind }) => kind === "NetworkPolicy");
    assert.ok(found !== undefined);
    return found;
  };
  return { clock, driver, logger, syncer, report };
}

test("report() has the latest reason and code of a degraded kind, and the time of its first failure", async () => {
  const forbidden: ListStep = { error: "DATASTORE_UNAUTHORIZED" };
  const h = await start({ revision: "5" }, forbidden, { error: "DATASTORE_TIMEOUT" }, { revision: "9" });
  assert.deepEqual([h.report().reason, h.report().code, h.report().sinceMs], [undefined, undefined, undefined]);
  await h.clock.advance(10_000);
  h.driver.watchErrors.set("NetworkPolicy", ["DATASTORE_EXPIRED"]);
  h.driver.stream("NetworkPolicy").end();
  // The watch is rejected, and then two lists fail with different errors.
  await h.clock.advance(500);
  assert.deepEqual(
    [h.report().reason, h.report().code],
    ["Cannot list: DATASTORE_UNAUTHORIZED", "DATASTORE_UNAUTHORIZED"],
  );
  const since = h.report().sinceMs;
  assert.equal(since, START_MS + 10_000);
  await h.clock.advance(1000);
  assert.deepEqual(
    [h.report().reason, h.report().code, h.report().sinceMs],
    ["Cannot list: DATASTORE_TIMEOUT", "DATASTORE_TIMEOUT", since],
  );
  await h.clock.advance(1000);
  assert.deepEqual([h.report().status, h.report().reason, h.report().sinceMs], ["in-sync", undefined, undefined]);
  assert.deepEqual(
    h.logger.records.map(({ level, message, fields }) => [level, message, fields["reason"], fields["since"]]),
    [
      ["info", "Cannot sync resource kind", "Cannot watch: DATASTORE_EXPIRED", iso(since)],
      ["warn", "Cannot sync resource kind", "Cannot list: DATASTORE_UNAUTHORIZED", iso(since)],
      ["warn", "Cannot sync resource kind", "Cannot list: DATASTORE_TIMEOUT", iso(since)],
      ["info", "Resource kind recovered", "Cannot list: DATASTORE_TIMEOUT", iso(since)],
    ],
  );
});

test("report() includes a missing API by the time the in-sync status is delivered", async () => {
  const clock = new ManualClock(START_MS);
  const driver = new ScriptedDriver();
  driver.lists.set("CalicoNodeStatus", [{ error: "DATASTORE_NOT_FOUND" }, { revision: "1" }]);
  const reasons: (string | undefined)[] = [];
  const syncer = createSyncer("node-status", {
    driver,
    clock,
    callbacks: {
      onStatusUpdated: (status) => {
        if (status === "in-sync") reasons.push(syncer.report()[0]?.code);
      },
      onUpdates: () => undefined,
    },
  });
  syncer.start();
  await clock.advance(0);
  assert.deepEqual(reasons, ["DATASTORE_NOT_FOUND"]);
  await clock.advance(30 * 60_000);
  assert.equal(syncer.report()[0]?.reason, undefined);
});

test("report() has no error code before the first list, and a successful first list is not logged", async () => {
  const clock = new ManualClock(START_MS);
  const logger = recordingLogger();
  const callbacks = { onStatusUpdated: () => undefined, onUpdates: () => undefined };
  const syncer = createSyncer("node-status", { driver: new ScriptedDriver(), clock, callbacks, logger });
  const [before] = syncer.report();
  assert.deepEqual([before?.reason, before?.sinceMs, before?.code], ["Not listed yet", START_MS, undefined]);
  syncer.start();
  await clock.advance(0);
  assert.deepEqual([syncer.report()[0]?.status, syncer.report()[0]?.reason], ["in-sync", undefined]);
  assert.deepEqual(logger.records, []);
});

test("report() counts invalid resources and identifies the oldest until they are fixed", async () => {
  const h = await start({ pages: [[policy("good", "1", "all()"), policy("bad", "2", "a ==")]], revision: "2" });
  assert.equal(h.report().status, "in-sync");
  assert.deepEqual([h.report().invalid?.items, h.report().invalid?.sinceMs], [1, START_MS]);
  assert.deepEqual(
    [h.report().invalid?.oldest.name, h.report().invalid?.oldest.path?.join(".")],
    ["bad", "spec.selector"],
  );
  await h.clock.advance(5000);
  const stream = h.driver.stream("NetworkPolicy");
  // When an invalid object's error changes, the time at which it became invalid stays the same.
  stream.emit({ type: "modified", item: policy("bad", "3", "b ==") });
  stream.emit({ type: "added", item: policy("worse", "4", "c ==") });
  await h.clock.advance(0);
  assert.deepEqual([h.report().invalid?.items, h.report().invalid?.sinceMs], [2, START_MS]);
  assert.deepEqual(
    h.syncer.problems().map(({ name, sinceMs }) => [name, sinceMs]),
    [
      ["bad", START_MS],
      ["worse", START_MS + 5000],
    ],
  );
  stream.emit({ type: "modified", item: policy("bad", "5", "b == 'c'") });
  await h.clock.advance(0);
  assert.deepEqual([h.report().invalid?.items, h.report().invalid?.sinceMs], [1, START_MS + 5000]);
  stream.emit({
    type: "deleted",
    item: { kind: "NetworkPolicy", namespace: "ns", name: "worse" },
    revision: "6",
  });
  await h.clock.advance(0);
  assert.equal(h.report().invalid, undefined);
});

for (const [kind, error, isProblem] of [
  ["KubernetesClusterNetworkPolicy", "DATASTORE_NOT_FOUND", false],
  ["KubernetesClusterNetworkPolicy", "DATASTORE_UNAUTHORIZED", true],
  ["GlobalNetworkPolicy", "DATASTORE_NOT_FOUND", true],
] as const) {
  test(`${error} for ${kind} is ${isProblem ? "reported and logged" : "healthy"}`, async () => {
    const clock = new ManualClock(START_MS);
    const driver = new ScriptedDriver();
    const logger = recordingLogger();
    driver.lists.set(kind, [{ error }]);
    const callbacks = { onStatusUpdated: () => undefined, onUpdates: () => undefined };
    const syncer = createSyncer("felix", { driver, clock, callbacks, logger });
    syncer.start();
    await clock.advance(0);
    const report = syncer.report().find((entry) => entry.kind === kind);
    assert.ok(report !== undefined);
    assert.equal(report.sinceMs !== undefined, isProblem);
    assert.deepEqual(
      logger.records.map(({ level }) => level),
      [isProblem ? "warn" : "info"],
    );
  });
}

test("throttling is reported at once, but logs a warning only when it lasts for a minute", async () => {
  const h = await start(...Array.from({ length: 200 }, (): ListStep => ({ error: "DATASTORE_TOO_MANY_REQUESTS" })));
  const levels = (): string[] => h.logger.records.map(({ level }) => level);
  assert.equal(h.report().code, "DATASTORE_TOO_MANY_REQUESTS");
  await h.clock.advance(59_000);
  assert.deepEqual(levels(), ["info"]);
  await h.clock.advance(10_000);
  assert.deepEqual(levels(), ["info", "warn"]);
});
