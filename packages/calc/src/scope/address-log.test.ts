import assert from "node:assert/strict";
import { test } from "node:test";
import type { KV } from "@bulrush/proto";
import { update, workload } from "../testing/index.ts";
import { AddressLog } from "./address-log.ts";

function pod(name: string, address: string, revision: number): KV {
  const { key, value } = workload(name, { ipv4_nets: [`${address}/32`] }, "c");
  return { path: update(key, value).path, value, revision: String(revision), updateType: "new" };
}

const [WEB, JOB] = [pod("web", "10.0.0.1", 3), pod("job", "10.0.0.2", 8)];
const ANY = { address: "*", isOwned: true };

/** A log whose initial list at revision 10 had both pods. */
function listed(pods: readonly KV[] = [JOB, WEB]): AddressLog {
  const log = new AddressLog();
  for (const each of pods) log.onWorkload(undefined, each, undefined);
  log.finishInitialSync();
  log.advance(10);
  return log;
}

function remove(log: AddressLog, old: KV, revision: number): void {
  log.onWorkload(old, { ...old, value: undefined, revision: String(revision) }, 0);
  log.advance(revision);
}

test("replays the releases after a pod revision, however late a replica saw them", () => {
  const log = listed();
  remove(log, WEB, 11);
  remove(log, JOB, 12);
  log.take(1e12);
  const [web, job] = ["10.0.0.1", "10.0.0.2"].map((address) => ({ address, isOwned: false, releasedBy: "c" }));
  assert.deepEqual([log.since(10), log.since(11), log.since(12)], [[web, job], [job], []]);
});

test("assumes that only the listed pods that were written after a node's position took over an address", () => {
  const log = listed();
  assert.deepEqual([log.since(7), log.since(8)], [[{ address: "10.0.0.2", isOwned: true, releasedBy: "" }], []]);
});

test("states no position beyond a change that has not been taken", () => {
  const log = listed();
  remove(log, WEB, 11);
  assert.deepEqual(log.position?.revision, [10]);
  log.take(0);
  assert.deepEqual(log.position?.revision, [11]);
});

test("reports an incomplete history for an unknown position, and for one before what it has forgotten", () => {
  const log = listed(Array.from({ length: 32_770 }, (_, i) => pod(`p${i}`, `10.1.${i >> 8}.${i & 255}`, 100 + i)));
  assert.deepEqual([log.since("unknown"), log.since(100).at(-1), log.since(101).length], [[ANY], ANY, 32_768]);
});

test("forgets the revisions of a datastore that was restored", () => {
  const log = listed();
  remove(log, WEB, 50);
  log.advance(20);
  log.take(0);
  assert.deepEqual([log.since(19).map(({ address }) => address), log.since(20)], [["10.0.0.1", "*"], []]);
});
