import assert from "node:assert/strict";
import { test } from "node:test";
import { errorAt } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { ItemProblems } from "./item-problems.ts";

test("a namespace with many invalid objects does not hide those of another", () => {
  const problems = new ItemProblems(new ManualClock(), undefined, () => {});
  for (let i = 0; i <= 2000; i++) {
    const item = {
      kind: "NetworkSet",
      namespace: i < 2000 ? "guest" : "shop",
      name: `s${i}`,
      value: undefined,
      revision: "1",
    } as const;
    problems.set(item, { updates: [], issues: [errorAt([], "Invalid")] });
  }
  const listed = problems.list();
  assert.deepEqual([problems.invalidItems()?.items, listed.length, listed[1]?.namespace], [2001, 1000, "shop"]);
});
