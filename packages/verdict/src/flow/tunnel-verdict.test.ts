import assert from "node:assert/strict";
import { test } from "node:test";
import { type KV, profileRules, update, workload } from "@bulrush/calc/testing";
import type { NodeResource } from "@bulrush/model";
import { Explainer } from "./explainer.ts";

function node(name: string, ...addresses: readonly string[]): KV {
  const value: NodeResource = {
    apiVersion: "projectcalico.org/v3",
    kind: "Node",
    metadata: { name },
    spec: { addresses: addresses.map((address) => ({ address, type: "InternalIP" })) },
  };
  return { key: { type: "Resource", kind: "Node", namespace: "", name }, value };
}

const [POD, OTHER_POD, NODE, OTHER_NODE, OUTSIDE] = ["10.0.1.1", "10.0.2.1", "192.168.0.1", "192.168.0.2", "192.0.2.9"];
const CLUSTER: readonly KV[] = [
  profileRules("open", [{ action: "allow" }], [{ action: "allow" }]),
  node("one", NODE),
  node("two", OTHER_NODE, "172.16.0.2"),
  workload("a", { profile_ids: ["open"], ipv4_nets: [`${POD}/32`] }, "one"),
  workload("b", { profile_ids: ["open"], ipv4_nets: [`${OTHER_POD}/32`] }, "two"),
];
const VXLAN_POOL: KV = {
  key: { type: "IPPool", cidr: "10.0.0.0/16" },
  value: { cidr: "10.0.0.0/16", vxlan_mode: "always", ipip_mode: "", allowed_uses: [] } as unknown as KV["value"],
};

/** Returns "allow", or the reason for the denial. A `target` below 256 is an IP protocol, and otherwise a UDP port. */
function explain(from: string, to: string, target: number, state = CLUSTER): string {
  const explainer = new Explainer();
  explainer.update(state.map(({ key, value }) => update(key, value)));
  const traffic = target < 256 ? { protocol: target } : { protocol: "udp", port: target };
  const flow = { source: { address: from }, destination: { address: to }, ...traffic };
  const { egress, ingress, verdict } = explainer.explain(flow);
  return verdict === "allow" ? verdict : ((egress ?? ingress)?.why ?? "");
}

test("names the built-in rule that keeps pods from the standard tunnels of nodes", () => {
  for (const [target, type] of [
    [4789, "VXLAN"],
    [8472, "VXLAN"],
    [6081, "Geneve"],
    [4, "IPIP"],
    [47, "GRE"],
  ] as const) {
    for (const to of [NODE, OTHER_NODE, "172.16.0.2"])
      assert.equal(explain(POD, to, target), `a built-in rule drops ${type} packets from workloads to nodes`);
    for (const to of [OTHER_POD, OUTSIDE]) assert.equal(explain(POD, to, target), "allow");
  }
  assert.equal(explain(POD, OTHER_NODE, 4790), "allow");
});

test("denies an outside host only if the agent has a device on the port", () => {
  const overlay = [...CLUSTER, VXLAN_POOL];
  assert.equal(explain(OUTSIDE, NODE, 4789, overlay), "a built-in rule drops VXLAN packets that are not from a peer");
  assert.equal(explain(OTHER_NODE, NODE, 4789, overlay), "allow");
  assert.equal(explain(OUTSIDE, NODE, 4789), "allow");
});

test("follows the agent's tunnel settings", () => {
  const tunnels = Object.entries({
    VXLANPort: "5000",
    AllowVXLANPacketsFromWorkloads: "false",
    AllowIPIPPacketsFromWorkloads: "true",
    ExternalNodesCIDRList: "192.0.2.0/24",
  }).map(([name, value]) => ({ key: { type: "GlobalConfig", name } as const, value }));
  const verdict = (from: string, target: number): string =>
    explain(from, NODE, target, [...CLUSTER, VXLAN_POOL, ...tunnels]);
  assert.match(verdict(POD, 5000), /VXLAN/);
  assert.equal(verdict(POD, 4), "allow");
  assert.equal(verdict(OUTSIDE, 5000), "allow");
});

test("notes that without a policy, the guard of another program's tunnel may only count", () => {
  const explainer = new Explainer();
  explainer.update([...CLUSTER, VXLAN_POOL].map(({ key, value }) => update(key, value)));
  const notes = (port: number) =>
    explainer.explain({ source: { address: POD }, destination: { address: OTHER_NODE }, protocol: "udp", port }).notes;
  assert.match(notes(8472)?.join() ?? "", /while the cluster has no policy/);
  assert.equal(notes(4789), undefined);
});
