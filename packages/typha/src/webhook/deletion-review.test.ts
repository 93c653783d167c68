import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { reviewDeletion } from "./deletion-review.ts";

type Sources = Parameters<typeof reviewDeletion>[1];

/** Reviews the deletion of a tier whose 50 policies are deleted, if each hurried batch delivers `batch` of those events. */
async function review(batch: number, signal: AbortSignal): Promise<string | undefined> {
  const [clock, count] = [new ManualClock(), { enforced: 50, staged: 0 }];
  const pipeline = {
    isLocked: false,
    tiers: { counts: new Map([["team", count]]) },
    backlogs: () => (count.enforced > 0 ? [{ kind: "NetworkPolicy" }] : []),
    hurry: () => (count.enforced -= batch),
  } as unknown as Sources["pipeline"];
  const tier = { apiVersion: "projectcalico.org/v3", kind: "Tier", metadata: { name: "team" } };
  const result = reviewDeletion(tier, { clock, pipeline }, signal);
  await clock.advance(0);
  await clock.advance(1000);
  return result;
}

test("a tier can be deleted while the deletions of its policies are throttled", async (t) => {
  assert.equal(await review(10, t.signal), undefined);
});

test("a Typha that stays behind says so, and does not advise forcing the deletion", async (t) => {
  const refusal = (await review(0, t.signal)) ?? "";
  assert.match(refusal, /^Typha is still reading/);
  assert.doesNotMatch(refusal, /force/);
});
