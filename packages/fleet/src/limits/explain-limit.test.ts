import assert from "node:assert/strict";
import { test } from "node:test";
import { explainFailover, explainLimit, explainMoves } from "./explain-limit.ts";
import type { FleetLimits } from "./fleet-limits.ts";

const INPUTS = { connections: 60, typhas: 3, nodes: 60, syncerTypes: 1, lower: 1, upper: 10_000 };

test("explainLimit() shows the numbers that produce the limit", () => {
  const cases = [
    [{}, "1 + floor(1.2 * 60 nodes / (3 replicas - 1)) = 37"],
    [{ syncerTypes: 3 }, "3 streams per node * (1 + floor(1.2 * 60 nodes / (3 replicas - 1))) = 111"],
    [{ nodes: 2, typhas: 2, connections: 62 }, "1 + floor(1.2 * 62 connections / (2 replicas - 1)) = 75"],
    [{ lower: 50 }, "1 + floor(1.2 * 60 nodes / (3 replicas - 1)) = 37, raised to the lower bound"],
    [{ upper: 32 }, "1 + floor(1.2 * 60 nodes / (3 replicas - 1)) = 37, lowered to the upper bound"],
    [{ typhas: 1 }, "the upper bound, because no other replica can take clients"],
  ] as const;
  for (const [change, text] of cases) assert.equal(explainLimit({ ...INPUTS, ...change }), text);
});

test("explainMoves() names the rule that moves clients", () => {
  const cases = [
    [[20, 20, 20], true, /^nothing, because the load is even$/],
    [[30, 30, 0], true, /^the even spread moves about \d+ connections$/],
    [[60, 0, 0], true, /^the limit moves 23 connections, and the even spread about \d+ more$/],
    [[60, 0, 0], false, /^the limit moves 23 connections$/],
    [[30, 30, 0], false, /^nothing, because no replica is over the limit/],
    [[40, 37, 37], true, /^nothing, because no replica has room$/],
  ] as const;
  for (const [streams, rebalanceBelowLimit, text] of cases) {
    const status = { balance: { settings: { rebalanceBelowLimit } } } as FleetLimits["status"];
    assert.match(explainMoves({ typhas: [], inputs: INPUTS, status, streams, draining: 0, rejected: 0 }), text);
  }
});

test("a fleet survives the loss of a replica if the others' upper bounds hold every connection", () => {
  const changes = [{ upper: 30 }, { upper: 29 }, { typhas: 1 }];
  assert.deepEqual(
    changes.map((change) => explainFailover({ ...INPUTS, ...change }).survives),
    [true, false, false],
  );
});
