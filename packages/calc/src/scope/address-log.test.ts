import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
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
  assert.deepEqual(
    [log.since({ revision: [10] }), log.since({ revision: [11] }), log.since({ revision: [12] })],
    [[web, job], [job], []],
  );
});

test("assumes that only the listed pods that were written after a node's position took over an address", () => {
  const log = listed();
  assert.deepEqual(
    [log.since({ revision: [7] }), log.since({ revision: [8] })],
    [[{ address: "10.0.0.2", isOwned: true, releasedBy: "" }], []],
  );
});

const LISTS: readonly (readonly [string, readonly KV[], readonly string[]])[] = [
  ["only rewritten", [pod("web", "10.0.0.1", 20), pod("job", "10.0.0.2", 21)], []],
  ["given each other's addresses", [pod("web", "10.0.0.2", 20), pod("job", "10.0.0.1", 21)], ["10.0.0.2", "10.0.0.1"]],
  ["rewritten or added", [pod("web", "10.0.0.1", 20), JOB, pod("new", "10.0.0.3", 21)], ["10.0.0.3"]],
  ["replaced", [WEB, pod("other", "10.0.0.2", 21)], ["10.0.0.2"]],
];
for (const [title, pods, released] of LISTS)
  test(`a new replica releases ${released.length} addresses of pods that were ${title} before it started`, () => {
    const position = must(listed().position, "a position");
    const addresses = (revision: readonly number[]) =>
      listed(pods)
        .since({ ...position, revision })
        .map(({ address }) => address);
    assert.deepEqual([addresses(position.revision), addresses([])], [released, released.length > 0 ? ["*"] : []]);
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
  assert.deepEqual(
    [log.since({ revision: [] }), log.since({ revision: [100] }).at(-1), log.since({ revision: [101] }).length],
    [[ANY], ANY, 32_768],
  );
});

test("forgets the revisions of a datastore that was restored", () => {
  const log = listed();
  remove(log, WEB, 50);
  log.advance(20);
  log.take(0);
  assert.deepEqual(
    [log.since({ revision: [19] }).map(({ address }) => address), log.since({ revision: [20] })],
    [["10.0.0.1", "*"], []],
  );
});

const OLD_JOB = pod("old-job", "10.0.0.2", 2);

/** A log that has seen a restore from revision 10 to 5, which gave the job's address back to an earlier pod. */
function restored(): AddressLog {
  const log = listed();
  log.onWorkload(JOB, { ...JOB, value: undefined }, 0);
  log.onWorkload(undefined, OLD_JOB, 0);
  log.take(0);
  log.advance(5);
  return log;
}

for (const revision of [5, 10, 30])
  test(`reports an incomplete history at revision ${revision} to a node that has missed a restore`, () => {
    const before = must(listed().position, "a position");
    const log = restored();
    const after = must(log.position, "a position");
    log.advance(revision);
    assert.deepEqual(log.since(before), [ANY]);
    assert.deepEqual(log.since({ ...before, revision: [] }), [ANY]);
    assert.deepEqual(log.since(after), []);
  });

test("replays exactly again once a node's position is beyond the revisions that a restore lost", () => {
  const log = restored();
  log.advance(11);
  const position = must(log.position, "a position");
  remove(log, WEB, 12);
  log.take(0);
  assert.deepEqual(log.since(position), [{ address: "10.0.0.1", isOwned: false, releasedBy: "c" }]);
});

test("reports an incomplete history to a node that is ahead only if it knows other holders", () => {
  const ahead = { ...must(listed().position, "a position"), revision: [50] };
  assert.deepEqual(listed().since(ahead), []);
  assert.deepEqual(listed().since({ ...ahead, holders: [] }), []);
  assert.deepEqual(listed([WEB, OLD_JOB]).since(ahead), [ANY]);
});

for (const isTakenFirst of [true, false])
  test(`dates a restored pod by its list, if the change is taken ${isTakenFirst ? "before" : "after"} the list ends`, () => {
    const log = listed();
    const ahead = { ...must(log.position, "a position"), revision: [50] };
    log.onWorkload(JOB, { ...JOB, value: undefined }, 0);
    log.onWorkload(undefined, OLD_JOB, 0);
    if (isTakenFirst) log.take(0);
    // The old revision may be reported again before the list ends.
    log.advance(10);
    // The restore has bumped the datastore's revision, but not those of its objects.
    log.advance(1000);
    log.take(0);
    log.advance(1001);
    assert.deepEqual(log.since(ahead), [{ address: "10.0.0.2", isOwned: true, releasedBy: "c" }]);
    assert.deepEqual(log.since({ revision: [1000] }), []);
  });

test("replays the move of a disputed address once, to nodes before the revision that settled the dispute", () => {
  const log = listed();
  log.onWorkload(JOB, { ...JOB, value: undefined }, 0);
  log.onWorkload(undefined, OLD_JOB, 0);
  log.advance(20);
  log.take(0);
  assert.deepEqual(log.since({ revision: [15] }), [{ address: "10.0.0.2", isOwned: true, releasedBy: "c" }]);
  assert.deepEqual(log.since({ revision: [20] }), []);

  // The next change of the address has a revision of its own, and keeps it.
  log.onWorkload(OLD_JOB, { ...OLD_JOB, value: undefined, revision: "25" }, 0);
  log.advance(30);
  log.take(0);
  assert.deepEqual(log.since({ revision: [25] }), []);
});

test("does not repeat an earlier release when a pod with an old revision gains the address", () => {
  const log = listed();
  remove(log, JOB, 11);
  log.take(0);
  log.onWorkload(undefined, OLD_JOB, 0);
  log.take(0);
  log.advance(20);
  assert.deepEqual(log.since({ revision: [15] }), [{ address: "10.0.0.2", isOwned: true }]);
});
