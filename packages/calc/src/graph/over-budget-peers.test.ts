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

void test("a global deny rule denies every peer only while it certainly selects an over-budget set", () => {
  const rules: Rule[] = [
    { action: "deny", src_selector: "has(blocked) && pcns.team == 'security'" },
    { action: "deny", src_selector: "has(other)" },
    { action: "deny", src_selector: "all()", "!src_selector": "has(blocked)" },
    { action: "deny", protocol: "tcp", src_selector: "has(blocked)", src_ports: ["http"] },
    { action: "next-tier", src_selector: "has(blocked)" },
    { action: "allow", src_selector: "has(blocked)" },
  ];
  const namespace = (team: string): KV => ({
    key: { type: "Resource", kind: "Profile", namespace: "", name: "kns.guest" },
    value: {
      apiVersion: "projectcalico.org/v3",
      kind: "Profile",
      metadata: { name: "kns.guest" },
      spec: { labelsToApply: { "pcns.team": team } },
    },
  });
  const global = policy("block", { selector: "all()", inbound_rules: rules }, "GlobalNetworkPolicy", "");
  const harness = new GraphHarness(HOST);
  harness.inSync();
  const closedRules = (...objects: KV[]) => {
    harness.setState([workload("pod", {}), ...objects]);
    harness.flush();
    const sent = harness.messages.findLast((message) => message.msg === "ActivePolicyUpdate")?.policy.inbound_rules;
    return sent?.flatMap((rule, index) => (rule.src_ip_set_ids || rule.src_named_port_ip_set_ids ? [] : [index]));
  };
  const many = Array.from(
    { length: 40 },
    (_, i): KV => ({ ...set("labels"), key: { type: "NetworkSet", name: `guest/${i}` } }),
  );
  assert.deepEqual(closedRules(global, namespace("security")), []);
  assert.deepEqual(closedRules(global, namespace("security"), set("contents")), [0]);
  assert.deepEqual(closedRules(global, namespace("shop"), set("contents")), []);
  assert.equal(closedRules(global, namespace("shop"), ...many), undefined, "a tenant's sets change nothing");
  closedRules(namespace("security"), ...many);
  assert.deepEqual(closedRules(namespace("security"), ...many, global), [0], "the policy arrives last");
  assert.deepEqual(closedRules(namespace("security"), global), []);
});
