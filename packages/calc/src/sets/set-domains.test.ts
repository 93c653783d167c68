import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy, PolicyKind, Rule } from "@bulrush/model";
import { DEFAULT_CALC_CONFIG } from "../graph/config.ts";
import { labelMap, policy, profileLabels, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV, runSequence, type State } from "../testing/harness.ts";

const POD = workload("web", { labels: labelMap({}), ipv4_nets: ["10.0.0.1/32"] }, HOST);
const TO_SETS: Rule = { action: "allow", dst_selector: "has(set)" };
const names = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}.test`);
const limit = (setDomains: number) => ({ limits: { ...DEFAULT_CALC_CONFIG.limits, setDomains } });

function set(name: string, allowedEgressDomains: string[], labels: Record<string, string> = { set: "" }): KV {
  const value = { nets: [], allowedEgressDomains, labels: labelMap(labels), profile_ids: ["parent"] };
  return { key: { type: "NetworkSet", name }, value };
}

function egress(name: string, rules: Rule[], more: Partial<Policy> = {}, kind: PolicyKind = "NetworkPolicy"): KV {
  return policy(
    name,
    { selector: "all()", outbound_rules: rules, ...more },
    kind,
    kind.includes("Global") ? "" : "shop",
  );
}

function start(config = {}) {
  const harness = new GraphHarness(HOST, config);
  harness.inSync();
  const policyOf = (name: string) => [...harness.state.policies.values()].find(({ id }) => id.name === name)?.policy;
  return {
    harness,
    policyOf,
    domainsOf: (name: string) => policyOf(name)?.outbound_rules.map((rule) => rule.dst_domains),
    /** Returns the names of the policies that the new state sends. */
    send: (...state: State): string[] => {
      harness.setState([POD, ...state]);
      harness.flush();
      return harness.messages.flatMap((message) => (message.msg === "ActivePolicyUpdate" ? message.id.name : []));
    },
  };
}

test("gives the sorted names of the selected sets to egress allow rules only", () => {
  const { send, domainsOf, policyOf } = start();
  const others: Rule[] = [
    ...(["deny", "pass", "log"] as const).map((action) => ({ ...TO_SETS, action })),
    { action: "allow", src_selector: "has(set)" },
    { action: "allow", "!dst_selector": "has(set)" },
    { ...TO_SETS, dst_ports: ["https"] },
  ];
  send(
    set("one", ["b.test", "a.test"]),
    set("two", ["*.test", "a.test"], { set: "", old: "" }),
    set("unselected", ["c.test"], {}),
    egress("allow", [TO_SETS, { ...TO_SETS, "!dst_selector": "has(old)" }], { inbound_rules: [TO_SETS] }),
    egress("others", others),
    egress("untracked", [TO_SETS], { untracked: true }, "GlobalNetworkPolicy"),
    egress("hinted", [TO_SETS], { selector: "!all()", performance_hints: ["AssumeNeededOnEveryNode"] }),
  );
  const all = ["*.test", "a.test", "b.test"];
  assert.deepEqual(domainsOf("allow"), [all, ["a.test", "b.test"]]);
  assert.deepEqual(domainsOf("hinted"), [all]);
  assert.deepEqual(domainsOf("others"), Array(others.length).fill(undefined));
  assert.deepEqual(domainsOf("untracked"), [undefined]);
  assert.equal(policyOf("allow")?.inbound_rules[0]?.dst_domains, undefined);
});

test("sends a policy again, with the same rule IDs, only if its names change", () => {
  const { send, domainsOf, policyOf } = start();
  const policies = [egress("sets", [TO_SETS]), egress("pods", [{ action: "allow", dst_selector: "has(app)" }])];
  send(...policies);
  const id = policyOf("sets")?.outbound_rules[0]?.rule_id;
  assert.deepEqual(send(...policies, set("one", ["a.test"])), ["sets"]);
  assert.deepEqual(send(...policies, set("one", ["a.test"]), set("copy", ["a.test"])), []);
  assert.deepEqual(send(...policies, set("one", ["b.test"])), ["sets"]);
  assert.equal(policyOf("sets")?.outbound_rules[0]?.rule_id, id);
  assert.deepEqual(send(...policies, set("one", ["b.test"], {})), ["sets"]);
  assert.deepEqual(domainsOf("sets"), [undefined]);
  assert.deepEqual(send(...policies, set("one", ["b.test"], {}), profileLabels("parent", { set: "" })), ["sets"]);
  assert.deepEqual(domainsOf("sets"), [["b.test"]]);
});

test("keeps a namespace's own names and the global ones when another namespace floods its selector", () => {
  const { harness, send, domainsOf } = start(limit(20));
  const kept = [set("shop/own", names("own", 4)), set("global", names("global", 4)), egress("web", [TO_SETS, TO_SETS])];
  const flood = names("flood", 10).map((name) => set(`guest/${name}`, [name]));
  send(...kept, ...flood);
  const expected = [...names("flood", 2), ...names("global", 4), ...names("own", 4)];
  assert.deepEqual(domainsOf("web"), [expected, expected]);
  assert.match(harness.graph.rejections()[0]?.reason ?? "", /omit the domain names of network set guest\/flood2.test/);
  send(...kept);
  assert.deepEqual(harness.graph.rejections(), []);
});

test("counts a wildcard as five names, and staged policies separately", () => {
  const { send, domainsOf } = start(limit(9));
  const policies = [egress("web", [TO_SETS]), egress("next", [TO_SETS, TO_SETS], {}, "StagedNetworkPolicy")];
  send(set("one", ["*.test"]), ...policies);
  assert.deepEqual([domainsOf("web"), domainsOf("next")], [[["*.test"]], [undefined, undefined]]);
});

test("bounds the names of 1,000 global rules that each select 200 sets", () => {
  const { send, domainsOf } = start();
  const rules = names("", 1000).map(
    (label): Rule => ({ action: "allow", dst_selector: `has(set) && !has(x${label})` }),
  );
  send(egress("wide", rules, {}, "GlobalNetworkPolicy"), ...names("", 200).map((n) => set(`${n}/set`, names(n, 50))));
  assert.equal(domainsOf("wide")?.flat().length, DEFAULT_CALC_CONFIG.limits.setDomains);
});

test("omits the same sets whatever the order of updates", () => {
  const sets = [set("a", names("a", 3)), set("guest/b", names("b", 2)), set("guest/c", names("c", 2))];
  const [first, second] = [egress("first", [TO_SETS]), egress("second", [{ action: "allow", dst_selector: "all()" }])];
  const states = [
    [POD, first, ...sets],
    [POD, first, second, ...sets],
    [POD, second, ...sets.slice(1)],
  ];
  runSequence(states, () => undefined, limit(10));
});
