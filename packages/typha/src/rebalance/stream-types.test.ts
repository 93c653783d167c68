import assert from "node:assert/strict";
import { test } from "node:test";
import { StreamTypes } from "./stream-types.ts";

const MINUTE = 60_000;
const ONE = { nodeTypes: { felix: 100 } };
const TWO = { nodeTypes: { felix: 100, "tunnel-ip-allocation": 100 } };

function multipliers(...steps: readonly [minute: number, ...Parameters<StreamTypes["update"]>[0]][]): number[] {
  const types = new StreamTypes();
  return steps.map(([minute, ...loads]) => {
    types.update(loads, minute * MINUTE);
    return types.multiplier;
  });
}

test("StreamTypes counts the types of all replicas, except rare ones", () => {
  assert.deepEqual(
    multipliers([0, ONE, ONE], [1, ONE, { nodeTypes: { bgp: 1 } }], [2, ONE, { nodeTypes: { bgp: 50 } }]),
    [1, 1, 2],
  );
});

test("StreamTypes assumes every type until all replicas have responded", () => {
  assert.deepEqual(multipliers([0, ONE, undefined], [60, ONE, undefined], [61, ONE, ONE]), [4, 4, 1]);
});

test("StreamTypes uses another replica's count instead of the assumption while a third is down", () => {
  const counted = { ...ONE, syncerTypes: 1 };
  assert.deepEqual(multipliers([0, ONE, undefined, undefined], [1, ONE, counted, undefined]), [4, 1]);
});

test("StreamTypes falls only after ten minutes of lower counts", () => {
  assert.deepEqual(multipliers([0, TWO], [1, ONE], [9, TWO], [10, ONE], [19, ONE], [20, ONE]), [2, 2, 2, 2, 2, 1]);
});

test("StreamTypes does not fall while a replica is unresponsive or no node is connected", () => {
  assert.deepEqual(
    multipliers([0, TWO], [1, ONE, undefined], [60, ONE, undefined], [61, { nodeTypes: {} }], [120, { nodeTypes: {} }]),
    [2, 2, 2, 2, 2],
  );
});

test("StreamTypes adopts another replica's higher count without passing it on", () => {
  const types = new StreamTypes();
  types.update([ONE, { ...ONE, syncerTypes: 2 }], 0);
  assert.deepEqual([types.multiplier, types.counted], [2, 1]);
});
