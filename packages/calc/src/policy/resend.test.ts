import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy } from "@bulrush/model";
import { labelMap, policy, profileRules, tier, workload } from "../testing/fixtures.ts";
import { type KV, GraphHarness, update } from "../testing/harness.ts";

const BASE: Policy = {
  tier: "t",
  order: 1,
  selector: "app == 'a'",
  types: ["ingress"],
  inbound_rules: [{ action: "allow" }],
  outbound_rules: [],
};
const TIER = tier("t", { order: 1 });
const POD = workload("w", { labels: labelMap({ app: "a" }), profile_ids: ["prof"] });
const OTHER = policy("other", { selector: "app == 'nobody'" });
const PROFILE = profileRules("prof");
const START: readonly KV[] = [TIER, POD, OTHER, PROFILE, policy("p", BASE)];

/** Returns the types of the messages that are sent when the datastore changes from START to `next`. */
function change(...next: readonly KV[]): string[] {
  const harness = new GraphHarness();
  harness.inSync();
  harness.setState(START);
  harness.flush();
  harness.setState(next);
  harness.flush();
  return harness.messages.map((message) => message.msg);
}

const rest = [TIER, POD, OTHER, PROFILE];

test("resends an endpoint only when its value or policy lists change", () => {
  const cases: readonly [string, readonly KV[], readonly string[]][] = [
    ["no change", START, []],
    ["rules", [...rest, policy("p", { ...BASE, inbound_rules: [] })], ["ActivePolicyUpdate"]],
    ["order alone, with no other policy", [...rest, policy("p", { ...BASE, order: 2 })], []],
    ["types", [...rest, policy("p", { ...BASE, types: [] })], ["WorkloadEndpointUpdate"]],
    ["flags", [...rest, policy("p", { ...BASE, untracked: true })], ["ActivePolicyUpdate", "WorkloadEndpointUpdate"]],
    ["tier", [...rest, policy("p", { ...BASE, tier: "x" })], ["ActivePolicyUpdate", "WorkloadEndpointUpdate"]],
    ["selector, same endpoints", [...rest, policy("p", { ...BASE, selector: "has(app)" })], ["ActivePolicyUpdate"]],
    ["spelling of the selector", [...rest, policy("p", { ...BASE, selector: "app=='a'" })], []],
    ["policy deleted", rest, ["WorkloadEndpointUpdate", "ActivePolicyRemove"]],
    ["inactive policy deleted", START.filter((kv) => kv !== OTHER), []],
    ["one more policy", [...START, policy("q", BASE)], ["ActivePolicyUpdate", "WorkloadEndpointUpdate"]],
    [
      "the tier's default",
      [...START.slice(1), tier("t", { order: 1, defaultAction: "Pass" })],
      ["WorkloadEndpointUpdate"],
    ],
    ["the tier's order, with no other tier", [...START.slice(1), tier("t", { order: 2 })], []],
    ["another tier", [...START, tier("unused", { order: 0 })], []],
    ["tier deleted", START.slice(1), ["WorkloadEndpointUpdate"]],
    [
      "the endpoint's labels, same policies",
      [
        ...START.filter((kv) => kv !== POD),
        workload("w", {
          labels: labelMap({ app: "a", b: "c" }),
          profile_ids: ["prof"],
        }),
      ],
      ["WorkloadEndpointUpdate"],
    ],
    [
      "the profile's rules",
      [...START.filter((kv) => kv !== PROFILE), profileRules("prof", [{ action: "allow" }])],
      ["ActiveProfileUpdate"],
    ],
    [
      "endpoint deleted",
      START.filter((kv) => kv !== POD),
      ["WorkloadEndpointRemove", "ActiveProfileRemove", "ActivePolicyRemove"],
    ],
  ];
  for (const [title, next, expected] of cases) assert.deepEqual(change(...next), expected, title);
});

test("a policy that moves from one local endpoint to another between two flushes does not flap", () => {
  const pod = (name: string, app: string): KV => workload(name, { labels: labelMap({ app }) });
  const set = { inbound_rules: [{ src_selector: "has(app)" }] };
  const harness = new GraphHarness();
  harness.inSync();
  harness.setState([policy("p", { ...BASE, ...set }), pod("w1", "a"), pod("w2", "b")]);
  harness.flush();
  harness.setState([policy("p", { ...BASE, ...set, selector: "app == 'b'" }), pod("w1", "a"), pod("w2", "b")]);
  harness.flush();
  assert.deepEqual(
    harness.messages.map((message) => message.msg),
    ["ActivePolicyUpdate", "WorkloadEndpointUpdate", "WorkloadEndpointUpdate"],
  );
});

test("defers endpoints until in-sync and sends no removal for an unsent endpoint", () => {
  const sent = (harness: GraphHarness): string[] =>
    harness.messages.map((message) => message.msg).filter((msg) => msg.startsWith("WorkloadEndpoint"));
  const harness = new GraphHarness();
  harness.setState(START);
  harness.flush();
  assert.deepEqual(sent(harness), [], "a match before in-sync");
  harness.inSync();
  harness.flush();
  assert.deepEqual(sent(harness), ["WorkloadEndpointUpdate"]);
  harness.flush();
  assert.deepEqual(sent(harness), []);
  harness.setState([...START, workload("v", { labels: labelMap({ app: "a" }), profile_ids: ["prof"] })]);
  harness.setState(START);
  harness.flush();
  assert.deepEqual(sent(harness), [], "an endpoint added and removed between flushes");
  harness.setState([]);
  harness.flush();
  assert.deepEqual(sent(harness), ["WorkloadEndpointRemove"]);
  harness.graph.onUpdates([update(POD.key, undefined), update(POD.key, undefined)]);
  harness.flush();
  assert.deepEqual(harness.messages, [], "deletion of a missing endpoint");
});

test("rebuilds cached policy lists when the order changes while no endpoint uses them", () => {
  const orders = (p: number, q: number): KV[] => [
    policy("p", { ...BASE, order: p }),
    policy("q", { ...BASE, order: q }),
  ];
  const harness = new GraphHarness();
  harness.inSync();
  harness.setState([TIER, POD, ...orders(1, 2)]);
  harness.flush();
  harness.setState([TIER, ...orders(1, 2)]);
  harness.flush();
  harness.setState([TIER, ...orders(2, 1)]);
  harness.flush();
  harness.setState([TIER, POD, ...orders(2, 1)]);
  harness.flush();
  const listed = harness.messages.flatMap((message) =>
    message.msg === "WorkloadEndpointUpdate"
      ? message.endpoint.tiers.flatMap(({ ingress_policies }) => ingress_policies.map(({ name }) => name))
      : [],
  );
  assert.deepEqual(listed, ["q", "p"]);
});
