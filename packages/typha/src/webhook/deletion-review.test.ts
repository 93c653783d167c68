import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { TierMembers } from "../pipeline/tier-members.ts";
import { reviewDeletion } from "./deletion-review.ts";

/** Reviews the deletion of the tier of the policies a and b, whose changes are both throttled. Policy c is in another tier. */
async function review(deleted: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  const [clock, tiers] = [new ManualClock(), new TierMembers()];
  for (const [name, tier] of Object.entries({ a: "team", b: "team", c: "other" })) {
    const key = { type: "Policy", kind: "NetworkPolicy", namespace: "shop", name };
    tiers.onUpdate({ key, path: name, value: { tier } } as unknown as Update);
  }
  const throttledPaths = (only?: "deletions") => new Set(only === undefined ? ["a", "b", "c"] : deleted);
  const tier = { apiVersion: "projectcalico.org/v3", kind: "Tier", metadata: { name: "team" } } as const;
  const result = reviewDeletion(tier, { clock, pipeline: { isLocked: false, tiers, throttledPaths } }, signal);
  await clock.advance(0);
  await clock.advance(1000);
  return result;
}

test("a tier can be deleted while the deletions of its policies are throttled", async (t) => {
  assert.equal(await review(["a", "b"], t.signal), undefined);
});

test("a throttled change that is no deletion, or is in another tier, does not empty a tier", async (t) => {
  assert.match((await review(["a", "c"], t.signal)) ?? "allowed", /still has 1 policy/);
});
