import assert from "node:assert/strict";
import { test } from "node:test";
import { KindProgress } from "./kind-progress.ts";

/** Profiles, of which a Namespace was written at 3 and a ServiceAccount at 7. */
function listedProfiles(revision: string, throttled: readonly string[] = []): KindProgress {
  const progress = new KindProgress({ kind: "Profile", count: () => 2, throttled: () => throttled });
  progress.onListRequested();
  progress.onListStarted();
  progress.onListed("3", 0);
  progress.onListed("7", 1);
  progress.onListFinished(revision);
  return progress;
}

test("an event of one resource type does not hide a change that the other type's watch has missed", () => {
  const [current, hung] = [listedProfiles("10/11"), listedProfiles("10/11")];
  current.onEvent("written", "12/11");
  current.onEvent("written", "12/20");
  hung.onEvent("written", "10/20");
  assert.deepEqual(current.position, {
    kind: "Profile",
    revision: [12n, 20n],
    digest: { count: 2, modified: [12n, 20n] },
  });
  assert.deepEqual([hung.hasReached([12n, 20n]), hung.hasSameItems(current.position)], [false, false]);
  assert.equal(hung.hasSameItems(listedProfiles("30/31").position), true);
});

test("a guard fires only for a change of a resource type that is behind it", () => {
  const progress = listedProfiles("10/11");
  let calls = 0;
  progress.guard([30n, 31n], () => calls++);
  progress.onEvent("bookmark", "15/11");
  progress.onEvent("written", "15/40");
  assert.equal(calls, 0);
  progress.onEvent("deleted", "30/40");
  assert.equal(calls, 1);
});

test("a guard fires for a list that was requested before it, and not for a later one", () => {
  const progress = listedProfiles("10/11");
  const calls: string[] = [];
  progress.guard([30n, 31n], () => calls.push("before"));
  progress.onListRequested();
  progress.guard([30n, 31n], () => calls.push("during"));
  progress.onListStarted();
  assert.deepEqual(calls, ["during"]);
});

test("a list in progress has no digest, and its position covers the items so far", () => {
  const progress = listedProfiles("10/11");
  progress.onListStarted();
  progress.onListed("25", 1);
  assert.deepEqual(
    [progress.position, progress.hasReached([10n, 12n])],
    [{ kind: "Profile", revision: [10n, 25n] }, false],
  );
});

test("the position stays below a throttled event until a later one is applied", () => {
  const progress = listedProfiles("10/11", ["11/15"]);
  progress.onEvent("written", "11/15");
  assert.deepEqual(progress.position, { kind: "Profile", revision: [10n, 14n] });
  progress.onEvent("written", "11/16");
  progress.onApplied("11/16");
  assert.deepEqual([progress.position.revision, progress.hasReached([10n, 15n])], [[11n, 16n], false]);
});

test("adjacent revisions of 19 digits stay distinct", () => {
  const progress = listedProfiles("1750000000000000001/1750000000000000001");
  assert.equal(progress.hasReached([1_750_000_000_000_000_001n]), true);
  assert.equal(progress.hasReached([1_750_000_000_000_000_002n]), false);
});

test("a throttled event whose revision is not decimal delays no client", () => {
  const progress = listedProfiles("ab/cd", ["ef/cd"]);
  assert.deepEqual([progress.position.revision, progress.hasReached([0n, 0n])], [[0n, 0n], true]);
});
