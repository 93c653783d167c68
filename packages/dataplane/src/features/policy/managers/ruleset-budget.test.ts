import assert from "node:assert/strict";
import { test } from "node:test";
import type { DataplaneRule, ToDataplane } from "@bulrush/proto";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../../testing/messages.ts";
import { singlePodHost } from "../../../testing/single-pod-fixture.ts";

/** Each rule costs 8. The pod uses all the policies. */
async function start(sizes: Readonly<Record<string, number>>, action: DataplaneRule["action"] = "allow") {
  const host = singlePodHost();
  const dataplane = host.start({ MaxRulesetCost: "800" });
  const resize = (name: string, rules: number): ToDataplane =>
    policy(
      policyId(name),
      Array.from({ length: rules }, () => rule(action)),
    );
  const pod = workload("a", {
    tiers: [
      tier(
        "default",
        Object.keys(sizes).map((name) => policyId(name)),
      ),
    ],
  });
  await host.send(dataplane, ...Object.entries(sizes).map(([name, rules]) => resize(name, rules)), pod, IN_SYNC);
  return {
    host,
    resize: (name: string, rules: number) => host.send(dataplane, resize(name, rules)).then(() => host.advance(100)),
    rejected: () => host.status?.rejectedPolicies?.map(({ id }) => `${id.namespace}/${id.name}`).sort(),
  };
}

test("lets one namespace use the whole limit, and does not charge global policies", async () => {
  const { rejected } = await start({ "np/a/x": 60, "np/a/y": 40, "gnp/g": 500 });
  assert.deepEqual(rejected(), []);
});

test("rejects the costliest policy of the namespace that exceeds its share, until another needs less", async () => {
  const { rejected, resize } = await start({ "np/a/x": 45, "np/a/y": 30, "np/b/x": 20, "np/c/x": 20 });
  assert.deepEqual(rejected(), ["a/x"]);
  await resize("np/b/x", 5);
  assert.deepEqual(rejected(), []);
});

test("keeps a namespace within an equal share, however much the others need", async () => {
  const { rejected } = await start({ "np/a/x": 33, "np/b/x": 90, "np/c/x": 34 });
  assert.deepEqual(rejected(), ["b/x", "c/x"]);
});

for (const [action, ruleCount] of [
  ["allow", 0],
  ["deny", 1],
  ["pass", 1],
] as const)
  test(`a rejected policy with ${action} rules ${ruleCount === 0 ? "does nothing" : "drops all traffic"}`, async () => {
    const { host, rejected } = await start({ "np/a/x": 101 }, action);
    assert.deepEqual(rejected(), ["a/x"]);
    const chain = host
      .table()
      ?.chains.values()
      .find(({ name }) => name.startsWith("filter-cali-pi-"));
    assert.deepEqual(
      chain?.rules.map(({ key }) => key.includes("drop")),
      Array(ruleCount).fill(true),
    );
  });
