import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { Interfaces } from "../../../kernel/interfaces.ts";
import { testConfig } from "../../../testing/config.ts";
import { PORT_SETS } from "../render/bridge-chains.ts";
import type { PodNetwork } from "./pod-network-manager.ts";
import { RulesetManagers } from "./ruleset-managers.ts";

/** A node without pod CIDRs, with one pod on a bridge that has no uplink. */
const NETWORK: PodNetwork = {
  cidrs: ["10.65.0.2/32"],
  allocation: [],
  interfaces: ["cni0"],
  external: [],
  bridges: ["cni0"],
  gateways: ["10.65.0.1"],
  bridgeSubnets: ["10.65.0.0/16", "fd65::/64"],
  gatewayMacs: [],
  podPorts: [],
  otherPorts: [],
  foreign: [],
};

function unknownSources(network: PodNetwork, { ipv6Support = true } = {}): string[] {
  const config = { ...testConfig(), ipv6Support };
  const endpoints = new WorkloadEndpoints();
  const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  managers.pods.setNetwork(network);
  managers.completeDeferredWork();
  const { sets } = managers.pods.bridgeTable.state();
  return Object.values(PORT_SETS.cidrs).flatMap((name) => [...(sets.get(name) ?? assert.fail(name)).elements]);
}

describe("the sources that the bridge port of an unknown pod may use", () => {
  it("are the bridge's subnets on a node without pod CIDRs", () => {
    assert.deepEqual(unknownSources(NETWORK), ["10.65.0.0/16", "fd65::/64"]);
  });

  it("are only the pod CIDRs on a node that has them", () => {
    const podCidrs = ["10.65.0.0/24"];
    assert.deepEqual(unknownSources({ ...NETWORK, cidrs: podCidrs, allocation: podCidrs }), podCidrs);
  });

  it("include no subnet if another pod bridge has an uplink", () => {
    assert.deepEqual(unknownSources({ ...NETWORK, bridges: ["cni0", "shared0"] }), ["10.65.0.2"]);
  });

  it("include no IPv6 address if the agent does not filter IPv6", () => {
    assert.deepEqual(unknownSources(NETWORK, { ipv6Support: false }), ["10.65.0.0/16"]);
  });
});
