import assert from "node:assert/strict";
import { test } from "node:test";
import type { Claim } from "./precedence.ts";
import { RangeTable } from "./range-table.ts";

const RANGES = 200;

for (const [age, createdAtMs, granted] of [
  ["older", 1, 1],
  ["newer", 3, RANGES],
] as const)
  test(`decides each range a few times if the range that covers them all is ${age}`, { timeout: 30_000 }, () => {
    const table = new RangeTable();
    let decisions = 0;
    const add = (node: string, text: string, createdAtMs: number): Claim => {
      const claim = { claimant: { node, createdAtMs }, text, outcome: "lost" } as Claim;
      table.add(claim);
      table.settle(claim, (decided, outcome) => {
        decided.outcome = outcome;
        decisions++;
      });
      return claim;
    };
    const claims = [add("x", "0.0.0.0/0", createdAtMs)];
    for (let i = 0; i < RANGES; i++) claims.push(add(`n${i}`, `10.0.${i}.0/24`, 2));
    assert.equal(claims.filter(({ outcome }) => outcome === "granted").length, granted);
    assert.ok(decisions < 4 * RANGES, `${decisions} decisions`);
  });
