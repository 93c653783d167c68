import assert from "node:assert/strict";
import { test } from "node:test";
import { scope, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV } from "../testing/harness.ts";

const NO_POLICY = { ...scope(), value: { namespaces: [], clusterHasNoPolicy: true } };
const POD = workload("a", { name: "calia", profile_ids: ["kns.new", "other"] }, HOST);

/** Returns the first ingress and egress action of each of the pod's profiles, neither of which exists. */
function actionsAfter(harness: GraphHarness, scopeKV: KV): string[] {
  harness.setState([scopeKV, POD]);
  harness.flush();
  return ["kns.new", "other"].map((name) => {
    const { inbound_rules, outbound_rules } = harness.state.profiles.get(name) ?? assert.fail(name);
    return `${inbound_rules[0]?.action} ${outbound_rules[0]?.action}`;
  });
}

test("allows a pod that arrives before its Namespace only while the cluster has no policy", () => {
  const harness = new GraphHarness();
  harness.inSync();
  assert.deepEqual(actionsAfter(harness, NO_POLICY), ["allow allow", "deny deny"]);
  assert.deepEqual(actionsAfter(harness, scope()), ["deny deny", "deny deny"]);
  assert.deepEqual(actionsAfter(harness, NO_POLICY), ["allow allow", "deny deny"]);
});

test("denies a pod that arrives before its Namespace with AlwaysFailClosed", () => {
  const harness = new GraphHarness(HOST, { alwaysFailClosed: true });
  harness.inSync();
  assert.deepEqual(actionsAfter(harness, NO_POLICY), ["deny deny", "deny deny"]);
});
