import assert from "node:assert/strict";
import { test } from "node:test";
import { MIXES } from "./mixes.ts";
import { CHURN_GROUP } from "./testbed.ts";
import { countsOf, SIZES, Workload } from "./workload.ts";

for (const [name, mixOf] of Object.entries(MIXES))
  test(`the ${name} mix has the pods of its size, distinct objects, and enough pods to churn`, () => {
    const workload = new Workload(SIZES.small, mixOf(SIZES.small));
    assert.equal(workload.pods.length, 150);
    assert.equal(workload.pods.filter(({ node }) => node === 0).length, 30);
    const keys = [...workload.all()].map(([key]) => key);
    assert.equal(new Set(keys).size, keys.length);
    const remote = workload.pods.filter(({ node }) => node !== 0);
    const admitted = remote.filter(({ namespace }) => namespace === workload.admittedNamespace).length;
    assert.ok(admitted > CHURN_GROUP && remote.length - admitted > CHURN_GROUP + 1, `${admitted} of ${remote.length}`);
  });

test("the tenant mix has the surveyed shares of policies at full scale", () => {
  const { apps, objects } = MIXES.tenant(SIZES.full);
  const pods = apps.reduce((sum, { replicas }) => sum + (replicas === "one per node" ? 5000 : replicas), 0);
  assert.equal(pods, countsOf(SIZES.full).pods);
  const count = (pattern: string): number => objects.filter(([key]) => new RegExp(pattern).test(key)).length;
  const tenants = count("/namespaces/team-");
  for (const [policy, percent] of Object.entries({ own: 100, ingress: 100, partner: 18, monitoring: 7, egress: 25 })) {
    const actual = (100 * count(`/networkpolicies/team-\\d+/${policy}$`)) / tenants;
    assert.ok(Math.abs(actual - percent) < 2, `${actual}% of the tenants have the policy "${policy}"`);
  }
});
