/**
 * Checks network designs that the cluster's single subnet cannot show. This program must be the first process of private
 * network, mount and PID namespaces. Its argument is the directory of FRR's unpacked packages.
 */
import assert from "node:assert/strict";
import { progress } from "@bulrush/testkit/tools/cache";
import { prepareLab } from "../../harness/lab/enter.ts";
import { calico } from "../../harness/resources.ts";
import { BgpSite } from "./site.ts";

const [frr = ""] = process.argv.slice(2);

/**
 * Each rack is an AS with two switches, which reflect its nodes' routes. Rack R has the subnet 10.R.P.0/24 on plane P.
 * Typha and a storage server are in rack 2. Without BGP, the nodes of rack 1 have a route only to Typha.
 *
 * ```
 *              ┌─ tor-1-1 ── tor-2-1 ─┬─ servers
 *   n1 and n2 ─┤                      ├─ n3
 *              └─ tor-1-2 ── tor-2-2 ─┘
 * ```
 */
async function checkRacks(): Promise<void> {
  progress("Checking two racks with two switches each");
  await using site = new BgpSite("racks", frr);
  const [TYPHA, STORAGE] = ["10.2.1.100", "10.2.1.50"];
  const racks = [
    { rack: 1, other: 2, nodes: [1, 2] },
    { rack: 2, other: 1, nodes: [3] },
  ];
  site.apply("settings", calico("BGPConfiguration", "default", { nodeToNodeMeshEnabled: false }));
  for (const plane of [1, 2]) {
    site.addNetwork(`tor-1-${plane}`, "trunk", `10.0.${plane}.1/24`);
    site.plug(`tor-2-${plane}`, `tor-1-${plane}`, "trunk", `10.0.${plane}.2/24`);
    for (const { rack, other, nodes } of racks) {
      const [tor, subnet, as] = [`tor-${rack}-${plane}`, `10.${rack}.${plane}`, 65_000 + rack];
      site.addNetwork(tor, `plane${plane}`, `${subnet}.1/24`);
      const peers = nodes.map((id) => {
        site.plug(`n${id}`, tor, `plane${plane}`, `${subnet}.1${id}/24`);
        return calico("BGPPeer", `n${id}-${tor}`, {
          node: `n${id}`,
          peerIP: `${subnet}.1`,
          asNumber: as,
          sourceAddress: "None",
        });
      });
      site.apply(tor, ...peers);
      await site.startRouter(tor, as, [
        `bgp router-id ${subnet}.1`,
        "timers bgp 3 9",
        `neighbor 10.0.${plane}.${other} remote-as ${65_000 + other}`,
        `neighbor 10.0.${plane}.${other} timers connect 1`,
        ...nodes.map((id) => `neighbor ${subnet}.1${id} remote-as ${as}`),
        "address-family ipv4 unicast",
        `network ${subnet}.0/24`,
        ...nodes.flatMap((id) =>
          ["route-reflector-client", "next-hop-self"].map((option) => `neighbor ${subnet}.1${id} ${option}`),
        ),
      ]);
    }
  }
  site.plug("servers", "tor-2-1", "plane1", `${TYPHA}/24`);
  site.ip("servers", `address add ${STORAGE}/24 dev plane1`, "route add default via 10.2.1.1");
  site.startTypha("servers");
  for (const { rack, nodes } of racks)
    for (const id of nodes) {
      if (rack === 1) site.ip(`n${id}`, `route add ${TYPHA} via 10.1.1.1`);
      site.startNode(`n${id}`, {
        address: `10.${rack}.1.1${id}/24`,
        as: 65_000 + rack,
        pods: `10.244.${id}`,
        typha: TYPHA,
      });
    }

  await site.expectGateways("n1", "10.2.1.0/24", ["10.1.1.1"]);
  await site.expectGateways("n1", "10.244.2.0/24", ["10.1.1.12", "10.1.2.12"]);
  await site.expectGateways("n2", "10.244.1.0/24", ["10.1.1.11", "10.1.2.11"]);
  await site.expectGateways("n1", "10.244.3.0/24", ["10.1.1.1", "10.1.2.1"]);
  await site.expectGateways("n3", "10.244.1.0/24", ["10.2.1.1", "10.2.2.1"]);
  for (const address of [STORAGE, "10.244.2.2", "10.244.3.2"]) await site.assertReaches("n1-pod", address);

  progress("Cutting the first link of a node");
  site.ip("tor-1-1", "link set n1 down");
  await site.expectGateways("n1", "10.244.2.0/24", ["10.1.2.12"]);
  await site.expectGateways("n2", "10.244.1.0/24", ["10.1.2.11"]);
  await site.expectGateways("n1", "10.244.3.0/24", ["10.1.2.1"]);
  await site.expectGateways("n3", "10.244.1.0/24", ["10.2.2.1"]);
  for (const address of ["10.244.2.2", "10.244.3.2"]) await site.assertReaches("n1-pod", address);
}

/** The Service range is the LAN of the router, a file server, and the node that runs Typha. */
async function checkLan(): Promise<void> {
  progress("Checking a Service range inside the LAN");
  await using site = new BgpSite("lan", frr);
  const [LAN, ROUTER, NODE, FILES] = ["192.168.1.0/24", "192.168.1.1", "192.168.1.10", "192.168.1.50"];
  site.addNetwork("router", "lan", `${ROUTER}/24`);
  site.addNetwork("router", "office", "192.168.7.1/24");
  site.plug("node", "router", "lan", `${NODE}/24`);
  site.plug("files", "router", "lan", `${FILES}/24`);
  site.plug("client", "router", "office", "192.168.7.2/24");
  for (const host of ["node", "files"]) site.ip(host, `route add default via ${ROUTER}`);
  site.ip("client", "route add default via 192.168.7.1");
  site.apply("router", calico("BGPPeer", "router", { peerIP: ROUTER, asNumber: 65_000 }));
  await site.startRouter("router", 65_000, [`bgp router-id ${ROUTER}`, `neighbor ${NODE} remote-as 64512`]);
  site.startTypha("node");
  site.startNode("node", { address: `${NODE}/24`, as: 64_512, pods: "10.244.1", typha: NODE });
  await site.expectGateways("router", "10.244.1.0/24", [NODE]);
  await site.assertReaches("client", FILES);

  // The router's kernel shows when the second range, and with it the first, has arrived.
  const ranges = [LAN, "203.0.113.0/24"];
  site.apply(
    "settings",
    calico("BGPConfiguration", "default", { serviceExternalIPs: ranges.map((cidr) => ({ cidr })) }),
  );
  await site.expectGateways("router", "203.0.113.0/24", [NODE]);
  const advertised = site.birdc("node", "show route export peer_192_168_1_1").match(/^\S+\/\d+/gm);
  assert.deepEqual(advertised?.sort(), ["10.244.1.0/24", ...ranges]);
  assert.deepEqual(
    [...site.routes("router")].filter(([prefix]) => prefix.startsWith("192.168.1.")),
    [[LAN, []]],
  );
  await site.assertReaches("client", FILES);
}

prepareLab();
await checkRacks();
await checkLan();
