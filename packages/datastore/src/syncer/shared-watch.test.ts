import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { SYNCER_TYPES, type SyncerCallbacks, type SyncerType, type SyncStatus } from "@bulrush/model";
import { ManualClock, testRandom } from "@bulrush/testkit";
import type { Item } from "../api/driver.ts";
import { ScriptedDriver, scriptedItem } from "../testing/scripted-driver.ts";
import { errorEvent, nameOf } from "../testing/syncer-harness.ts";
import { RESULTS_QUEUE_CAPACITY } from "./aggregator.ts";
import { createSyncers } from "./syncer.ts";

/** Applies a stream and checks that each update is consistent with the earlier ones. */
class View implements SyncerCallbacks {
  /** The revision of each key, by name. */
  readonly keys = new Map<string, string>();
  status: SyncStatus = "wait-for-ready";
  keysAtFirstInSync: number | undefined;
  received = 0;
  gate: PromiseWithResolvers<void> | undefined;

  onStatusUpdated: SyncerCallbacks["onStatusUpdated"] = (status) => {
    this.status = status;
    if (status === "in-sync") this.keysAtFirstInSync ??= this.keys.size;
  };

  onUpdates: SyncerCallbacks["onUpdates"] = (updates) => {
    assert.notEqual(this.status, "wait-for-ready");
    for (const update of updates) {
      assert.equal(this.keys.has(nameOf(update)), update.type !== "new", `${update.type} ${update.path}`);
      if (update.type === "deleted") this.keys.delete(nameOf(update));
      else this.keys.set(nameOf(update), update.revision);
    }
    this.received += updates.length;
    return this.gate?.promise;
  };
}

function rig() {
  const clock = new ManualClock();
  const driver = new ScriptedDriver();
  const consumers = SYNCER_TYPES.map((type) => ({ type, callbacks: new View() }));
  const syncers = createSyncers(consumers, { driver, clock });
  return {
    clock,
    driver,
    syncers,
    syncer: (type: SyncerType) => must(syncers[SYNCER_TYPES.indexOf(type)], type),
    view: (type: SyncerType) => must(consumers[SYNCER_TYPES.indexOf(type)], type).callbacks,
    start: async (except?: SyncerType) => {
      for (const syncer of syncers) if (syncer.type !== except) syncer.start();
      await clock.advance(0);
    },
  };
}

const node = (name: string, revision: number): Item => scriptedItem("Node", name, String(revision));
const NODE_STREAMS = ["felix", "bgp", "tunnel-ip-allocation"] as const;

test("createSyncers() lists, watches and relists each kind once, and every syncer receives it", async () => {
  const { clock, driver, start, syncers, view } = rig();
  driver.lists.set("Node", [
    { pages: [[node("a", 1), node("b", 2)]], revision: "2" },
    // A restored datastore reuses a revision.
    { pages: [[node("a", 1)]], revision: "1" },
  ]);
  await start();
  const requests = driver.takeLog();
  assert.equal(requests.length, 2 * 28, "25 kinds of felix, 2 more of bgp and 1 of node-status");
  assert.equal(new Set(requests).size, requests.length);
  const followed = syncers.flatMap(({ type, kinds }) => kinds.map(({ kind }) => `${type} ${kind}`));
  assert.deepEqual(followed.filter((entry) => / (Node|BGPFilter)$/.test(entry)).sort(), [
    "bgp BGPFilter",
    "bgp Node",
    "felix Node",
    "tunnel-ip-allocation Node",
  ]);

  driver.stream("Node").isDisconnected = true;
  driver.stream("Node").end();
  await clock.advance(1000);
  assert.deepEqual(driver.takeLog(), ["list Node", "watch Node 1"]);
  for (const type of NODE_STREAMS) assert.deepEqual([[...view(type).keys], view(type).received], [[["a", "1"]], 4]);
  assert.equal(view("node-status").received, 0);
});

test("a kind that cannot be listed delays only the syncers that need it", async () => {
  const { driver, start, syncers, view } = rig();
  driver.lists.set("BGPFilter", [{ error: "DATASTORE_UNAUTHORIZED" }]);
  await start();
  for (const syncer of syncers) {
    const isAffected = syncer.type === "bgp";
    assert.equal(view(syncer.type).status, isAffected ? "resync" : "in-sync");
    assert.equal(syncer.upstreamAgeMs(), isAffected ? undefined : 0);
    const codes = syncer.report().flatMap(({ code }) => code ?? []);
    assert.deepEqual(codes, isAffected ? ["DATASTORE_UNAUTHORIZED"] : []);
  }
});

test("a syncer that starts late receives all keys before in-sync, without another list", async () => {
  const { clock, driver, start, syncer, view } = rig();
  const count = 2 * RESULTS_QUEUE_CAPACITY;
  driver.lists.set("Node", [{ pages: [Array.from({ length: count }, (_, i) => node(`n${i}`, 1))], revision: "1" }]);
  await start("tunnel-ip-allocation");
  assert.equal(view("felix").keysAtFirstInSync, count);
  driver.takeLog();
  syncer("tunnel-ip-allocation").start();
  await clock.advance(0);
  assert.equal(view("tunnel-ip-allocation").keysAtFirstInSync, count);
  assert.deepEqual(driver.takeLog(), []);
});

test("a blocked syncer does not delay the others, buffers one update per key, and then converges", async () => {
  const { clock, driver, start, view } = rig();
  await start();
  const gate = Promise.withResolvers<void>();
  view("bgp").gate = gate;
  const stored = new Map<string, Item>();
  const names = 20;
  for (let revision = 2; revision < 4 * RESULTS_QUEUE_CAPACITY; revision++) {
    const item = node(`n${Math.floor(testRandom() * names)}`, revision);
    const isDeletion = testRandom() < 0.3 && stored.delete(item.name);
    if (!isDeletion) stored.set(item.name, item);
    driver.stream("Node").emit({ type: isDeletion ? "deleted" : "modified", item, revision: item.revision });
  }
  stored.set("relisted", node("relisted", 9000));
  driver.lists.set("Node", [{ pages: [[...stored.values()]], revision: "9000" }]);
  driver.stream("Node").emit(errorEvent("DATASTORE_EXPIRED"));
  await clock.advance(1000);
  const expected = new Map([...stored].map(([name, { revision }]) => [name, revision]));
  assert.deepEqual(view("felix").keys, expected);

  const before = view("bgp").received;
  gate.resolve();
  await clock.advance(0);
  assert.deepEqual([view("bgp").keys, view("bgp").status], [expected, "in-sync"]);
  // The queue, the update that waited for space in it, and the backlog.
  assert.ok(view("bgp").received - before <= RESULTS_QUEUE_CAPACITY + 1 + (names + 1));
});

test("a shared watch ends when its last syncer stops, even if that syncer never started", async () => {
  const { clock, driver, start, syncer, view } = rig();
  await start("tunnel-ip-allocation");
  await syncer("felix").stop();
  assert.deepEqual([driver.stream("Tier").isClosed, driver.stream("Node").isClosed], [true, false]);
  driver.stream("Node").emit({ type: "added", item: node("a", 2) });
  await clock.advance(0);
  assert.deepEqual([view("felix").keys.size, view("bgp").keys.size], [0, 1]);
  await syncer("bgp").stop();
  await syncer("tunnel-ip-allocation").stop();
  assert.ok(driver.stream("Node").isClosed);
});

test("open watches share one probe per interval, and a silent watch ages although the probes succeed", async () => {
  const { clock, driver, start, syncers } = rig();
  driver.probeRevision = "1000";
  await start();
  await clock.advance(10_000);
  driver.stream("Node").emit({ type: "bookmark", revision: "900" });
  await clock.advance(80_000);
  assert.deepEqual(driver.probedKinds, ["Node", "Node", "Node"]);
  for (const { kind, upstreamAgeMs } of syncers.flatMap((syncer) => syncer.report()))
    assert.equal(upstreamAgeMs, kind === "Node" ? 80_000 : 90_000, kind);
});

test("no kind stays fresh while probes fail", async () => {
  const { clock, driver, start, syncers } = rig();
  driver.probeError = "DATASTORE_TIMEOUT";
  await start();
  await clock.advance(130_000);
  for (const syncer of syncers) for (const { upstreamAgeMs } of syncer.report()) assert.equal(upstreamAgeMs, 130_000);
});

test("a kind without a watch is probed by itself, and so is every kind that a client waits for", async () => {
  const { clock, driver, start, syncer } = rig();
  driver.probeRevision = "1000";
  driver.lists.set("BGPFilter", [{ error: "DATASTORE_NOT_FOUND" }]);
  await start();
  driver.stream("Node").emit({ type: "bookmark", revision: "900" });
  await clock.advance(30_000);
  assert.deepEqual(driver.probedKinds.splice(0).sort(), ["BGPFilter", "Node"]);
  await clock.advance(5000);
  for (const kind of syncer("felix").kinds) kind.verifyRevision([2000n], clock.monotonicMs());
  await clock.advance(0);
  assert.equal(new Set(driver.probedKinds).size, 25);
});

test("all kinds are listed again if a probe finds a lower revision than any watch has reached", async () => {
  const { clock, driver, start } = rig();
  await start();
  driver.stream("Tier").emit({ type: "bookmark", revision: "900" });
  driver.probeRevision = "899";
  driver.takeLog();
  await clock.advance(31_000);
  assert.equal(driver.takeLog().filter((request) => request.startsWith("list ")).length, 28);
});
