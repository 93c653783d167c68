import assert from "node:assert/strict";
import { test } from "node:test";
import { policyId } from "../../../testing/messages.ts";
import { groupChain, groupPolicies } from "./policy-groups.ts";

test("endpoints with many similar policies share chains and keep their policy order", () => {
  const all = Array.from({ length: 200 }, (_, i) => policyId(`gnp/p${i}`));
  const chains = new Set<string>();
  let jumps = 0;
  for (const omitted of all) {
    const policies = all.filter((id) => id !== omitted);
    const groups = groupPolicies(policies, ({ name }) => (/^p5\d$/.test(name) ? "shared" : name));
    assert.deepEqual(groups.flat(), policies);
    for (const group of groups) {
      const name = groupChain("ingress", group);
      jumps += chains.has(name) ? 1 : 1 + group.length;
      chains.add(name);
    }
  }
  assert.ok(jumps < all.length ** 2 / 4, `${jumps} jumps`);
});
