import assert from "node:assert/strict";
import { test } from "node:test";
import { DatastoreError, type DatastoreErrorCode, type DatastoreWriter, type StoredResource } from "@bulrush/datastore";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { DatastoreInitializer, type DatastoreInitializerOptions } from "./datastore-initializer.ts";

const INFORMATION = {
  apiVersion: "projectcalico.org/v3",
  kind: "ClusterInformation",
  metadata: { name: "default" },
  spec: { clusterGUID: "g", clusterType: "typha,kdd", calicoVersion: "v3.30.0", datastoreReady: true },
};

/** A fake datastore with a configurable ClusterInformation and injectable read and write errors. */
class FakeStore {
  information: object | undefined;
  readError: DatastoreErrorCode | undefined;
  writeError: DatastoreErrorCode | undefined;
  readonly written: string[] = [];
  readonly writer: DatastoreWriter;

  constructor(type: DatastoreWriter["type"] = "kubernetes") {
    const stored = (resource: object): StoredResource => ({ resource: resource as typeof INFORMATION, revision: "1" });
    const write = (verb: string, resource: object): Promise<StoredResource> => {
      const { kind } = resource as typeof INFORMATION;
      this.written.push(`${verb} ${kind}`);
      if (this.writeError !== undefined)
        return Promise.reject(new DatastoreError("forbidden", { code: this.writeError }));
      if (kind === "ClusterInformation") this.information = resource;
      return Promise.resolve(stored(resource));
    };
    this.writer = {
      type,
      get: ({ kind }) => {
        if (this.readError !== undefined)
          return Promise.reject(new DatastoreError("connection refused", { code: this.readError }));
        const found = kind === "Tier" ? INFORMATION : this.information;
        return Promise.resolve(found === undefined ? undefined : stored(found));
      },
      async *list() {},
      create: (resource) => write("create", resource),
      update: (resource) => write("update", resource),
      delete: () => Promise.resolve(),
      close: () => Promise.resolve(),
    };
  }
}

interface StartupState {
  readonly problem: string | undefined;
  readonly serves: boolean;
  readonly isOver: boolean;
}

/** Starts the initializer as Typha does. Returns a function that advances the clock and returns the current state. */
function run(store: FakeStore, mode: DatastoreInitializerOptions["mode"]): (afterMs?: number) => Promise<StartupState> {
  const clock = new ManualClock();
  let state: StartupState = { problem: undefined, serves: false, isOver: false };
  const initializer = new DatastoreInitializer({
    mode,
    writer: store.writer,
    clock,
    logger: recordingLogger(),
    newGuid: () => "0123",
    onProblem: (problem) => (state = { ...state, problem }),
  });
  const { signal } = new AbortController();
  void (async () => {
    await initializer.waitUntilServable(signal);
    state = { ...state, serves: true };
    await initializer.initializeInBackground(signal);
    state = { ...state, isOver: true };
  })();
  return async (afterMs = 0) => {
    await clock.advance(afterMs);
    return state;
  };
}

const DONE: StartupState = { problem: undefined, serves: true, isOver: true };

test("waitUntilServable() blocks and suggests migration while the datastore has v1 data", async () => {
  const store = new FakeStore();
  store.information = { ...INFORMATION, spec: { calicoVersion: "v2.6.5" } };
  const stateAfter = run(store, "auto");
  const { problem = "", serves } = await stateAfter();
  assert.match(problem, /v1 data from Calico v2\.6\.5.*bulrushctl initialize.*\(DATASTORE_LEGACY_DATA\)/);
  assert.deepEqual([serves, store.written], [false, []]);
  assert.equal((await stateAfter(10_000)).serves, false);
  store.information = INFORMATION;
  assert.deepEqual(await stateAfter(1000), DONE);
});

test("waitUntilServable() retries every second while the datastore is unreachable", async () => {
  const store = new FakeStore();
  store.information = INFORMATION;
  store.readError = "DATASTORE_CONNECTION_REFUSED";
  const stateAfter = run(store, "never");
  const { problem = "", serves } = await stateAfter();
  assert.match(problem, /connection refused \(DATASTORE_CONNECTION_REFUSED\)/);
  assert.equal(serves, false);
  store.readError = undefined;
  assert.deepEqual(await stateAfter(1000), DONE);
});

test("mode auto creates missing resources without delaying startup", async () => {
  const store = new FakeStore();
  assert.deepEqual(await run(store, "auto")(), DONE);
  assert.deepEqual(store.written, ["create ClusterInformation"]);
});

test("mode auto tolerates missing write permissions", async () => {
  const store = new FakeStore();
  store.information = { ...INFORMATION, spec: { datastoreReady: true } };
  store.writeError = "DATASTORE_UNAUTHORIZED";
  assert.deepEqual(await run(store, "auto")(), DONE);
  assert.deepEqual(store.written, ["update ClusterInformation"]);
});

for (const mode of ["auto", "never", ""] as const) {
  test(`mode "${mode}" serves an uninitialized datastore and reports the problem until it is initialized`, async () => {
    const store = new FakeStore();
    store.writeError = "DATASTORE_UNAUTHORIZED";
    const stateAfter = run(store, mode);
    const { problem = "", serves, isOver } = await stateAfter();
    assert.match(
      problem,
      /there is no ClusterInformation "default".*"bulrushctl initialize".*DATASTORE_NOT_INITIALIZED/,
    );
    assert.deepEqual([serves, isOver], [true, false]);
    assert.equal(store.written.length, mode === "never" ? 0 : 1);
    store.information = INFORMATION;
    assert.deepEqual(await stateAfter(5000), DONE);
  });
}

test("mode auto reports missing CRDs", async () => {
  const store = new FakeStore();
  store.readError = "DATASTORE_NOT_FOUND";
  const { problem = "", serves } = await run(store, "auto")();
  assert.match(problem, /install the CRDs/);
  assert.equal(serves, true);
});

test("mode always serves only after initialization succeeds", async () => {
  const store = new FakeStore();
  store.writeError = "DATASTORE_UNAUTHORIZED";
  const stateAfter = run(store, "always");
  const { problem = "", serves } = await stateAfter();
  assert.match(problem, /cannot be initialized: forbidden \(DATASTORE_UNAUTHORIZED\)/);
  assert.equal(serves, false);
  store.writeError = undefined;
  assert.deepEqual(await stateAfter(1000), DONE);
});

test("only mode always writes to a file datastore", async () => {
  for (const [mode, written] of [
    ["auto", 0],
    ["never", 0],
    ["always", 1],
  ] as const) {
    const store = new FakeStore("file");
    // The file datastore supplies this ClusterInformation when no manifest defines one.
    store.information = { ...INFORMATION, spec: { datastoreReady: true } };
    assert.deepEqual(await run(store, mode)(), DONE, mode);
    assert.equal(store.written.length, written, mode);
  }
});
