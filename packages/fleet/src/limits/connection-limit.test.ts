import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { connectionLimit } from "./connection-limit.ts";
import type { ConnectionLimit } from "@bulrush/proto/admin";

const DEFAULTS = { syncerTypes: 4, lower: 400, upper: 10_000 };
const NARROW = { syncerTypes: 3, lower: 11, upper: 101 };

const rows: readonly [
  typhas: number | undefined,
  nodes: number | undefined,
  settings: { readonly syncerTypes: number; readonly lower: number; readonly upper: number },
  limit: number,
  reason: ConnectionLimit["reason"],
][] = [
  [2, 50, DEFAULTS, 400, "configured lower limit"],
  [3, 100, DEFAULTS, 400, "configured lower limit"],
  [3, 200, DEFAULTS, 484, "fraction+20%"],
  [7, 1000, DEFAULTS, 804, "fraction+20%"],
  [20, 3600, DEFAULTS, 912, "fraction+20%"],
  [0, 3600, DEFAULTS, 10_000, "lone typha"],
  [1, 3600, DEFAULTS, 10_000, "lone typha"],
  // With two replicas, the computed connection limit first exceeds the configured minimum at 84 nodes: 4 * (1 +
  // floor(1.2 * 84)) = 404.
  [2, 83, DEFAULTS, 400, "configured lower limit"],
  [2, 84, DEFAULTS, 404, "fraction+20%"],
  [2, 0, DEFAULTS, 400, "configured lower limit"],
  [2, 5000, DEFAULTS, 10_000, "configured upper limit"],
  [undefined, 100, DEFAULTS, 10_000, "error"],
  [5, undefined, DEFAULTS, 10_000, "error"],
  [1, undefined, DEFAULTS, 10_000, "error"],
  [1, 10, NARROW, 101, "lone typha"],
  [10, 10, NARROW, 11, "configured lower limit"],
  [10, 500, NARROW, 101, "configured upper limit"],
  [2, 500, NARROW, 101, "configured upper limit"],
  [5, 100, NARROW, 93, "fraction+20%"],
  [5, 200, NARROW, 101, "configured upper limit"],
  [undefined, undefined, NARROW, 101, "error"],
  [3, 100, { ...NARROW, lower: 200 }, 101, "configured upper limit"],
  // Assuming three streams per node instead of four puts the limit below the actual mean of 400 per replica.
  [20, 2000, { ...DEFAULTS, syncerTypes: 3, lower: 1 }, 381, "fraction+20%"],
  [7, 1000, { ...DEFAULTS, syncerTypes: 1, lower: 1 }, 201, "fraction+20%"],
];
for (const [typhas, nodes, settings, limit, reason] of rows) {
  const description = `${typhas ?? "?"} servers, ${nodes ?? "?"} nodes, ${JSON.stringify(settings)}`;
  test(`connectionLimit() is ${limit}, ${reason}, for ${description}`, () => {
    assert.deepEqual(connectionLimit({ typhas, nodes, ...settings }), { limit, reason });
  });
}

test("connectionLimit() is at least the mean load per replica unless the upper limit applies", () => {
  const count = fc.integer({ min: 0, max: 100_000 });
  fc.assert(
    fc.property(
      fc.integer({ min: 2, max: 200 }),
      count,
      fc.integer({ min: 1, max: 4 }),
      (typhas, nodes, syncerTypes) => {
        const connections = nodes * syncerTypes;
        const { limit } = connectionLimit({ typhas, nodes, syncerTypes, lower: 1, upper: Number.MAX_SAFE_INTEGER });
        assert.ok(Number.isSafeInteger(limit));
        assert.ok(limit >= connections / typhas, `${limit} for ${connections} on ${typhas}`);
      },
    ),
  );
});

test("connectionLimit() applies the formula to the connections once the nodes' limit cannot hold them", () => {
  const limitFor = (connections: number): number =>
    connectionLimit({ typhas: 3, nodes: 60, syncerTypes: 1, lower: 1, upper: 10_000, connections }).limit;
  // Two replicas with a limit of 37 hold 74 connections.
  assert.deepEqual([0, 60, 74, 75, 1000].map(limitFor), [37, 37, 37, 46, 601]);
});
