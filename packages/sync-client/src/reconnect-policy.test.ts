import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, testRandom } from "@bulrush/testkit";
import { SyncClientError } from "./errors.ts";
import { formatServerAddress, parseServerAddress, type ServerAddress } from "./server-address.ts";
import { ReconnectPolicy } from "./reconnect-policy.ts";

const [A, B, C, D] = ["a:1", "b:1", "c:1", "d:1"].map((text) => parseServerAddress(text)) as [
  ServerAddress,
  ServerAddress,
  ServerAddress,
  ServerAddress,
];
const LOST = new SyncClientError("SYNC_CLIENT_CLOSED", "lost");

function rejected(retryAfterMs: number, ...peers: readonly unknown[]): SyncClientError {
  return new SyncClientError("SYNC_CLIENT_REJECTED", "full", { data: { retryAfterMs, peers } });
}

function createPolicy(known: readonly ServerAddress[], clock = new ManualClock()): ReconnectPolicy {
  const random = (): number => 0.5;
  return new ReconnectPolicy({ clock, random, backoffInitialMs: 500, backoffMaxMs: 4000, knownServers: () => known });
}

/** Returns the reconnect policy's next choice of server as a string: an address, "wait MS" or "none". */
function describeNext(policy: ReconnectPolicy, ...except: readonly ServerAddress[]): string {
  const pick = policy.next(except);
  if (pick.type === "server") return formatServerAddress(pick.address);
  return pick.type === "wait" ? `wait ${pick.waitMs}` : "none";
}

test("ReconnectPolicy tries untried servers quickly and then backs off exponentially", () => {
  const policy = createPolicy([A, B]);
  const delays: number[] = [];
  for (let i = 0; i < 8; i++) {
    const pick = policy.next();
    assert.equal(pick.type, "server");
    if (pick.type === "server") delays.push(policy.delayAfter(pick.address, LOST, false));
  }
  // The delay is 75 ms while a server is untried and there have been fewer than six failures. Otherwise the backoff
  // doubles from 500 ms, and jitter subtracts 25%.
  assert.deepEqual(delays, [75, 375, 75, 750, 75, 1500, 3000, 3000]);
});

test("ReconnectPolicy resets the backoff after a stable stream", () => {
  const policy = createPolicy([A]);
  policy.next();
  assert.equal(policy.delayAfter(A, LOST, false), 375);
  assert.equal(policy.delayAfter(A, LOST, false), 750);
  assert.equal(policy.delayAfter(A, LOST, true), 375);
});

for (const [reject, delays] of [
  ["not-in-sync", [375, 375, 375]],
  ["too-many-connections", [375, 375, 375]],
  ["identity", [375, 750, 1500]],
] as const)
  test(`ReconnectPolicy waits ${delays.join(", ")} ms after repeated ${reject} rejects`, () => {
    const policy = createPolicy([A]);
    policy.next();
    const error = new SyncClientError("SYNC_CLIENT_REJECTED", "no", { data: { reject } });
    assert.deepEqual(
      delays.map(() => policy.delayAfter(A, error, false)),
      delays,
    );
  });

test("ReconnectPolicy honors retryAfterMs up to ten minutes and prefers the suggested peers", () => {
  const clock = new ManualClock();
  const policy = createPolicy([A, B, C], clock);
  policy.applyHints(A, rejected(5000, "d:1", "not an address", 7, "b:1"));
  assert.deepEqual([describeNext(policy), describeNext(policy), describeNext(policy)], ["d:1", "b:1", "c:1"]);
  assert.equal(describeNext(policy, B, C), "wait 5000");
  policy.applyHints(A, rejected(3_600_000));
  assert.equal(describeNext(policy, B, C), "wait 600000");
  assert.equal(describeNext(policy, A, B, C, D), "none");
});

test("ReconnectPolicy takes no retry hints from errors other than a reject or goodbye", () => {
  const policy = createPolicy([A]);
  policy.applyHints(A, new Error("refused"));
  assert.equal(describeNext(policy), "a:1");
  assert.equal(policy.delayWithoutServers(), 375);
});

test("ReconnectPolicy dials a stopped server at least every 20 s while the others are full", async () => {
  const clock = new ManualClock();
  const backoff = { backoffInitialMs: 500, backoffMaxMs: 30_000 };
  const policy = new ReconnectPolicy({ clock, random: testRandom, ...backoff, knownServers: () => [A, B, C] });
  const data = { reject: "too-many-connections", retryAfterMs: 10_000 };
  const full = new SyncClientError("SYNC_CLIENT_REJECTED", "full", { data });
  let dialedAtMs = clock.monotonicMs();
  for (let i = 0; i < 200; i++) {
    const pick = policy.next();
    assert.ok(pick.type === "server");
    assert.ok(clock.monotonicMs() - dialedAtMs <= 20_000);
    if (pick.address === C) dialedAtMs = clock.monotonicMs();
    await clock.advance(policy.delayAfter(pick.address, pick.address === C ? LOST : full, false));
  }
});
