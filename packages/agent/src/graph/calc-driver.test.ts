import assert from "node:assert/strict";
import { test } from "node:test";
import { CalcGraph, type CalcGraphOptions, type CalcMessage } from "@bulrush/calc";
import { formatKey, type SyncStatus, type Update } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { ValidationStage } from "../pipeline/validation-stage.ts";
import { CalcDriver, type CalcDriverOptions, type GraphSetup } from "./calc-driver.ts";

/** Returns an update of the global setting `name`, used as a minimal key-value pair. */
function kv(name: string): Update {
  const key = { type: "GlobalConfig", name } as const;
  return { key, path: formatKey(key), value: "v", revision: "", type: "new" };
}

const deletionOf = (name: string): Update => ({ ...kv(name), value: undefined, type: "deleted" });

interface Rig {
  readonly driver: CalcDriver;
  readonly clock: ManualClock;
  /** Calls that the graph and the dataplane received, in order. */
  readonly log: string[];
  /** Completes the oldest pending send to the dataplane. */
  completeSend(): Promise<void>;
  /** Messages that the graph emits at its next flush. */
  readonly queue: CalcMessage[];
  ready: boolean;
}

function rig(
  options: { slowDataplane?: boolean; restoreSteps?: number; store?: CalcDriverOptions["store"] } = {},
): Rig {
  let { restoreSteps = 0 } = options;
  const clock = new ManualClock(1000);
  const log: string[] = [];
  const waiting: (() => void)[] = [];
  const queue: CalcMessage[] = [];
  const graphSetup: GraphSetup = {
    graph: {},
    filter: (update) => update,
    dataplane: {
      send(messages) {
        log.push(
          `send ${messages.map((message) => (message.msg === "RouteRemove" ? message.dst : message.msg)).join(" ")}`,
        );
        return options.slowDataplane === true ? new Promise((resolve) => waiting.push(resolve)) : Promise.resolve();
      },
      mark: (sequence) => void log.push(`mark ${sequence}`),
    },
  };
  class ScriptedGraph extends CalcGraph {
    readonly #sink: CalcGraphOptions["sink"];
    constructor(graphOptions: CalcGraphOptions) {
      super(graphOptions);
      this.#sink = graphOptions.sink;
    }
    override onUpdates(updates: readonly Update[]): void {
      log.push(`graph ${updates.map(({ key }) => ("name" in key ? key.name : "")).join(" ")}`);
    }
    override onStatusUpdated(status: SyncStatus): void {
      log.push(`graph ${status}`);
    }
    override get isRestoring(): boolean {
      return restoreSteps > 0;
    }
    override flush(maxRestoredSets = Infinity): void {
      log.push("flush");
      if (restoreSteps > 0 && maxRestoredSets > 0) {
        restoreSteps--;
        this.#sink(message("restored"));
      }
      for (const queued of queue.splice(0)) this.#sink(queued);
    }
  }
  const state = { ready: true };
  const driver = new CalcDriver({
    hostname: "h",
    clock,
    store: options.store,
    begin: (contents) => {
      log.push(`begin ${[...contents].length}`);
      return Promise.resolve(state.ready ? graphSetup : undefined);
    },
    events: {
      onConfig: () => void log.push("config"),
      onEncapsulation: () => void log.push("encapsulation"),
      onDatastoreNotReady: () => void log.push("not ready"),
    },
    createGraph: (graphOptions) => new ScriptedGraph(graphOptions),
  });
  return {
    driver,
    clock,
    log,
    queue,
    async completeSend() {
      waiting.shift()?.();
      await clock.advance(0);
    },
    get ready() {
      return state.ready;
    },
    set ready(value) {
      state.ready = value;
    },
  };
}

const message = (dst: string): CalcMessage => ({ msg: "RouteRemove", dst });

async function toInSync(setup: Rig, updates: readonly Update[] = []): Promise<void> {
  await setup.driver.onStatusUpdated("resync");
  await setup.driver.onUpdates(updates);
  await setup.driver.onStatusUpdated("in-sync");
}

test("CalcDriver buffers the newest values until in-sync, then builds and flushes the graph", async () => {
  const setup = rig();
  await setup.driver.onStatusUpdated("resync");
  await setup.driver.onUpdates([kv("a"), kv("b")]);
  await setup.driver.onUpdates([deletionOf("b"), kv("c")]);
  assert.deepEqual(setup.log, []);
  assert.deepEqual([setup.driver.running, setup.driver.collected], [false, 2]);
  setup.queue.push(message("r1"));
  setup.driver.onSequence(7);
  await setup.driver.onStatusUpdated("in-sync");
  assert.deepEqual(setup.log, ["begin 2", "graph resync", "graph a c", "graph in-sync", "flush", "send r1", "mark 7"]);
  assert.equal(setup.driver.running, true);
});

test("CalcDriver retries begin() after each update while the datastore is not ready", async () => {
  const setup = rig();
  setup.ready = false;
  await toInSync(setup, [kv("a")]);
  assert.deepEqual(setup.log, ["begin 1"]);
  setup.ready = true;
  await setup.driver.onUpdates([kv("Ready")]);
  assert.deepEqual(setup.log.slice(1), ["begin 2", "graph resync", "graph a Ready", "graph in-sync", "flush"]);
});

test("CalcDriver flushes immediately when idle and once per tick after a burst", async () => {
  const setup = rig();
  await toInSync(setup);
  await setup.clock.advance(200);
  setup.log.length = 0;
  for (let index = 0; index < 13; index++) await setup.driver.onUpdates([kv(`k${index}`)]);
  // The rate limiter accumulated tokens for ten flushes while idle. The remaining updates wait for its next tick.
  assert.equal(setup.log.filter((line) => line === "flush").length, 10);
  assert.equal(setup.log.at(-1), "graph k12");
  await setup.clock.advance(10);
  assert.equal(setup.log.at(-1), "flush");
  assert.equal(setup.log.filter((line) => line === "flush").length, 11);
  assert.equal(setup.clock.pending, 0);
});

test("CalcDriver accepts updates but defers flushing while the dataplane is busy", async () => {
  const setup = rig({ slowDataplane: true });
  setup.queue.push(message("r1"));
  await toInSync(setup);
  setup.log.length = 0;
  setup.queue.push(message("r2"));
  await setup.driver.onUpdates([kv("a")]);
  await setup.driver.onUpdates([kv("b")]);
  await setup.clock.advance(1000);
  assert.deepEqual(setup.log, ["graph a", "graph b"]);
  await setup.completeSend();
  assert.deepEqual(setup.log.slice(2), ["flush", "send r2"]);
});

test("CalcDriver restores rejected policies at a fixed pace, with or without other updates", async () => {
  const setup = rig({ restoreSteps: 3 });
  const steps = (): number => setup.log.filter((line) => line === "send restored").length;
  await toInSync(setup);
  await setup.clock.advance(100);
  await setup.driver.onUpdates([kv("a")]);
  assert.deepEqual([setup.log.at(-1), steps()], ["flush", 1]);
  await setup.clock.advance(150);
  assert.equal(steps(), 2);
  await setup.clock.advance(250);
  assert.deepEqual([steps(), setup.clock.pending], [3, 0]);
});

test("onSequence() marks the sequence immediately, or after the flush if updates are pending", async () => {
  const setup = rig();
  await toInSync(setup);
  setup.log.length = 0;
  setup.driver.onSequence(1);
  assert.deepEqual(setup.log, ["mark 1"]);
  // The initial flush used the rate limiter's only token, so this update waits for the next tick.
  await setup.driver.onUpdates([kv("a")]);
  setup.driver.onSequence(2);
  setup.driver.onSequence(3);
  assert.deepEqual(setup.log, ["mark 1", "graph a"]);
  setup.queue.push(message("r1"));
  await setup.clock.advance(10);
  assert.deepEqual(setup.log.slice(2), ["flush", "send r1", "mark 3"]);
});

test("CalcDriver does not forward ConfigUpdate or DatastoreNotReady to the dataplane", async () => {
  const setup = rig();
  setup.queue.push(
    { msg: "ConfigUpdate", config: new Map(), source_to_raw_config: new Map() },
    {
      msg: "Encapsulation",
      ipip_enabled: false,
      vxlan_enabled: false,
      vxlan_enabled_v6: false,
      no_encap_needed: false,
    },
    { msg: "InSync" },
    { msg: "DatastoreNotReady" },
  );
  await toInSync(setup);
  assert.deepEqual(setup.log.slice(-4), ["flush", "config", "encapsulation", "send Encapsulation InSync"]);
});

for (const value of [false, undefined])
  test(`CalcDriver programs and acknowledges nothing from a batch whose ready flag is ${value}, or after it`, async () => {
    const setup = rig();
    await toInSync(setup, [kv("a")]);
    setup.log.length = 0;
    const key = { type: "ReadyFlag" } as const;
    const flag: Update = { key, path: formatKey(key), value, revision: "", type: "updated" };
    await setup.driver.onUpdates([deletionOf("a"), flag, kv("b")]);
    await setup.driver.onUpdates([kv("c")]);
    setup.driver.onSequence(7);
    await setup.clock.advance(100);
    assert.deepEqual(setup.log, ["not ready"]);
  });

test("CalcDriver forwards later statuses to the graph and sends nothing after stop()", async () => {
  const setup = rig();
  await toInSync(setup);
  setup.log.length = 0;
  for (const status of ["resync", "in-sync"] satisfies SyncStatus[]) await setup.driver.onStatusUpdated(status);
  assert.deepEqual(
    setup.log.filter((line) => line.startsWith("graph")),
    ["graph resync", "graph in-sync"],
  );
  setup.driver.stop();
  setup.log.length = 0;
  await setup.driver.onUpdates([kv("a")]);
  await setup.driver.onStatusUpdated("resync");
  setup.driver.onSequence(9);
  await setup.clock.advance(100);
  assert.deepEqual(setup.log, []);
});

test("validates restored, received and reloaded updates", async () => {
  const { driver: next, log } = rig();
  const validate = (updates: readonly Update[]) => updates.filter(({ value }) => value !== "invalid");
  const driver = new ValidationStage({ validator: { validate }, listeners: [], next });
  const batch = ["valid", "invalid"].map(
    (name): Update => ({ key: { type: "GlobalConfig", name }, path: name, value: name, revision: "1", type: "new" }),
  );
  driver.restore(batch);
  await driver.beginFromSavedState();
  await driver.onUpdates(batch);
  await driver.rebuild((onUpdates) => {
    onUpdates(batch);
    return Promise.resolve(true);
  });
  assert.deepEqual(
    log.filter((line) => line.includes("valid")),
    ["graph valid", "graph valid", "graph valid"],
  );
});

test("validates an update that arrives during a rebuild after the saved updates", async () => {
  const seen: string[] = [];
  const stage = new ValidationStage({
    validator: { validate: (updates) => updates },
    listeners: [{ onInput: (updates) => void seen.push(...updates.map(({ type }) => type)) }],
    next: rig().driver,
  });
  await stage.onStatusUpdated("in-sync");
  const rebuilt = stage.rebuild(async (onUpdates) => {
    onUpdates([kv("a")]);
    return true;
  });
  await Promise.all([rebuilt, stage.onUpdates([deletionOf("a")])]);
  assert.deepEqual(seen, ["new", "deleted"]);
});

test("does not save changes of the cluster counts, and still gives them to a rebuilt graph", async () => {
  const saved: Update[] = [];
  const base = { write: async () => {}, done: async () => {} };
  const { driver, log } = rig({ store: { append: (updates) => void saved.push(...updates), begin: () => base } });
  const key = { type: "ClusterCounts" } as const;
  await driver.onStatusUpdated("in-sync");
  await driver.onUpdates([{ ...kv(""), key, path: formatKey(key), type: "updated" }, kv("a")]);
  assert.deepEqual(saved, [kv("a")]);
  await driver.rebuild(async () => true);
  assert.ok(log.includes("begin 1"));
});
