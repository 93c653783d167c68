import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Update } from "@bulrush/model";
import type { AddressNotice } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { AddressFeed } from "./address-feed.ts";

const [X, Y] = ["10.0.0.1", "10.0.0.2"];
const MINUTE_MS = 60_000;

/** A pod's new state. Without `addresses`, the pod is deleted. */
type Change = readonly [name: string, addresses?: readonly string[], uid?: number];

const owned = (address: string): AddressNotice => ({ address, isOwned: true });
const vacant = (address: string): AddressNotice => ({ address, isOwned: false, releasedBy: "n" });

class Cluster {
  readonly clock = new ManualClock(1e9);
  readonly feed = new AddressFeed(this.clock);
  readonly #pods = new Map<string, Pick<Update, "value">>();

  apply([name, addresses, uid = 1]: Change, ageMs = 60 * MINUTE_MS): void {
    const key = {
      type: "WorkloadEndpoint",
      hostname: "n",
      orchestrator: "k8s",
      workload: name,
      endpoint: "e",
    } as const;
    const value = addresses && { ipv4_nets: addresses.map((address) => `${address}/32`), uid_hash: uid };
    const source = { key, path: formatKey(key), value, createdAtMs: this.clock.nowMs() - ageMs } as Update;
    this.feed.onWorkload(this.#pods.get(name), { ...source, key, source });
    this.#pods.set(name, source);
  }
}

/** Returns a cluster that is in sync, and in which the old pod `a` has the address X. */
function startCluster(): Cluster {
  const cluster = new Cluster();
  cluster.apply(["a", [X]]);
  cluster.feed.onInSync();
  return cluster;
}

const EMPTY: Change = ["a", []];
const RUNNING: Change = ["a", [X]];
const DELETED: Change = ["a"];
const HEIR: Change = ["b", [X]];
const CASES: readonly (readonly [title: string, changes: readonly Change[], expected: readonly AddressNotice[]])[] = [
  ["a pod that keeps its address", [RUNNING], []],
  ["a new pod", [["b", [Y]]], [owned(Y)]],
  ["a deleted pod", [DELETED], [vacant(X)]],
  ["a pod of the same name", [["a", [X], 2]], [owned(X)]],
  ["a pod of the same name that has no address yet", [["a", [], 2]], [vacant(X)]],
  ["a reuse within one batch", [DELETED, HEIR], [owned(X)]],
  ["a list that adds the new owner before it deletes the old one", [HEIR, DELETED], [owned(X)]],
  ["an empty status", [EMPTY], []],
  ["an address that returns to the status", [EMPTY, EMPTY, RUNNING], []],
  ["an empty status and then a deletion", [EMPTY, DELETED], [vacant(X)]],
  ["an empty status and then another address", [EMPTY, ["a", [Y]]], [vacant(X), owned(Y)]],
  ["an empty status and then another owner", [EMPTY, HEIR], [owned(X)]],
  ["an empty status and then another owner that leaves", [EMPTY, HEIR, ["b"]], [vacant(X)]],
];
for (const [title, changes, expected] of CASES)
  test(`AddressFeed has ${expected.length} notices for ${title}, and repeats them`, () => {
    const cluster = startCluster();
    const { feed } = cluster;
    for (const change of changes) cluster.apply(change);
    assert.equal(feed.hasPending, expected.length > 0);
    assert.deepEqual([feed.take(), feed.take(), feed.recent()], [expected, [], expected]);
  });

test("AddressFeed postpones a new owner's notice while its status is empty", () => {
  const cluster = startCluster();
  const { feed } = cluster;
  for (const change of [DELETED, HEIR, ["b", []]] as const) cluster.apply(change);
  assert.deepEqual([feed.hasPending, feed.take(), feed.recent()], [false, [], []]);
  cluster.apply(HEIR);
  assert.deepEqual(feed.take(), [owned(X)]);
});

test("AddressFeed reports an address that returns to a pod after another pod had it", () => {
  const cluster = startCluster();
  for (const change of [EMPTY, HEIR, ["b", []]] as const) cluster.apply(change);
  cluster.feed.take();
  cluster.apply(RUNNING);
  assert.deepEqual(cluster.feed.take(), [owned(X)]);
});

test("a new AddressFeed repeats the addresses of young pods until they are five minutes old", async () => {
  const cluster = new Cluster();
  const { clock, feed } = cluster;
  cluster.apply(["young", [Y]], 4 * MINUTE_MS);
  cluster.apply(["old", [X]], 6 * MINUTE_MS);
  feed.onInSync();
  assert.deepEqual([feed.take(), feed.recent()], [[], [owned(Y)]]);
  await clock.advance(MINUTE_MS + 1);
  assert.deepEqual([feed.recent(), feed.mayHaveRecent], [[], false]);
});
