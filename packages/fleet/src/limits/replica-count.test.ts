import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { replicaCount } from "./replica-count.ts";

test("replicaCount() follows the table of the sizing guide", () => {
  const counts = [0, 1, 2, 4, 5, 399, 400, 600, 1000, 5000].map((nodes) => replicaCount(nodes));
  assert.deepEqual(counts, [1, 1, 2, 2, 3, 3, 4, 5, 7, 27]);
});

test("replicaCount() holds every connection with one replica down, unless no replica can be added", () => {
  const upTo = (max: number): fc.Arbitrary<number> => fc.integer({ min: 1, max });
  fc.assert(
    fc.property(upTo(5000), upTo(4), upTo(1000), (nodes, types, upper) => {
      const replicas = replicaCount(nodes, types, upper);
      const most = Math.min(nodes, 200);
      assert.ok(replicas <= most);
      assert.ok(replicas === most || (replicas - 1) * upper >= nodes * types);
    }),
  );
});
