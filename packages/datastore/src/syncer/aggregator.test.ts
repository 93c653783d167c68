import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundedQueue } from "@bulrush/base";
import type { SyncStatus, Update } from "@bulrush/model";
import { Aggregator, type Result, RESULTS_QUEUE_CAPACITY } from "./aggregator.ts";

function update(name: string): Update {
  const path = `/calico/v1/config/${name}`;
  return { key: { type: "GlobalConfig", name }, path, value: "v", revision: "1", type: "new" };
}

/** Runs an Aggregator on a prefilled queue and returns the statuses and batch sizes that it emits. */
async function aggregate(caches: number, results: readonly Result[]): Promise<(SyncStatus | number)[]> {
  const out: (SyncStatus | number)[] = [];
  const queue = new BoundedQueue<Result>(RESULTS_QUEUE_CAPACITY);
  const ends = Array.from({ length: caches }, (): Result => ({ type: "end" }));
  for (const result of [...results, ...ends]) queue.push(result);
  const aggregator = new Aggregator(caches, queue, {
    onStatusUpdated: (status) => void out.push(status),
    onUpdates: (updates) => void out.push(updates.length),
  });
  await aggregator.run();
  return out;
}

const status = (cache: number, syncStatus: SyncStatus): Result => ({ type: "status", cache, status: syncStatus });
const updates = (...names: string[]): Result => ({ type: "updates", updates: names.map(update) });

const ROWS: readonly [title: string, caches: number, results: readonly Result[], out: (SyncStatus | number)[]][] = [
  ["never reports in-sync without caches", 0, [], ["wait-for-ready"]],
  ["reports the initial status before any result", 1, [], ["wait-for-ready"]],
  [
    "reports in-sync or wait-for-ready only when all caches agree, and resync otherwise",
    2,
    [
      status(0, "resync"),
      status(0, "in-sync"),
      status(1, "in-sync"),
      status(1, "wait-for-ready"),
      status(0, "wait-for-ready"),
      status(0, "in-sync"),
      status(1, "in-sync"),
    ],
    ["wait-for-ready", "resync", "in-sync", "resync", "wait-for-ready", "resync", "in-sync"],
  ],
  [
    "does not split a batch when the combined status is unchanged",
    2,
    [status(0, "resync"), updates("a"), status(1, "resync"), updates("b", "c")],
    ["wait-for-ready", "resync", 3],
  ],
  [
    "flushes pending updates before a status change",
    1,
    [status(0, "resync"), updates("a", "b"), status(0, "in-sync"), updates("c")],
    ["wait-for-ready", "resync", 2, "in-sync", 1],
  ],
  [
    "limits a batch to 1,001 results",
    1,
    [status(0, "resync"), ...Array.from({ length: 1500 }, (_, i) => updates(`n${i}`))],
    // A batch holds 1,001 results. The first batch has the status change and therefore only 1,000 updates.
    ["wait-for-ready", "resync", 1000, 500],
  ],
];
for (const [title, caches, results, out] of ROWS) {
  test(`Aggregator ${title}`, async () => {
    assert.deepEqual(await aggregate(caches, results), out);
  });
}
