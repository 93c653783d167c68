import assert from "node:assert/strict";
import { it } from "node:test";
import type { PortRange } from "@bulrush/proto";
import fc from "fast-check";
import { mergePorts } from "./port-match.ts";

const ranges = fc.array(
  fc
    .tuple(fc.integer({ min: 0, max: 60 }), fc.integer({ min: 0, max: 20 }))
    .map(([first, length]): PortRange => ({ first, last: first + length })),
  { maxLength: 40 },
);

const covers = (list: readonly PortRange[], port: number): boolean =>
  list.some(({ first, last }) => first <= port && port <= last);

it("mergePorts() covers the same ports, ascending and without overlaps", () => {
  fc.assert(
    fc.property(ranges, (list) => {
      const merged = mergePorts(list);
      for (let port = 0; port <= 90; port++) assert.equal(covers(merged, port), covers(list, port));
      for (const [i, { first }] of merged.entries()) {
        const before = merged[i - 1];
        assert.ok(before === undefined || before.last < first);
      }
    }),
  );
});
