import assert from "node:assert/strict";
import { test } from "node:test";
import type { ObservedFlow } from "@bulrush/dataplane";
import { DenialCounter } from "./denial-counter.ts";

const flow = (workload: string | undefined, policy: string, verdict = "deny") =>
  ({ workload, decision: { verdict, policy } }) as ObservedFlow;

test("counts denials by namespace and policy, and forgets a series after a day without one", () => {
  const counter = new DenialCounter();
  counter.add(flow("shop/db", ""), 2, 0);
  counter.add(flow("shop/web", ""), 3, 1);
  counter.add(flow("shop/web", "", "allow"), 7, 1);
  counter.add({ ...flow("shop/web", ""), isOngoing: true }, 7, 1);
  counter.add(flow(undefined, "GlobalNetworkPolicy/ssh"), 1, 0);
  const shop = [{ namespace: "shop", policy: "(default deny)" }, 5];
  assert.deepEqual(counter.collect(1), [shop, [{ namespace: "", policy: "GlobalNetworkPolicy/ssh" }, 1]]);
  assert.deepEqual(counter.collect(86_400_001), [shop]);
});

test("bounds the series and keeps the total", () => {
  const counter = new DenialCounter();
  for (let index = 0; index < 200 * 50; index++) counter.add(flow(`ns${index % 200}/a`, `policy${index}`), 1, 0);
  const samples = counter.collect(0);
  assert.equal(samples.length, 101 * 21);
  assert.equal(
    samples.reduce((sum, [, count]) => sum + count, 0),
    10_000,
  );
});
