import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeIdentity } from "@bulrush/server-runtime";
import { ManualClock } from "@bulrush/testkit";
import { awaitIdentity } from "./await-identity.ts";

const BUSY = { refusal: "busy", isTransient: true };
const INVALID = { refusal: "invalid", isTransient: false };

const CASES: readonly [title: string, answers: NodeIdentity[], destroyed: boolean, NodeIdentity, reviews: number][] = [
  ["waits for a busy review", [BUSY, BUSY, { node: "a" }], false, { node: "a" }, 3],
  ["does not repeat a refusal", [INVALID], false, INVALID, 1],
  ["gives up after 5 s", [], false, BUSY, 11],
  ["stops when the client has left", [], true, BUSY, 1],
];
for (const [title, answers, destroyed, expected, expectedReviews] of CASES)
  test(`awaitIdentity() ${title}`, async () => {
    const clock = new ManualClock();
    let reviews = 0;
    const identity = awaitIdentity(async () => answers[reviews++] ?? BUSY, { destroyed }, clock);
    await clock.advance(0);
    await clock.advance(10_000);
    assert.deepEqual([await identity, reviews], [expected, expectedReviews]);
  });
