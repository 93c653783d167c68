import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Key, type Policy, UNKNOWN_ORDER, type Value } from "@bulrush/model";
import { UnorderedTiers } from "./unordered-tiers.ts";

test("allow rules pass while the order of their tier is unknown", () => {
  const actions: string[] = [];
  const tiers = new UnorderedTiers(({ key, value }) => {
    if (key.type === "Policy") actions.push((value as Policy).inbound_rules.map(({ action }) => action).join());
  });
  const set = (key: Key, value: Value) =>
    tiers.onUpdate({ key, path: formatKey(key), value, revision: "1", type: "new" });
  const setOrder = (order: number) => set({ type: "Tier", name: "t" }, { order, defaultAction: "Deny" });
  setOrder(UNKNOWN_ORDER);
  set(
    { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" },
    { tier: "t", selector: "", inbound_rules: [{ action: "allow" }, { action: "deny" }], outbound_rules: [] },
  );
  for (const order of [1, 2, UNKNOWN_ORDER]) setOrder(order);
  assert.deepEqual(actions, ["next-tier,deny", "allow,deny", "next-tier,deny"]);
});
