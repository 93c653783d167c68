/** Checks the ClusterNetworkPolicy cases with `explain`. `npm run e2e -- cluster` checks them with real packets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { withBuiltIn } from "../../harness/lab/built-in.ts";
import { FlowEvaluator } from "../../harness/lab/verdicts.ts";
import { cellsOfCase, gridResources, loadClusterPolicyCases } from "../../harness/oracles/cluster-policy-cases.ts";

const CASES = loadClusterPolicyCases();

test("at least 40 uniquely named cases cover the ClusterNetworkPolicy features", () => {
  assert.ok(CASES.length >= 40);
  assert.equal(new Set(CASES.map(({ name }) => name)).size, CASES.length);
  const text = JSON.stringify(CASES);
  const features = ["Admin", "Baseline", "Accept", "Deny", "Pass", "networks", "destinationNamedPort", "range", "pods"];
  for (const feature of [...features, "namespaces", "matchExpressions", "egress", "ingress"])
    assert.ok(text.includes(`"${feature}"`), feature);
});

test("cellsOfCase() returns each flow once and rejects malformed or unmatched patterns", () => {
  const cells = cellsOfCase({ name: "n", objects: [], denied: ["x/* -> y/a,z/b TCP/80"] });
  assert.equal(cells.length, 9 * 8 * 6);
  assert.equal(cells.filter(({ connects }) => !connects).length, 3 * 2);
  assert.throws(() => cellsOfCase({ name: "n", objects: [], denied: ["w/a -> x/b"] }), /matches no flow/);
  assert.throws(() => cellsOfCase({ name: "n", objects: [], denied: ["x/a to x/b"] }), /expected FROM/);
});

for (const testCase of CASES) {
  test(testCase.name, () => {
    const { updates, problems } = convertResources(withBuiltIn([...gridResources(), ...testCase.objects]));
    assert.deepEqual(problems, []);
    const evaluator = new FlowEvaluator();
    evaluator.update(updates);
    for (const { from, to, protocol, port, connects } of cellsOfCase(testCase)) {
      const flow = { source: { workload: from }, destination: { workload: to }, protocol, port };
      const { verdict } = evaluator.explain({ ...flow, ipVersion: 4 });
      assert.equal(verdict, connects ? "allow" : "deny", `${from} -> ${to} ${protocol}/${port}`);
    }
  });
}
