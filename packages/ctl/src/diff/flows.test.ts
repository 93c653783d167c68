import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { EndpointClass } from "./endpoint-classes.ts";
import { countFlows, flowsOf } from "./flows.ts";
import type { Traffic } from "./traffic.ts";

const OTHER = { name: "other", end: { address: "10.0.0.2" } };

const endpointClass: fc.Arbitrary<EndpointClass> = fc
  .record({
    families: fc.subarray([4, 6] as const),
    affectedDirections: fc.subarray(["ingress", "egress"] as const),
    hasOther: fc.boolean(),
  })
  .map(({ families, affectedDirections, hasOther }) => ({
    name: "one",
    end: { address: "10.0.0.1" },
    ...(hasOther && { other: OTHER }),
    count: hasOther ? 2 : 1,
    families,
    affectedDirections,
    policyNames: [],
  }));

test("countFlows() equals the number of flows that flowsOf() yields", () => {
  fc.assert(
    fc.property(fc.array(endpointClass, { maxLength: 12 }), fc.nat({ max: 4 }), (endpoints, kinds) => {
      const traffic = Array.from({ length: kinds }, (_, i): Traffic => ({ protocol: i }));
      assert.equal(countFlows(endpoints, kinds), [...flowsOf(endpoints, traffic)].length);
    }),
  );
});

test("countFlows() handles more flows than could be enumerated", () => {
  const end: EndpointClass = {
    name: "one",
    end: { address: "10.0.0.1" },
    count: 1,
    families: [4, 6],
    affectedDirections: ["egress"],
    policyNames: [],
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
