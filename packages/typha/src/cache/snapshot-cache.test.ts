import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { formatKey, type SyncStatus, type Value } from "@bulrush/model";
import { decodeServerMessage, encodeMessage } from "@bulrush/proto";
import { encodeText } from "../testing/text-frames.ts";
import { runTranscript } from "../testing/transcript.ts";
import { settingUpdate } from "../testing/updates.ts";
import { encodeSharedFrame, MAX_FRAME_BYTES } from "./frames.ts";
import { type PublishResult, SnapshotCache, type SnapshotCacheOptions } from "./snapshot-cache.ts";
import { EMPTY_TRIE } from "./trie.ts";

const DIRECTORY = new URL("testdata/", import.meta.url);

function createCache(options: Partial<SnapshotCacheOptions> = {}): SnapshotCache {
  const defaults = {
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeMessage,
    yieldToEventLoop: turn,
  } as const;
  return new SnapshotCache({ ...defaults, ...options });
}

function publish(cache: SnapshotCache, values: Readonly<Record<string, unknown>>): PublishResult {
  const updates = Object.entries(values).map(([path, value]) => ({
    ...settingUpdate(`${path}=@1`),
    value: value as Value,
  }));
  return cache.publish({ updates, status: "in-sync", nowMs: 0 });
}

function manyKeys(count: number, value: unknown): Record<string, unknown> {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, structuredClone(value)]));
}

test("deleted keys leave no trie nodes behind", () => {
  const cache = createCache();
  publish(cache, manyKeys(100, "a"));
  publish(cache, manyKeys(100, undefined));
  assert.ok(cache.head.snapshot.root === EMPTY_TRIE);
});

for (const name of readdirSync(DIRECTORY)) {
  test(`SnapshotCache behaves as in ${name}`, () => {
    const dropped: string[] = [];
    let cache = createCache({ encodeFrame: encodeText });
    return runTranscript(new URL(name, DIRECTORY), async (command, args) => {
      switch (command) {
        case "cache": {
          const settings = Object.fromEntries(args.map((arg) => [arg.split("=")[0] ?? "", Number(arg.split("=")[1])]));
          cache = createCache({
            ...settings,
            encodeFrame: (message) => encodeText(message, settings["tooBig"]),
            onUnsendable: (path) => dropped.push(`${path} is too big`),
          });
          return "ok";
        }
        case "publish": {
          const status = args.find((arg) => arg.startsWith("status="))?.slice("status=".length);
          const updates = args.filter((arg) => !arg.startsWith("status=")).map(settingUpdate);
          const { crumbs, skipped } = cache.publish({ updates, status: status as SyncStatus | undefined, nowMs: 0 });
          const lines = crumbs.map(
            (crumb) => ` ${crumb.sequence} ${String(crumb.frame()).trimEnd()} (${crumb.status})`,
          );
          if (skipped > dropped.length) lines.push(`${skipped - dropped.length} skipped`);
          return [...lines, ...dropped.splice(0)].join("\n") || "nothing";
        }
        case "snapshot":
          return (await cache.encodeSnapshot()).frames.join("").trimEnd();
        default:
          throw new Error(`Unknown command "${command}"`);
      }
    });
  });
}

test("drops values that clients could not decode, and keeps the previous values", async () => {
  const dropped: string[] = [];
  const cache = createCache({ onUnsendable: (path) => dropped.push(path) });
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  publish(cache, { date: "previous" });
  publish(cache, { cycle, valid: "1", date: new Date(0) });
  // The decoder limits the number of arrays in a message. That limit must not depend on the message's actual size, or
  // the cache would accept `dense` together with `padding`, and clients would reject it once `padding` is deleted.
  publish(cache, { dense: Array.from({ length: 6000 }, () => []), padding: "x".repeat(50_000) });
  assert.deepEqual(dropped, ["cycle", "date"]);
  assert.equal(cache.head.snapshot.get("date")?.value, "previous");
  publish(cache, { padding: undefined });
  const messages = (await cache.encodeSnapshot()).frames.map((frame) => decodeServerMessage(frame));
  assert.partialDeepStrictEqual(messages.at(-1), { type: "snapshot-end", count: 3 });
});

test("encodes a pod's change for the full stream only when a client reads it, and only once", () => {
  let encodings = 0;
  const cache = createCache({ encodeFrame: (message) => (encodings++, encodeMessage(message)) });
  const key = { type: "WorkloadEndpoint", hostname: "n", orchestrator: "k8s", workload: "a/b", endpoint: "e" } as const;
  const kv = { path: formatKey(key), value: "endpoint", revision: "7" };
  cache.publish({ updates: [{ ...kv, key, type: "new" }], nowMs: 0 });
  assert.equal(encodings, 0);
  assert.equal(cache.head.frame(), cache.head.frame());
  assert.equal(encodings, 1);
  assert.partialDeepStrictEqual(decodeServerMessage(cache.head.frame()), { fromSequence: 0, sequence: 1, kvs: [kv] });
});

test("splits large deltas and snapshots into bounded frames", async () => {
  const cache = createCache({ chunkBytes: 1e9 });
  const { crumbs } = publish(cache, manyKeys(40, "x".repeat(450_000)));
  const inSync = crumbs.filter(({ status }) => status === "in-sync");
  assert.ok(inSync.length === 1 && inSync[0] === cache.head);
  for (const frames of [crumbs.map(({ frame }) => frame()), (await cache.encodeSnapshot()).frames]) {
    assert.ok(frames.every(({ length }) => length <= MAX_FRAME_BYTES));
    const messages = frames.map((frame) => decodeServerMessage(frame));
    assert.equal(messages.flatMap((message) => ("kvs" in message ? message.kvs : [])).length, 40);
  }
});

test("snapshots of different sequences share the frames of unchanged chunks", async () => {
  const cache = createCache({ chunkBytes: 10_000 });
  publish(cache, manyKeys(2000, "1"));
  const before = await cache.encodeSnapshot();
  publish(cache, { k7: "2" });
  const after = await cache.encodeSnapshot();
  assert.ok(after.frames.length > 20);
  const encodedAgain = after.frames.filter((frame) => !before.frames.includes(frame));
  assert.deepEqual(
    encodedAgain.map((frame) => decodeServerMessage(frame).type),
    ["snapshot", "snapshot-end"],
  );
});

test("requests that wait together share one encoding while the head moves", async () => {
  let revision = 0;
  const yieldToEventLoop = async (): Promise<void> => void publish(cache, { k0: ++revision });
  const cache = createCache({ chunkBytes: 1000, yieldToEventLoop });
  publish(cache, manyKeys(200, "1"));
  await Promise.all(Array.from({ length: 50 }, () => cache.encodeSnapshot()));
  assert.ok(revision > 20, "Encoding yields between chunks");
  assert.partialDeepStrictEqual(cache.counters.snapshots, { generated: 1, reused: 49 });
});

test("the backlog of a slow client counts the uncompressed size of replaced values", () => {
  const cache = createCache({ encodeFrame: encodeSharedFrame });
  publish(cache, { large: "x".repeat(100_000) });
  const { offsetBytes } = cache.head;
  for (let i = 0; i < 10; i++) publish(cache, { large: `${"x".repeat(100_000)}${i}` });
  assert.equal(Math.floor((cache.head.offsetBytes - offsetBytes) / 100_000), 10);
});

test("keeps the times of the last 4,096 breadcrumbs, and takes no latency sample from the initial sync", () => {
  const cache = createCache({});
  const { times } = cache;
  const change = (n: number, status: "resync" | "in-sync"): void =>
    void cache.publish({ updates: [settingUpdate(`x=${n}@${n}`)], status, nowMs: 10 * n + 5, seenAtMs: 10 * n });
  change(1, "resync");
  change(2, "in-sync");
  assert.deepEqual(
    [0, 1, 2, 3].map((n) => times.seenAtMs(n)),
    [undefined, undefined, 20, undefined],
  );
  assert.deepEqual(
    [1, 2, 3].map((n) => times.publishedAtMs(n)),
    [15, 25, undefined],
  );
  for (let n = 3; n <= 5000; n++) change(n, "in-sync");
  cache.publish({ updates: [], status: "resync", nowMs: 60_000 });
  assert.deepEqual(
    [905, 906, 5000, 5001].map((n) => times.seenAtMs(n)),
    [undefined, 9060, 50_000, undefined],
  );
  assert.deepEqual(
    [1, 906, 5001, 5002].map((n) => times.publishedAtMs(n)),
    [9065, 9065, 60_000, undefined],
  );
});
