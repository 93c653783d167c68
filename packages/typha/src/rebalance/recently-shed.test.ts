import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentlyShed } from "./recently-shed.ts";

const MINUTE = 60_000;

test("RecentlyShed expires entries after ten minutes", () => {
  const recent = new RecentlyShed();
  recent.add("a", 0);
  recent.add("b", MINUTE);
  assert.deepEqual([recent.has("a", 10 * MINUTE), recent.has("a", 10 * MINUTE + 1)], [true, false]);
  assert.deepEqual([recent.has("b", 11 * MINUTE), recent.has("c", 0)], [true, false]);
});

test("RecentlyShed counts clients that reconnected after being shed", () => {
  const recent = new RecentlyShed();
  recent.add("back", 1000);
  recent.add("leaving", 1000);
  recent.add("long ago", 1000);
  const streams = [
    { clientId: "back", connectedAtMs: 2000 },
    // This client was shed but has not disconnected yet.
    { clientId: "leaving", connectedAtMs: 500 },
    { clientId: "never", connectedAtMs: 3000 },
  ];
  assert.equal(recent.countReconnected(streams, 4000), 1);
  assert.equal(recent.countReconnected([{ clientId: "long ago", connectedAtMs: 2000 }], 11 * MINUTE), 0);
});
