import assert from "node:assert/strict";
import { test } from "node:test";
import { OVER_BUDGET_LABEL, type Rule } from "@bulrush/model";
import { labelMap, policy, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV } from "../testing/harness.ts";

const RULES: Rule[] = [
  { action: "allow", src_selector: "has(blocked)" },
  { action: "next-tier", src_selector: "has(blocked)" },
  { action: "deny", src_selector: "has(other)" },
  { action: "deny", src_service: "db", src_service_ns: "guest" },
];
const BASE = [
  workload("pod", {}),
  ...["guest", "shop"].map((name) => policy(name, { selector: "all()", inbound_rules: RULES }, "NetworkPolicy", name)),
];

const set = (missing: string): KV => ({
  key: { type: "NetworkSet", name: "guest/big" },
  value: { nets: [], labels: labelMap({ blocked: "", [OVER_BUDGET_LABEL]: missing }) },
});
const SLICE: KV = {
  key: { type: "Resource", kind: "KubernetesEndpointSlice", namespace: "guest", name: "big" },
  value: {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: "big",
      namespace: "guest",
      labels: { "kubernetes.io/service-name": "db", [OVER_BUDGET_LABEL]: "contents" },
    },
  },
};

void test("deny and pass rules deny every peer while they match an over-budget object of their namespace", () => {
  const harness = new GraphHarness(HOST);
  harness.inSync();
  const changedRules = (...objects: KV[]) => {
    harness.setState([...BASE, ...objects]);
    harness.flush();
    return harness.messages
      .filter((message) => message.msg === "ActivePolicyUpdate")
      .map((message) => [
        message.id.name,
        ...message.policy.inbound_rules.map((rule) => rule.action + (rule.src_ip_set_ids ? "" : " all")),
      ]);
  };
  changedRules();
  assert.deepEqual(changedRules(set("contents")), [["guest", "allow", "deny all", "deny", "deny"]]);
  assert.deepEqual(changedRules(set("labels")), [["guest", "allow", "deny all", "deny all", "deny"]]);
  assert.deepEqual(changedRules(SLICE), [["guest", "allow", "pass", "deny", "deny all"]]);
  assert.deepEqual(changedRules(), [["guest", "allow", "pass", "deny", "deny"]]);
});
