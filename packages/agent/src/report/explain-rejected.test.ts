import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_BUDGET } from "@bulrush/convert";
import type { Policy, Rule, Update } from "@bulrush/model";
import type { PolicyID } from "@bulrush/proto";
import { type AgentRig, agentRig, COUNTERS, readyFlag, update } from "../testing/agent-rig.ts";

const KIND = "KubernetesNetworkPolicy";
const labels = (app: string) =>
  new Map(Object.entries({ app, "projectcalico.org/namespace": "shop", "projectcalico.org/orchestrator": "k8s" }));
const pod = (app: string, address: string): Update =>
  update(
    { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: `shop/${app}`, endpoint: "eth0" },
    {
      state: "active",
      name: `cali${app}`,
      profile_ids: ["kns.shop"],
      ipv4_nets: [`${address}/32`],
      ipv6_nets: [],
      labels: labels(app),
    },
  );
const policy = (name: string, inbound_rules: Rule[], kind: PolicyID["kind"] = KIND, order = 1000): Update =>
  update({ type: "Policy", kind, namespace: "shop", name }, {
    namespace: "shop",
    tier: "default",
    order,
    selector: "projectcalico.org/namespace == 'shop' && app == 'db'",
    types: ["ingress"],
    inbound_rules,
    outbound_rules: [],
  } satisfies Policy);
const allow = (port: number, src_selector = "app == 'web'"): Rule => ({
  action: "allow",
  protocol: "tcp",
  src_selector,
  dst_ports: [port],
});

async function synced(updates: Update[], overrides: Parameters<typeof agentRig>[2] = {}): Promise<AgentRig> {
  const rig = agentRig({}, undefined, overrides);
  const open: Rule[] = [{ action: "allow" }];
  const profile = update({ type: "ProfileRules", name: "kns.shop" }, { inbound_rules: open, outbound_rules: open });
  await rig.sync([readyFlag(), profile, pod("db", "10.0.0.1"), pod("web", "10.0.0.2"), ...updates]);
  await rig.clock.advance(100);
  reject(rig);
  return rig;
}

function reject({ dataplane }: AgentRig, name?: string, kind: PolicyID["kind"] = KIND): void {
  const rejectedPolicies = name === undefined ? [] : [{ id: { kind, namespace: "shop", name }, reason: "too costly" }];
  const protection = { workloads: 2, problems: [] };
  const status = { phase: "in-sync", reason: "", ready: true, protection, counters: COUNTERS } as const;
  dataplane.events?.onStatus?.({ ...status, rejectedPolicies });
}

function explain({ agent }: AgentRig, port: number, from = "shop/web", to = "shop/db") {
  const result = agent.explain({ from, to, protocol: "tcp", port: String(port) });
  assert.ok(result && "verdict" in result, JSON.stringify(result));
  return result.verdict;
}

test("denies the flow of a policy that the dataplane rejected, with the reason and without advice", async () => {
  const rig = await synced([policy("db", [allow(5432)]), policy("metrics", [allow(9090)])]);
  assert.equal(explain(rig, 5432).verdict, "allow");
  assert.notEqual(explain(rig, 22).ingress?.missingRule, undefined);

  reject(rig, "db");
  const { verdict, ingress, notes } = explain(rig, 5432);
  assert.deepEqual(
    [verdict, ingress?.by, ingress?.missingRule, notes],
    [
      "deny",
      "NetworkPolicy shop/db (failed closed)",
      undefined,
      ["NetworkPolicy shop/db failed closed on this node: too costly"],
    ],
  );
  assert.equal(explain(rig, 9090).verdict, "allow");
  assert.equal(explain(rig, 80, "shop/db", "shop/web").notes, undefined);

  reject(rig);
  assert.equal(explain(rig, 5432).verdict, "allow");
  await rig.agent.stop();
});

test("denies what a later policy allows if a rejected policy has a deny rule", async () => {
  const guard = policy("guard", [{ ...allow(22), action: "deny" }], "NetworkPolicy", 1);
  const rig = await synced([guard, policy("db", [allow(5432)])]);
  assert.equal(explain(rig, 5432).verdict, "allow");
  reject(rig, "guard", "NetworkPolicy");
  assert.partialDeepStrictEqual(explain(rig, 5432), {
    verdict: "deny",
    ingress: { by: "NetworkPolicy/shop/guard (failed closed)" },
  });
  await rig.agent.stop();
});

test("names every policy that the graph rejected, and follows the budget", async () => {
  const nets = Array.from({ length: 1000 }, (_, i) => `198.18.${i >> 8}.${i & 255}/32`);
  const feed = update(
    { type: "NetworkSet", name: "shop/feed" },
    { nets, labels: labels("web"), profile_ids: ["kns.shop"] },
  );
  const rules = Array.from({ length: 45 }, (_, i) => allow(5432, `app == 'web' && !has(x${i})`));
  const updates = [feed, policy("a", rules), policy("b", rules)];
  const rig = await synced(updates);
  const { verdict, ingress, notes = [] } = explain(rig, 5432);
  assert.deepEqual(
    [verdict, ingress?.by, ingress?.missingRule],
    ["deny", "NetworkPolicy shop/a, NetworkPolicy shop/b (failed closed)", undefined],
  );
  assert.match(notes[1] ?? "", /^NetworkPolicy shop.b failed closed on this node: .* the limit is 40,000/);
  await rig.agent.stop();

  const raised = await synced(updates, { budget: { ...DEFAULT_BUDGET, addresses: 200_000 } });
  assert.equal(explain(raised, 5432).verdict, "allow");
  await raised.agent.stop();
});
