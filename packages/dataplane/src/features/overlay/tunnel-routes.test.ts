import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { DataplaneHandle } from "../../api/handle.ts";
import type { FakeHost } from "../../testing/fake-host.ts";
import { clusterRoute, encapsulation, hostEndpoint, IN_SYNC } from "../../testing/messages.ts";
import { ELM, ELM_BLOCK, oakHost, VXLAN_ENABLED, LOCAL_VTEP, toElm } from "../../testing/vxlan-fixture.ts";

describe("tunnel routes", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const start = (settings: Readonly<Record<string, string>> = {}): void => {
    dataplane = host.start({ FelixHostname: "oak", ...settings });
  };
  const device = () => host.routes.link("vxlan.calico");
  const routes = (): readonly string[] => host.routes.listing();

  beforeEach(() => {
    host = oakHost();
  });

  const cases: readonly (readonly [title: string, route: ReturnType<typeof clusterRoute>, expected: string[]])[] = [
    [
      "routes a remote block via its node's tunnel endpoint",
      ELM_BLOCK,
      ["10.65.1.0/26 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1450"],
    ],
    [
      "routes a borrowed address via the borrowing node's tunnel endpoint",
      clusterRoute("10.65.0.9/32", { ...toElm, borrowed: true }),
      ["10.65.0.9/32 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1450"],
    ],
    [
      "routes a remote tunnel address directly on the VXLAN device",
      clusterRoute("10.65.1.0/32", {
        ...toElm,
        types: ["REMOTE_TUNNEL"],
        tunnel_type: { ipip: false, vxlan: true, wireguard: false },
      }),
      ["10.65.1.0/32 dev vxlan.calico proto 80 metric 0 mtu 1450"],
    ],
    [
      "programs no route to a remote tunnel address outside the IP pools",
      clusterRoute("169.254.169.254/32", {
        ...toElm,
        types: ["REMOTE_TUNNEL"],
        ip_pool_type: "NONE",
        tunnel_type: { ipip: false, vxlan: true, wireguard: false },
      }),
      [],
    ],
    [
      "routes a same-subnet node's block without encapsulation",
      clusterRoute("10.65.1.0/26", { ...toElm, same_subnet: true }),
      ["10.65.1.0/26 dev eth0 proto 80 metric 0 via 192.168.0.2 onlink"],
    ],
    [
      "blackholes a local block",
      clusterRoute("10.65.0.0/26", { types: ["LOCAL_WORKLOAD"], dst_node_name: "oak" }),
      ["10.65.0.0/26 dev - proto 80 metric 0 blackhole"],
    ],
    [
      "does not blackhole a single-address block",
      clusterRoute("10.65.0.0/32", { types: ["LOCAL_WORKLOAD"], dst_node_name: "oak" }),
      [],
    ],
    [
      "programs no route to a remote host address",
      clusterRoute("192.168.0.2/32", { types: ["REMOTE_HOST"], ip_pool_type: "NONE", ...toElm }),
      [],
    ],
    ["programs no route for an IP pool", clusterRoute("10.65.0.0/16", { types: [] }), []],
    [
      "programs no route for an unencapsulated block by default",
      clusterRoute("10.66.1.0/26", { ...toElm, ip_pool_type: "NO_ENCAP" }),
      [],
    ],
    [
      "programs no route for an IPIP block when IPIP is disabled",
      clusterRoute("10.67.1.0/26", { ...toElm, ip_pool_type: "IPIP" }),
      [],
    ],
  ];
  for (const [title, route, expected] of cases)
    it(title, async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, route, IN_SYNC);
      await host.advance(1000);
      assert.deepEqual(routes(), expected);
    });

  it("removes the blackhole when the block is removed", async () => {
    start();
    await host.send(
      dataplane,
      VXLAN_ENABLED,
      LOCAL_VTEP,
      clusterRoute("10.65.0.0/26", { types: ["LOCAL_WORKLOAD"] }),
      IN_SYNC,
    );
    await host.advance(1000);
    await host.send(dataplane, { msg: "RouteRemove", dst: "10.65.0.0/26" });
    await host.advance(1000);
    assert.deepEqual(routes(), []);
  });

  it("restores routes that the kernel silently dropped when an interface briefly lost its last address", async () => {
    start();
    await host.send(
      dataplane,
      VXLAN_ENABLED,
      LOCAL_VTEP,
      ELM,
      clusterRoute("10.65.1.0/26", { ...toElm, same_subnet: true }),
      IN_SYNC,
    );
    await host.advance(1000);
    const before = routes();
    assert.match(before.join(), /dev eth0/);
    host.routes.moveAddress("192.168.0.1/24", undefined);
    assert.deepEqual(routes(), []);
    await host.advance(50);
    host.routes.addAddress(2, "192.168.0.1/24");
    await host.advance(500);
    assert.deepEqual(routes(), before);
  });

  it("moves same-subnet routes when the node address moves to another interface", async () => {
    start();
    await host.send(
      dataplane,
      VXLAN_ENABLED,
      LOCAL_VTEP,
      ELM,
      clusterRoute("10.65.1.0/26", { ...toElm, same_subnet: true }),
      IN_SYNC,
    );
    await host.advance(1000);
    host.routes.setLink(9, "bond0");
    host.routes.moveAddress("192.168.0.1/24", 9);
    await host.advance(1000);
    assert.deepEqual(routes(), ["10.65.1.0/26 dev bond0 proto 80 metric 0 via 192.168.0.2 onlink"]);
    assert.equal(device()?.vxlan?.parent, 9);
  });

  it("uses the tunnel for same-subnet routes while the parent device is unknown", async () => {
    start();
    await host.send(
      dataplane,
      VXLAN_ENABLED,
      LOCAL_VTEP,
      ELM,
      clusterRoute("10.65.1.0/26", { ...toElm, same_subnet: true }),
      IN_SYNC,
    );
    await host.advance(1000);
    host.routes.moveAddress("192.168.0.1/24", undefined);
    await host.advance(1000);
    assert.deepEqual(routes(), ["10.65.1.0/26 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1450"]);
  });

  it("adds and removes routes together with the peer's tunnel endpoint", async () => {
    start();
    await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM_BLOCK, IN_SYNC);
    await host.advance(1000);
    assert.deepEqual(routes(), []);
    await host.send(dataplane, ELM);
    await host.advance(1000);
    assert.equal(routes().length, 1);
    await host.send(dataplane, { msg: "VXLANTunnelEndpointRemove", node: "elm" });
    await host.advance(1000);
    assert.deepEqual(routes(), []);
  });

  it("programs unencapsulated routes, IPIP routes and blackholes when ProgramClusterRoutes is Enabled", async () => {
    host.routes.setLink(7, "tunl0");
    start({ ProgramClusterRoutes: "Enabled" });
    const local = { types: ["LOCAL_WORKLOAD"], dst_node_name: "oak" } as const;
    await host.send(
      dataplane,
      encapsulation({ ipip_enabled: true, no_encap_needed: true }),
      clusterRoute("192.168.0.1/32", { types: ["LOCAL_HOST"], ip_pool_type: "NONE", dst_node_ip: "192.168.0.1" }),
      clusterRoute("10.66.1.0/26", { ...toElm, ip_pool_type: "NO_ENCAP" }),
      clusterRoute("10.66.0.0/26", { ...local, ip_pool_type: "NO_ENCAP" }),
      clusterRoute("10.67.1.0/26", { ...toElm, ip_pool_type: "IPIP" }),
      clusterRoute("10.67.2.0/26", { ...toElm, ip_pool_type: "IPIP", same_subnet: true }),
      clusterRoute("10.67.0.0/26", { ...local, ip_pool_type: "IPIP" }),
      IN_SYNC,
    );
    await host.advance(1000);
    assert.deepEqual(routes(), [
      "10.66.0.0/26 dev - proto 80 metric 0 blackhole",
      "10.66.1.0/26 dev eth0 proto 80 metric 0 via 192.168.0.2 onlink",
      "10.67.0.0/26 dev - proto 80 metric 0 blackhole",
      "10.67.1.0/26 dev tunl0 proto 80 metric 0 via 192.168.0.2 onlink mtu 1480",
      "10.67.2.0/26 dev eth0 proto 80 metric 0 via 192.168.0.2 onlink",
    ]);
  });

  it("never routes via this node for addresses or blocks that it borrowed", async () => {
    host.routes.setLink(7, "tunl0");
    start({ ProgramClusterRoutes: "Enabled" });
    const borrowedLocal = {
      types: ["REMOTE_WORKLOAD", "LOCAL_WORKLOAD"],
      dst_node_name: "oak",
      dst_node_ip: "192.168.0.1",
      borrowed: true,
    } as const;
    await host.send(
      dataplane,
      encapsulation({ ipip_enabled: true, vxlan_enabled: true, no_encap_needed: true }),
      LOCAL_VTEP,
      ELM,
      clusterRoute("192.168.0.1/32", { types: ["LOCAL_HOST"], ip_pool_type: "NONE", dst_node_ip: "192.168.0.1" }),
      // IPAM reports the borrowed address before the workload is known.
      clusterRoute("10.67.1.1/32", { ...borrowedLocal, ip_pool_type: "IPIP" }),
      clusterRoute("10.67.1.2/32", { ...borrowedLocal, ip_pool_type: "IPIP", local_workload: true }),
      clusterRoute("10.65.1.1/32", { ...borrowedLocal, same_subnet: true, local_workload: true }),
      clusterRoute("10.66.1.1/32", { ...borrowedLocal, ip_pool_type: "NO_ENCAP", local_workload: true }),
      clusterRoute("10.67.1.64/26", { ...borrowedLocal, ip_pool_type: "IPIP" }),
      // Another node borrowed this address from a local block.
      clusterRoute("10.67.0.9/32", { ...borrowedLocal, ...toElm, ip_pool_type: "IPIP" }),
      IN_SYNC,
    );
    await host.advance(1000);
    assert.deepEqual(routes(), [
      "10.67.0.9/32 dev tunl0 proto 80 metric 0 via 192.168.0.2 onlink mtu 1480",
      "10.67.1.64/26 dev - proto 80 metric 0 blackhole",
    ]);
  });

  it("programs a host route to a remote IPIP or WireGuard tunnel address only if it is borrowed", async () => {
    host.routes.setLink(7, "tunl0");
    start({ ProgramClusterRoutes: "Enabled" });
    const ipip = { vxlan: false, ipip: true, wireguard: false };
    const wireguard = { vxlan: false, ipip: false, wireguard: true };
    const remote = { ...toElm, types: ["REMOTE_WORKLOAD", "REMOTE_TUNNEL"], borrowed: true } as const;
    const local = { types: ["REMOTE_WORKLOAD", "LOCAL_TUNNEL"], dst_node_name: "oak", borrowed: true } as const;
    await host.send(
      dataplane,
      encapsulation({ ipip_enabled: true, vxlan_enabled: true, no_encap_needed: true }),
      LOCAL_VTEP,
      ELM,
      clusterRoute("192.168.0.1/32", { types: ["LOCAL_HOST"], ip_pool_type: "NONE", dst_node_ip: "192.168.0.1" }),
      clusterRoute("10.67.2.5/32", { ...remote, ip_pool_type: "IPIP", tunnel_type: ipip }),
      clusterRoute("10.66.2.5/32", { ...remote, ip_pool_type: "NO_ENCAP", tunnel_type: wireguard }),
      clusterRoute("10.67.2.6/32", { ...local, ip_pool_type: "IPIP", tunnel_type: ipip }),
      clusterRoute("10.67.1.0/32", {
        ...toElm,
        types: ["REMOTE_TUNNEL"],
        ip_pool_type: "IPIP",
        tunnel_type: ipip,
      }),
      IN_SYNC,
    );
    await host.advance(1000);
    assert.deepEqual(routes(), [
      "10.66.2.5/32 dev eth0 proto 80 metric 0 via 192.168.0.2 onlink",
      "10.67.2.5/32 dev tunl0 proto 80 metric 0 via 192.168.0.2 onlink mtu 1480",
    ]);
  });

  it("programs neither routes nor the device when RouteSyncDisabled is set", async () => {
    start({ RouteSyncDisabled: "true" });
    await host.send(
      dataplane,
      VXLAN_ENABLED,
      LOCAL_VTEP,
      ELM,
      ELM_BLOCK,
      hostEndpoint("eth0", { name: "eth0" }),
      IN_SYNC,
    );
    await host.advance(20_000);
    assert.deepEqual([host.routes.writes, device()], [[], undefined]);
  });
});
