import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { connectionLimit } from "./connection-limit.ts";
import { recommendSizing } from "./recommend-sizing.ts";

const DEFAULTS = { syncerTypes: 1, lower: 400, upper: 10_000 };

test("recommendSizing() changes only the values that are insufficient", () => {
  assert.deepEqual(recommendSizing({ ...DEFAULTS, nodes: 1000, typhas: 7 })?.helmValues, {});
  assert.deepEqual(recommendSizing({ ...DEFAULTS, nodes: 1000, typhas: 1 })?.helmValues, { "typha.replicas": 7 });
  // Six remaining replicas need 1 + floor(1.2 * 1000 / 6) connections each.
  assert.deepEqual(recommendSizing({ ...DEFAULTS, nodes: 1000, typhas: 7, lower: 1, upper: 150 })?.helmValues, {
    "typha.connectionLimit.upper": 201,
  });
  assert.equal(recommendSizing({ ...DEFAULTS, nodes: 1, typhas: 1 }), undefined);
});

test("recommendSizing() leaves capacity for every connection after the loss of one replica, and is stable", () => {
  const bound = fc.integer({ min: 1, max: 2000 });
  const inputs = fc.record({
    nodes: fc.integer({ min: 2, max: 6000 }),
    typhas: fc.nat(30),
    syncerTypes: fc.integer({ min: 1, max: 4 }),
    connections: fc.nat(30_000),
    lower: bound,
    upper: bound,
  });
  fc.assert(
    fc.property(inputs, (before) => {
      const after = { ...before, ...recommendSizing(before) };
      const load = Math.max(before.connections, before.nodes * before.syncerTypes);
      // The remaining replicas keep the old limit until they count again.
      for (const typhas of [after.typhas, after.typhas - 1])
        assert.ok(connectionLimit({ ...after, typhas }).limit * (after.typhas - 1) >= load);
      assert.deepEqual(recommendSizing(after)?.helmValues, {});
    }),
  );
});
