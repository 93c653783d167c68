import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { hostNetworkOf, ORIGINS } from "./attached-subnets.ts";
import type { HostNetwork } from "./config/cluster.ts";
import { renderBirdConfig } from "./config/render.ts";
import { node } from "./testing/resources.ts";

const mac = "02:00:00:00:00:01";
const DEVICES = [
  { name: "lo", mac },
  { name: "eth0", mac },
  { name: "tap0", kind: "tun", mac },
  { name: "wg0", kind: "wireguard" },
  { name: "dummy0", kind: "dummy", mac },
  { name: "kube-ipvs0", kind: "dummy", mac },
];

/** Takes addresses as "CIDR DEVICE", and static routes as "CIDR DEVICE [GATEWAY]". */
function networkOf(addresses: readonly string[], routes: readonly string[]): HostNetwork {
  const parse = (line: string) => {
    const [cidr = "", name, via] = line.split(" ");
    const device = DEVICES.findIndex((each) => each.name === name);
    const route = { destination: cidr, type: "unicast" as const, protocol: ORIGINS.static, ...(via && { via }) };
    return { address: cidr, device, ...route };
  };
  return hostNetworkOf(addresses.map(parse), routes.map(parse), (index) => DEVICES[index]);
}

test("a VPN's route that spans the host's network is not a subnet", () => {
  for (const vpn of ["wg0", "tap0"])
    for (const others of [[], ["10.96.0.1/32 kube-ipvs0"], [`10.8.0.2/32 ${vpn}`], ["10.0.9.1/32 lo"]]) {
      const { subnets } = networkOf(["10.0.1.5/24 eth0", ...others], ["10.0.1.0/24 eth0", `10.0.0.0/8 ${vpn}`]);
      assert.deepEqual([...subnets], [["10.0.1.0/24", "eth0"]], `${vpn} ${others.join()}`);
    }
  for (const vpn of ["wg0", "tap0"]) assert.equal(networkOf(["10.0.1.5/32 lo"], [`10.0.0.0/8 ${vpn}`]).subnets.size, 0);
});

test("an on-link route is the subnet of a host address on its device, on lo or on a dummy", () => {
  for (const [holder, device] of [
    ["eth0", "eth0"],
    ["lo", "eth0"],
    ["dummy0", "eth0"],
    ["wg0", "wg0"],
    ["tap0", "tap0"],
  ]) {
    const addresses = [`192.0.2.1/32 ${holder}`, `2001:db8::1/128 ${holder}`];
    const { subnets } = networkOf(addresses, [`192.0.2.0/24 ${device}`, `2001:db8::/64 ${device}`]);
    assert.deepEqual(Object.fromEntries(subnets), { "192.0.2.0/24": device, "2001:db8::/64": device }, holder);
  }
});

test("a node is a neighbor only if its longest route has no gateway", () => {
  const updates = [1, 2, 130].map((id) => node(id, { ipv4Address: `192.0.2.${id}/32` }));
  const routes = ["192.0.2.0/24 eth0", "192.0.2.128/25 eth0 192.0.2.9", "192.0.0.0/16 eth0 192.0.2.9"];
  const network = networkOf(["192.0.2.1/32 eth0"], routes);
  const { text } = renderBirdConfig({ node: "n1", updates, network, password: () => undefined, working: {} });
  assert.deepEqual(must(text, "a configuration").match(/[\d.]+(?=%'eth0' onlink)/g), ["192.0.2.2"]);
});
