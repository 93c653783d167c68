import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Interface } from "../../../kernel/interfaces.ts";
import { testConfig } from "../../../testing/config.ts";
import { hostEndpoint, policyId, tier } from "../../../testing/messages.ts";
import { isMultihomed } from "./multihoming.ts";

const tiers = [tier("default", [policyId("gnp/p")])];
const ENDPOINTS = new Map(
  Object.entries({
    strict: { tiers },
    twin: { tiers },
    open: { tiers, profile_ids: ["open"] },
    forward: { tiers, forward_tiers: tiers },
  }).map(([id, fields]) => [id, hostEndpoint(id, fields).endpoint]),
);

function link(name: string, fields: Partial<Interface> = {}): Interface {
  return { name, index: 1, up: true, mtu: 1500, addresses: new Set(["192.168.7.1"]), ...fields };
}

/** Examines a host that has eth0 and one more interface. `assigned` maps interface names, or "*", to host endpoints. */
function examine(other: Interface, assigned: Record<string, string> = { eth0: "strict" }) {
  const { "*": wildcard, ...byName } = assigned;
  const match = { byInterface: new Map(Object.entries(byName)), wildcard };
  const network = { interfaces: ["cni0"], foreign: ["docker0"] };
  return isMultihomed({ interfaces: [link("eth0"), other], endpoints: ENDPOINTS, match, network }, testConfig());
}

describe("isMultihomed()", () => {
  for (const [condition, assigned, expected] of [
    ["no host endpoint", {}, false],
    ["only a wildcard endpoint", { "*": "strict" }, false],
    ["equal policies", { eth0: "strict", eth1: "twin" }, false],
    ["a wildcard endpoint that equals the named one", { eth0: "strict", "*": "twin" }, false],
    ["an endpoint on only one", { eth0: "strict" }, true],
    ["different profiles", { eth0: "strict", eth1: "open" }, true],
    ["different forwarded policy", { eth0: "strict", "*": "forward" }, true],
  ] as const)
    it(`is ${expected} for two uplinks with ${condition}`, () =>
      assert.equal(examine(link("eth1"), assigned), expected));

  const addresses = new Set(["fe80::1"]);
  for (const [kind, other, expected] of [
    ["the loopback interface", link("lo"), false],
    ["an interface that is down", link("eth1", { up: false }), false],
    ["a dummy device", link("kube-ipvs0", { isDummy: true }), false],
    ["a pod's veth", link("calia"), false],
    ["the pods' bridge", link("cni0"), false],
    ["another program's bridge", link("docker0"), false],
    ["a port of a bond", link("eth1", { addresses, master: 9 }), false],
    ["an unknown device with only a link-local address", link("tap0", { addresses }), false],
    ["an unnumbered uplink", link("eth1", { addresses }), true],
    ["an unknown device with an address", link("tap0"), true],
  ] as const)
    it(`${expected ? "counts" : "ignores"} ${kind}`, () => assert.equal(examine(other), expected));
});
