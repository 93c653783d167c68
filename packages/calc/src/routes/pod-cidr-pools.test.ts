import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { CALICO_V3, type IPPool, type NodeResource } from "@bulrush/model";
import { PodCidrPools } from "./pod-cidr-pools.ts";

const CIDR = "10.244.1.0/24";
const SETTINGS = { vxlan_mode: "always", masquerade: true } as const;

function node(ipv4VXLANTunnelAddr: string): NodeResource {
  const status = { podCIDRs: [CIDR, "nonsense"] };
  return { apiVersion: CALICO_V3, kind: "Node", metadata: { name: "a" }, spec: { ipv4VXLANTunnelAddr }, status };
}

function setUp(settings: typeof SETTINGS | undefined): [PodCidrPools, Map<string, IPPool | undefined>] {
  const emitted = new Map<string, IPPool | undefined>();
  return [new PodCidrPools(settings, (cidr, pool) => emitted.set(cidr, pool)), emitted];
}

test("derives no pool when turned off, or for a node that has not joined", () => {
  for (const [settings, address] of [
    [undefined, "10.244.1.0"],
    [SETTINGS, "192.168.0.1"],
  ] as const) {
    const [pools, emitted] = setUp(settings);
    pools.setNode("a", node(address));
    assert.equal(emitted.size, 0);
  }
});

test("keeps the pool of a reassigned CIDR until its last node is deleted", () => {
  const [pools, emitted] = setUp(SETTINGS);
  for (const name of ["a", "b"]) pools.setNode(name, node("10.244.1.0"));
  pools.setNode("a", undefined);
  assert.partialDeepStrictEqual(emitted.get(CIDR), SETTINGS);
  pools.setNode("b", undefined);
  assert.equal(emitted.get(CIDR), undefined);
});

test("an IPPool with the same CIDR replaces the implicit pool while it exists", () => {
  const [pools, emitted] = setUp(SETTINGS);
  pools.setNode("a", node("10.244.1.0"));
  pools.setPool(CIDR, { ...must(emitted.get(CIDR), "implicit pool"), masquerade: false });
  assert.equal(emitted.get(CIDR)?.masquerade, false);
  pools.setPool(CIDR, undefined);
  assert.equal(emitted.get(CIDR)?.masquerade, true);
});

test("a wider IPPool decides the outgoing NAT of a pod CIDR, unless it is disabled", () => {
  const [pools, emitted] = setUp(SETTINGS);
  pools.setNode("a", node("10.244.1.0"));
  const implicit = must(emitted.get(CIDR), "implicit pool");
  for (const [cidr, disabled, masquerade] of [
    ["10.244.0.0/16", false, false],
    ["10.244.0.0/16", true, true],
    ["10.245.0.0/16", false, true],
  ] as const) {
    pools.setPool(cidr, { ...implicit, cidr, disabled, vxlan_mode: "", masquerade: false });
    assert.deepEqual(emitted.get(CIDR), { ...implicit, masquerade });
    pools.setPool(cidr, undefined);
    assert.deepEqual(emitted.get(CIDR), implicit);
  }
});
