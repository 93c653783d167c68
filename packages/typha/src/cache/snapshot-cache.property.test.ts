import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { must } from "@bulrush/base";
import type { SyncStatus } from "@bulrush/model";
import { decodeServerMessage, encodeMessage, type KV } from "@bulrush/proto";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { settingUpdate } from "../testing/updates.ts";
import type { Breadcrumb } from "./breadcrumb.ts";
import { SnapshotCache, type SnapshotCacheOptions } from "./snapshot-cache.ts";
import { entriesOf, hashPath } from "./trie.ts";

const numRuns = IS_LONG ? 20_000 : 200;

const CANDIDATES = Array.from({ length: 10_000 }, (_, i) => `k${i}`);
const SAME_LEAF = CANDIDATES.filter((path) => hashPath(path) >> 20 === 7).slice(0, 4);
const SAME_HASH = ["k393922736", "k399822391"];
const PATHS = [...CANDIDATES.slice(0, 6), ...SAME_LEAF, ...SAME_HASH];

const updates = fc.array(
  fc
    .tuple(fc.constantFrom(...PATHS), fc.nat(3), fc.nat(99))
    .map(([path, value, revision]) => settingUpdate(`${value === 0 ? `-${path}` : `${path}=${value}`}@${revision}`)),
);
const publishInput = fc.record({
  updates,
  status: fc.constantFrom<SyncStatus | undefined>(undefined, "resync", "in-sync"),
  nowMs: fc.constant(0),
});
const settings = fc.record({
  maxBatch: fc.constantFrom(1, 2, 100),
  chunkBytes: fc.constantFrom(1, 300, 1e9),
});

function createCache(options: Partial<SnapshotCacheOptions>): SnapshotCache {
  const defaults = {
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeMessage,
    yieldToEventLoop: turn,
  } as const;
  return new SnapshotCache({ ...defaults, ...options });
}

function replay(changes: readonly Pick<KV, "path" | "value">[]): Map<string, unknown> {
  const state = new Map<string, unknown>();
  for (const { path, value } of changes) {
    if (value === undefined) state.delete(path);
    else state.set(path, value);
  }
  return state;
}

function decodeKVs(frames: readonly Buffer[]): KV[] {
  return frames.map((frame) => decodeServerMessage(frame)).flatMap((message) => ("kvs" in message ? message.kvs : []));
}

test("the snapshot of every breadcrumb equals a replay of the updates up to it", () => {
  fc.assert(
    fc.property(settings, fc.array(publishInput), (options, inputs) => {
      const cache = createCache(options);
      const start = cache.head;
      const changes: KV[] = [];
      for (const input of inputs) {
        const { status } = cache.head;
        const { crumbs } = cache.publish(input);
        assert.ok(crumbs.slice(0, -1).every((crumb) => crumb.status === status));
        assert.equal(cache.head.status, input.status ?? status);
        for (const { path, value, revision } of input.updates) {
          const previous = replay(changes).get(path);
          const updateType = value === undefined ? "deleted" : previous === undefined ? "new" : "updated";
          if (value !== previous) changes.push({ path, value, revision, updateType });
        }
      }

      let applied = 0;
      for (let crumb: Breadcrumb | undefined = start.next; crumb !== undefined; crumb = crumb.next) {
        const { sequence, snapshot, deltas, frame } = crumb;
        const kvs = changes.slice(applied, applied + deltas.length);
        const delta = { type: "delta", fromSequence: sequence - 1, sequence, kvs, seenAtMs: 0 };
        assert.deepEqual(decodeServerMessage(frame()), delta);
        assert.deepEqual(replay(deltas), replay(kvs));
        applied += deltas.length;
        const expected = replay(changes.slice(0, applied));
        assert.deepEqual(replay(entriesOf(snapshot.root)), expected);
        assert.equal(snapshot.size, expected.size);
        for (const path of PATHS) assert.equal(snapshot.get(path)?.value, expected.get(path));
      }
      assert.equal(applied, changes.length);
    }),
    { numRuns },
  );
});

async function checkClient(cache: SnapshotCache) {
  const { sequence } = cache.head;
  const { crumb, frames } = await cache.encodeSnapshot();
  assert.ok(crumb.sequence >= sequence, "A client is never rolled back");

  const expected = replay(entriesOf(crumb.snapshot.root));
  const received = decodeKVs(frames);
  assert.deepEqual(replay(received), expected);
  assert.equal(received.length, expected.size);
  const end = { type: "snapshot-end", sequence: crumb.sequence, count: expected.size };
  assert.deepEqual(decodeServerMessage(must(frames.at(-1), "the last frame")), end);
}

test("snapshots match their breadcrumb despite concurrent publishes and requests", async () => {
  const client = fc.constant("client" as const);
  const steps = fc.array(fc.oneof(publishInput, client, fc.constant("turn" as const)), { maxLength: 30, size: "max" });
  await fc.assert(
    fc.asyncProperty(settings, steps, async (options, sequence) => {
      const cache = createCache(options);
      const errors: unknown[] = [];
      const clients: Promise<unknown>[] = [];
      for (const step of sequence) {
        if (step === "turn") await turn();
        else if (step !== "client") cache.publish(step);
        else clients.push(checkClient(cache).catch((error) => errors.push(error)));
      }
      await Promise.all(clients);
      assert.ifError(errors[0]);
    }),
    { numRuns },
  );
});
