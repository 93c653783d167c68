import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { CALICO_V3, type NodeResource } from "@bulrush/model";
import { eligiblePools } from "./eligible-pools.ts";
import type { AddressedTunnel } from "./tunnel-kind.ts";

const NODE: NodeResource = {
  apiVersion: CALICO_V3,
  kind: "Node",
  metadata: { name: "n1", labels: { rack: "a" } },
  status: { wireguardPublicKey: "key" },
};

function eligibleNames(
  kind: AddressedTunnel,
  pools: Readonly<Record<string, unknown>>,
  { node = NODE }: { readonly node?: NodeResource } = {},
): readonly string[] {
  const resources = Object.entries(pools).map(([name, spec]) => ({
    apiVersion: CALICO_V3,
    kind: "IPPool",
    metadata: { name },
    spec,
  }));
  return eligiblePools(kind, node, resources).map((pool) => pool.name);
}

const VXLAN = { cidr: "10.0.0.0/16", vxlanMode: "Always" };

describe("eligiblePools()", () => {
  const CASES: readonly (readonly [title: string, spec: unknown, isEligible: boolean])[] = [
    ["a pool without allowedUses", VXLAN, true],
    ["an empty allowedUses", { ...VXLAN, allowedUses: [] }, true],
    ["allowedUses that includes Tunnel", { ...VXLAN, allowedUses: ["Workload", "Tunnel"] }, true],
    ["allowedUses with only Workload", { ...VXLAN, allowedUses: ["Workload"] }, false],
    ["vxlanMode CrossSubnet", { ...VXLAN, vxlanMode: "CrossSubnet" }, true],
    ["vxlanMode Never", { ...VXLAN, vxlanMode: "Never" }, false],
    ["a pool without encapsulation", { cidr: "10.0.0.0/16" }, false],
    ["an IPIP pool for a VXLAN device", { cidr: "10.0.0.0/16", ipipMode: "Always" }, false],
    ["a pool of the other IP family", { ...VXLAN, cidr: "fd00::/64" }, false],
    ["a disabled pool", { ...VXLAN, disabled: true }, false],
    ["a node selector that matches", { ...VXLAN, nodeSelector: "rack == 'a'" }, true],
    ["the node selector all()", { ...VXLAN, nodeSelector: "all()" }, true],
    ["a node selector that does not match", { ...VXLAN, nodeSelector: "rack == 'b'" }, false],
    ["an invalid node selector", { ...VXLAN, nodeSelector: "rack ==" }, false],
    ["a node selector that is not a string", { ...VXLAN, nodeSelector: 5 }, false],
    ["an invalid CIDR", { ...VXLAN, cidr: "10.0.0.0/99" }, false],
    ["a block larger than the pool", { ...VXLAN, cidr: "10.0.0.0/28", blockSize: 26 }, false],
    ["a pool without a spec", undefined, false],
  ];
  for (const [title, spec, isEligible] of CASES)
    test(`${isEligible ? "accepts" : "rejects"} ${title}`, () =>
      assert.deepEqual(eligibleNames("vxlan", { p: spec }), isEligible ? ["p"] : []));
});

test("eligiblePools() excludes a pool that is being deleted, and sorts by name", () => {
  const pool = (name: string, metadata: object = {}) => ({
    apiVersion: CALICO_V3,
    kind: "IPPool",
    metadata: { name, ...metadata },
    spec: VXLAN,
  });
  const pools = [pool("c"), pool("a"), pool("b", { deletionTimestamp: "2026-01-01T00:00:00Z" })];
  assert.deepEqual(
    eligiblePools("vxlan", NODE, pools).map(({ name }) => name),
    ["a", "c"],
  );
});

test("eligiblePools() accepts any pool for WireGuard if the node has a key for its family", () => {
  const pools = { v4: { cidr: "10.0.0.0/16" }, v6: { cidr: "fd00::/64" } };
  assert.deepEqual(eligibleNames("wireguard", pools), ["v4"]);
  assert.deepEqual(eligibleNames("wireguardV6", pools), []);
  assert.deepEqual(eligibleNames("wireguardV6", pools, { node: { ...NODE, status: { wireguardPublicKeyV6: "k" } } }), [
    "v6",
  ]);
});
