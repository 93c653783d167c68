import assert from "node:assert/strict";
import { test } from "node:test";
import type { Traffic } from "@bulrush/explain";
import fc from "fast-check";
import type { EndpointClass } from "./compared-classes.ts";
import { countFlows, flowsOf } from "./flows.ts";

const OTHER = { name: "other", ends: [undefined, undefined] } as const;

const endpointClass: fc.Arbitrary<EndpointClass> = fc
  .record({
    families: fc.subarray([4, 6] as const),
    affectedDirections: fc.subarray(["ingress", "egress"] as const),
    hasOther: fc.boolean(),
    isDomain: fc.boolean(),
  })
  .map(({ families, affectedDirections, hasOther, isDomain }) => ({
    name: "one",
    ends: OTHER.ends,
    ...(hasOther && { other: OTHER }),
    count: hasOther ? 2 : 1,
    families,
    affectedDirections,
    isDestinationOnly: isDomain && affectedDirections.length === 0,
    members: [],
  }));

test("countFlows() equals the number of flows that flowsOf() yields", () => {
  fc.assert(
    fc.property(fc.array(endpointClass, { maxLength: 12 }), fc.nat({ max: 4 }), (endpoints, kinds) => {
      const traffic = Array.from({ length: kinds }, (): Traffic => ({ protocol: "tcp" }));
      assert.equal(countFlows(endpoints, kinds), [...flowsOf(endpoints, traffic)].length);
    }),
  );
});

test("countFlows() handles more flows than could be enumerated", () => {
  const end: EndpointClass = {
    name: "one",
    ends: OTHER.ends,
    count: 1,
    families: [4, 6],
    affectedDirections: ["egress"],
    members: [],
  };
  // 20,000 groups of equivalent endpoints, in every ordered pair, with two IP versions and 1,500 kinds of traffic.
  assert.equal(
    countFlows(
      Array.from({ length: 20_000 }, () => end),
      1500,
    ),
    20_000 * 19_999 * 2 * 1500,
  );
});
