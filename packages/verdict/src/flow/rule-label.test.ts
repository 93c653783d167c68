import assert from "node:assert/strict";
import { test } from "node:test";
import { decidedBy } from "./decided-by.ts";
import { inCurrentNotation } from "./rule-label.ts";

test("a cause that version 0.2 wrote names the same rule in the current notation", () => {
  const cases = {
    "egress rule 1 of NetworkPolicy shop/db": "NetworkPolicy shop/db egress[0]",
    'egress rule 2 ("out of scope") of ClusterNetworkPolicy c': 'ClusterNetworkPolicy c egress[1] ("out of scope")',
    "GlobalNetworkPolicy/p, rule 1 (tier t)": "GlobalNetworkPolicy/p egress[1] (tier t)",
    "KubernetesClusterNetworkPolicy/c, rule 3 (tier kube-admin)": "ClusterNetworkPolicy c",
    "NetworkPolicy shop/db (no rule allows it)": "NetworkPolicy shop/db (no rule allows it)",
  };
  for (const [old, current] of Object.entries(cases)) {
    assert.equal(inCurrentNotation(old, "egress"), current);
    assert.equal(inCurrentNotation(current, "egress"), current);
  }
});

test("the number of a converted Kubernetes rule is not shown as a position in the manifest", () => {
  const denial = { tier: "kube-admin", policy: "KubernetesClusterNetworkPolicy/c", rule: 3 };
  assert.equal(decidedBy(denial, "ingress"), "ClusterNetworkPolicy c");
});
