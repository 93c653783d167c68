import assert from "node:assert/strict";
import { it } from "node:test";
import { hostEndpoint, ipSet, policy, policyId, tier, workload, workloadRemove } from "../../testing/messages.ts";
import { PolicyEdits } from "./policy-edits.ts";

const P = policyId("np/default/p");
const SELECTED = { tiers: [tier("default", [P])] };

it("PolicyEdits ignores pods that come and go, with their policies and peers", () => {
  const edits = new PolicyEdits();
  const life = [
    ipSet("peers", "NET"),
    policy(P, []),
    workload("a", SELECTED),
    workload("a", { ...SELECTED, ipv4_nets: ["10.65.0.9/32"] }),
    workloadRemove("a"),
    { msg: "ActivePolicyRemove", id: P } as const,
  ];
  const found = [...life, ...life].filter((message) => edits.onUpdate(message));
  assert.deepEqual(found, []);
});

it("PolicyEdits finds an edited policy, a pod that other policies select, and a host endpoint", () => {
  const edits = new PolicyEdits();
  for (const message of [policy(P, []), workload("a", SELECTED)]) edits.onUpdate(message);
  const missed = [policy(P, []), workload("a"), hostEndpoint("uplink")].filter((message) => !edits.onUpdate(message));
  assert.deepEqual(missed, []);
});
