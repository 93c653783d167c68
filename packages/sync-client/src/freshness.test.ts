import assert from "node:assert/strict";
import { test } from "node:test";
import type { Welcome } from "@bulrush/proto";
import { Freshness } from "./freshness.ts";
import { deltaOf, welcome } from "./testing/fixture.ts";

function ping(sentAtMs: number, upstreamAgeMs: number, staleSinceMs?: number): Parameters<Freshness["onPing"]>[0] {
  return { type: "ping", sentAtMs, upstreamAgeMs, sequence: 1, ...(staleSinceMs !== undefined && { staleSinceMs }) };
}

const cases: readonly [title: string, welcome: Partial<Welcome>, withoutServer: boolean, withServer: boolean][] = [
  ["a fresh server", {}, true, true],
  ["a stale server with older state", { staleSinceMs: 8999 }, false, false],
  ["a stale server with equally old state", { staleSinceMs: 9000 }, true, false],
  ["a stale server with newer state", { staleSinceMs: 9001 }, true, true],
  ["a stale server with the same epoch", { staleSinceMs: 1, epoch: "last" }, true, true],
];
for (const [title, overrides, withoutServer, withServer] of cases) {
  test(`Freshness accepts ${title}: ${withoutServer} when disconnected, ${withServer} when connected`, () => {
    const freshness = new Freshness();
    freshness.onWelcome(welcome({ epoch: "last" }));
    freshness.onPing(ping(10_000, 1000));
    freshness.onPing(ping(10_500, 5000));
    assert.equal(freshness.shouldAccept(welcome(overrides), false), withoutServer);
    assert.equal(freshness.shouldAccept(welcome(overrides), true), withServer);
  });
}

test("Freshness accepts any server initially, then none that went stale before the latest delta", () => {
  const freshness = new Freshness();
  assert.equal(freshness.shouldAccept(welcome({ staleSinceMs: 1 }), false), true);
  const delta = deltaOf(1, 2);
  if (delta.type === "delta") freshness.onDelta({ ...delta, seenAtMs: 7000 });
  assert.equal(freshness.shouldAccept(welcome({ staleSinceMs: 6999 }), false), false);
  assert.equal(freshness.shouldAccept(welcome({ staleSinceMs: 7000 }), false), true);
});

test("Freshness reports when the current server became stale", () => {
  const freshness = new Freshness();
  freshness.onPing(ping(10_000, 5000, 5000));
  assert.equal(freshness.staleSinceMs, 5000);
  freshness.onWelcome(welcome());
  assert.equal(freshness.staleSinceMs, undefined);
});
