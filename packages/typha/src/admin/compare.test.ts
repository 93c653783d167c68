import assert from "node:assert/strict";
import { test } from "node:test";
import { hashValue } from "@bulrush/proto";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { encodeText } from "../testing/text-frames.ts";
import { settingUpdate } from "../testing/updates.ts";
import type { Update } from "@bulrush/model";
import { compareWith } from "./compare.ts";

const hashOf = (path: string, value: unknown): string =>
  Buffer.from(hashValue(path, value), "latin1").toString("base64");

function emptyCache(): SnapshotCache {
  const yieldToEventLoop = (): Promise<void> => Promise.resolve();
  return new SnapshotCache({ syncer: "felix", epoch: "e", nowMs: 0, encodeFrame: encodeText, yieldToEventLoop });
}

test("compareWith() lists changed, missing and unexpected keys at one sequence", async () => {
  const cache = emptyCache();
  cache.publish({ updates: ["same=1@1", "other=1@1", "there=1@1"].map(settingUpdate), status: "in-sync", nowMs: 1 });
  const kvs = [
    { path: "same", hash: hashOf("same", "1") },
    { path: "other", hash: hashOf("other", "2") },
    { path: "missing", hash: hashOf("missing", "1") },
    { path: "there", hash: null },
    { path: "gone", hash: null },
  ];
  assert.deepEqual(await compareWith(cache, { syncer: "felix", kvs }), {
    epoch: "e",
    sequence: 1,
    status: "in-sync",
    differing: ["other", "missing", "there"],
  });
});

/** A Node resource as the datastore returns it. */
const STORED = {
  metadata: { name: "node-a", uid: "u", labels: { rack: "1", zone: "b" } },
  spec: { bgp: { asNumber: 64512 }, addresses: [{ address: "10.0.0.1", type: "InternalIP" }] },
};

const SUBSET_CASES: readonly [name: string, includes: unknown, matches: boolean][] = [
  ["a subset of the fields", { metadata: { name: "node-a" }, spec: { bgp: { asNumber: 64512 } } }, true],
  ["a list item with fewer fields", { spec: { addresses: [{ address: "10.0.0.1" }] } }, true],
  ["an empty object for an existing field", { metadata: { labels: {} } }, true],
  ["an empty value for an absent field", { spec: { orchRefs: [] }, status: null }, true],
  ["a different value", { spec: { bgp: { asNumber: 64513 } } }, false],
  ["an absent field", { spec: { bgp: { routeReflectorClusterID: "1.1.1.1" } } }, false],
  ["a longer list", { spec: { addresses: [{ address: "10.0.0.1" }, { address: "10.0.0.2" }] } }, false],
  ["a list in place of an object", { spec: { addresses: {}, bgp: [1] } }, false],
  ["a string in place of an object", { spec: "bgp" }, false],
];

for (const [name, includes, matches] of SUBSET_CASES) {
  test(`compareWith() ${matches ? "matches" : "reports a difference for"} ${name}`, async () => {
    const cache = emptyCache();
    const update = { ...settingUpdate("node=1@1"), path: "node", value: STORED } as unknown as Update;
    cache.publish({ updates: [update], status: "in-sync", nowMs: 1 });
    const request = { syncer: "felix", kvs: [{ path: "node", includes }] };
    assert.deepEqual((await compareWith(cache, request)).differing, matches ? [] : ["node"]);
  });
}

test("compareWith() reports a difference for a missing resource", async () => {
  const kvs = [{ path: "node", includes: {} }];
  assert.deepEqual((await compareWith(emptyCache(), { syncer: "felix", kvs })).differing, ["node"]);
});

test("compareWith() lists a key whose value matches while a newer update of it is held", async () => {
  const cache = emptyCache();
  cache.publish({ updates: ["held=1@1", "other=1@1"].map(settingUpdate), status: "in-sync", nowMs: 1 });
  const kvs = ["held", "other"].map((path) => ({ path, hash: hashOf(path, "1") }));
  assert.deepEqual((await compareWith(cache, { syncer: "felix", kvs }, 1, new Set(["held"]))).differing, ["held"]);
});

test("compareWith() lets other work run after a large value, and still compares one sequence", async () => {
  const cache = emptyCache();
  const large = "x".repeat(2 ** 20);
  cache.publish({ updates: [`a=${large}@1`, "b=1@1"].map(settingUpdate), status: "in-sync", nowMs: 1 });
  const kvs = Object.entries({ a: large, b: "1" }).map(([path, value]) => ({ path, hash: hashOf(path, value) }));
  const before = cache.head.sequence;
  setImmediate(() => cache.publish({ updates: [settingUpdate("b=2@2")], nowMs: 2 }));
  const { sequence, differing } = await compareWith(cache, { syncer: "felix", kvs });
  assert.deepEqual([sequence, differing, cache.head.sequence], [before, [], before + 1]);
});

test("compareWith() lists a resource that has text or a list in place of an object", async () => {
  const cache = emptyCache();
  const path = "/calico/resources/v3/projectcalico.org/nodes/node-a";
  cache.publish({ updates: [{ ...settingUpdate("node=1@1"), path, value: STORED } as unknown as Update], nowMs: 1 });
  for (const part of ["text", [1]])
    for (const includes of [{ metadata: { annotations: part } }, { metadata: {}, status: part }]) {
      const { differing } = await compareWith(cache, { syncer: "felix", kvs: [{ path, includes }] });
      assert.deepEqual(differing, [path], JSON.stringify(includes));
    }
});
