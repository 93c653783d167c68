import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { RestoreDetector } from "./restore-detector.ts";
import { PROBE_INTERVAL_MS } from "./timing.ts";
import { WatchTrust } from "./watch-trust.ts";

/** Creates the detector of a silent watch at revision 100, on a datastore that is at revision `current`. */
function setUp(current: string) {
  const clock = new ManualClock();
  const trust = new WatchTrust();
  let ended = 0;
  const detector: RestoreDetector = new RestoreDetector({
    kind: "Tier",
    isDispensable: false,
    driver: { type: "kubernetes", probe: async () => current },
    loop: {
      position: () => ({ phase: "watching", revision: [100n], silentSinceMs: -Infinity }),
      endWatch: () => void ended++,
      onProbed() {},
    },
    trust,
    peers: () => [detector],
    clock,
    logger: undefined,
    signal: new AbortController().signal,
  });
  return { detector, trust, clock, ended: () => ended };
}

test("asks for a list only if the datastore's revision has gone back", async () => {
  for (const [current, isRestored] of [
    ["99", true],
    ["100", false],
    ["opaque", false],
  ] as const) {
    const { detector, trust, clock, ended } = setUp(current);
    void detector.keepProbing();
    await clock.advance(PROBE_INTERVAL_MS + 1);
    assert.deepEqual([trust.needsList, ended()], [isRestored, Number(isRestored)], current);
  }
});

test("admits a client whose revision the datastore has not reached", async () => {
  const { detector, clock } = setUp("100");
  const sinceMs = clock.monotonicMs();
  assert.equal(detector.verifyRevision([200n], sinceMs), false);
  await clock.advance(1);
  assert.equal(detector.verifyRevision([200n], sinceMs), true);
});

test("a client that caused a list in vain causes no other until the connection is lost", async () => {
  const { detector, trust, clock, ended } = setUp("300");
  const sinceMs = clock.monotonicMs();
  detector.verifyRevision([200n], sinceMs);
  await clock.advance(1);
  detector.verifyRevision([200n], sinceMs);
  assert.deepEqual([ended(), trust.isCheckingWatch], [1, true]);
  trust.onListed();
  assert.equal(trust.judgeWatch(false), false);
  detector.verifyRevision([200n], sinceMs);
  assert.equal(ended(), 1);
  trust.onDisconnected();
  detector.verifyRevision([200n], sinceMs);
  assert.deepEqual([ended(), trust.judgeWatch(true)], [2, true]);
});
