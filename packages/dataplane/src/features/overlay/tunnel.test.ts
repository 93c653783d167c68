import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NetlinkError } from "@bulrush/netlink";
import type { DataplaneHandle } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { clusterRoute, encapsulation, IN_SYNC, tunnelEndpoint } from "../../testing/messages.ts";
import {
  ELM,
  ELM_BLOCK,
  FIR,
  MAC_A,
  MAC_B,
  MAC_C,
  oakHost,
  VXLAN_ENABLED,
  LOCAL_VTEP,
  toElm,
} from "../../testing/vxlan-fixture.ts";

describe("VXLAN", () => {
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

  describe("device", () => {
    it("is created from the settings, the local tunnel endpoint and the parent device", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, IN_SYNC);
      const { kind, mac, mtu, name, up, vxlan } = device() ?? assert.fail("no device");
      assert.deepEqual([name, kind, mac, mtu, up], ["vxlan.calico", "vxlan", MAC_A, 1450, true]);
      const off = { learning: false, l2miss: false, gbp: false, external: false };
      assert.deepEqual(vxlan, { vni: 4096, port: 4789, local: "192.168.0.1", parent: 2, ...off });
      const addresses = host.routes.addresses().filter((entry) => entry.device === device()?.index);
      assert.deepEqual(
        addresses.map(({ address }) => address),
        ["10.65.0.0/32"],
      );
      assert.equal(host.status?.phase, "in-sync");
    });

    it("is not created until VXLAN is enabled and the local tunnel endpoint and parent device are known", async () => {
      start();
      await host.send(dataplane, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      assert.equal(device(), undefined);
      await host.advance(1000);
      await host.send(dataplane, { msg: "VXLANTunnelEndpointRemove", node: "oak" }, VXLAN_ENABLED);
      assert.equal(device(), undefined);
      await host.send(dataplane, tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, 192.168.9.9`));
      await host.advance(1000);
      assert.equal(device(), undefined);
      assert.deepEqual(routes(), []);
      host.routes.addAddress(2, "192.168.9.9/24");
      await host.advance(1000);
      assert.deepEqual(device()?.vxlan?.local, "192.168.9.9");
      assert.deepEqual(routes(), ["10.65.1.0/26 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1450"]);
    });

    const changes: readonly (readonly [title: string, settings: Record<string, string>, own: typeof LOCAL_VTEP])[] = [
      ["VNI", { VXLANVNI: "4097" }, LOCAL_VTEP],
      ["port", { VXLANPort: "4790" }, LOCAL_VTEP],
      ["MAC address", {}, tunnelEndpoint("oak", `10.65.0.0, ${MAC_C}, 192.168.0.1`)],
    ];
    for (const [title, settings, own] of changes)
      it(`is recreated with its routes and neighbors after a restart with a different ${title}`, async () => {
        start();
        await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
        const [before, previousRoutes] = [device()?.index, routes()];
        await dataplane.stop();
        host.routes.writes.length = 0;
        start(settings);
        await host.send(dataplane, VXLAN_ENABLED, own, ELM, ELM_BLOCK, IN_SYNC);
        await host.advance(1000);
        assert.deepEqual(host.routes.writes.slice(0, 2), ["delete-link vxlan.calico", "add-vxlan vxlan.calico"]);
        assert.notEqual(device(), undefined);
        assert.deepEqual([before === undefined, routes()], [false, previousRoutes]);
        assert.equal(host.routes.neighborListing().length, 2);
      });

    it("has no parent and carries same-subnet traffic when the node address is on the loopback device", async () => {
      const routed = new FakeHost();
      routed.routes.setLink(1, "lo");
      routed.routes.setLink(2, "eth0");
      routed.routes.addAddress(1, "192.168.0.1/32");
      const running = routed.start({ FelixHostname: "oak" });
      const sameSubnet = clusterRoute("10.65.1.0/26", { ...toElm, same_subnet: true });
      await routed.send(running, VXLAN_ENABLED, LOCAL_VTEP, ELM, sameSubnet, IN_SYNC);
      const link = routed.routes.link("vxlan.calico");
      assert.deepEqual([link?.vxlan?.local, link?.vxlan?.parent], ["192.168.0.1", undefined]);
      assert.deepEqual(
        routed.routes.listing().filter((line) => line.startsWith("10.65.1.0/26")),
        ["10.65.1.0/26 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1450"],
      );
      await running.stop();
    });

    it("is adopted without writes after a restart", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await dataplane.stop();
      host.routes.writes.length = 0;
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await host.advance(60_000);
      assert.deepEqual(host.routes.writes, []);
    });

    it("gets a changed tunnel address and loses stale addresses", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, IN_SYNC);
      const index = device()?.index ?? 0;
      host.routes.addAddress(index, "10.9.9.9/32");
      await host.advance(1000);
      await host.send(dataplane, tunnelEndpoint("oak", `10.65.0.8, ${MAC_A}, 192.168.0.1`));
      await host.advance(1000);
      const addresses = host.routes.addresses().filter((entry) => entry.device === index);
      assert.deepEqual(
        addresses.map(({ address }) => address),
        ["10.65.0.8/32"],
      );
    });

    it("is recreated with its routes and neighbors after another process deletes it", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      host.routes.removeLink(device()?.index ?? 0);
      await host.advance(11_000);
      assert.notEqual(device(), undefined);
      assert.equal(routes().length, 1);
      assert.equal(host.routes.neighborListing().length, 2);
    });

    it("is deleted and recreated together with the local tunnel endpoint", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await host.send(dataplane, { msg: "VXLANTunnelEndpointRemove", node: "oak" });
      await host.advance(1000);
      assert.deepEqual([device(), host.status?.phase], [undefined, "in-sync"]);
      await host.send(dataplane, tunnelEndpoint("oak", `10.65.0.9, ${MAC_A}, 192.168.0.1`));
      await host.advance(1000);
      const addresses = host.routes.addresses().filter((entry) => entry.device === device()?.index);
      assert.deepEqual(
        addresses.map(({ address }) => address),
        ["10.65.0.9/32"],
      );
    });

    it("is deleted when no IP pool uses VXLAN", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await dataplane.stop();
      start();
      await host.send(dataplane, encapsulation(), LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await host.advance(1000);
      assert.equal(device(), undefined);
      assert.deepEqual(routes(), []);
    });

    it("is deleted after failed attempts, with phase retrying until then", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      const apply = host.routes.apply.bind(host.routes);
      let refusals = 5;
      host.routes.apply = (operations) => {
        const [operation] = operations;
        if (operation?.kind !== "delete-link" || refusals === 0) return apply(operations);
        refusals--;
        const error = new NetlinkError("EBUSY", {
          code: "NETLINK_REFUSED",
          op: "Delete link",
          errno: 16,
          errnoName: "EBUSY",
        });
        return [{ index: 0, operation, error }];
      };
      await host.send(dataplane, encapsulation());
      await host.advance(100);
      assert.deepEqual([device() === undefined, host.status?.phase], [false, "retrying"]);
      await host.advance(20_000);
      assert.deepEqual([refusals, device(), host.status?.phase], [0, undefined, "in-sync"]);
    });

    const mtus: readonly (readonly [title: string, settings: Record<string, string>, mtu: number])[] = [
      ["the MTU of the interface with the node's address, minus 50", {}, 1450],
      ["the configured VXLANMTU", { VXLANMTU: "1234" }, 1234],
      ["the same when no interface matches MTUIfacePattern", { MTUIfacePattern: "^nothing" }, 1450],
      ["the MTU of the interfaces that match a custom MTUIfacePattern, minus 50", { MTUIfacePattern: "^bond" }, 950],
    ];
    for (const [title, settings, mtu] of mtus)
      it(`sets its MTU to ${title}`, async () => {
        host.routes.setLink(3, "eth1", true, 1400);
        host.routes.setLink(4, "eth2", false, 1300);
        host.routes.setLink(5, "bond0", true, 1000);
        start(settings);
        await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, IN_SYNC);
        assert.equal(device()?.mtu, mtu);
      });

    it("updates its MTU and the route MTUs when the host MTU changes", async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK, IN_SYNC);
      await host.advance(1000);
      host.routes.setLink(2, "eth0", true, 1400);
      await host.advance(1000);
      assert.equal(device()?.mtu, 1350);
      assert.deepEqual(routes(), ["10.65.1.0/26 dev vxlan.calico proto 80 metric 0 via 10.65.1.0 onlink mtu 1350"]);
    });

    it("is separate for IPv6, with an MTU 70 below the host MTU", async () => {
      host.routes.addAddress(2, "fd00::1/64");
      start();
      const both = tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, 192.168.0.1`, `fd65::, ${MAC_C}, fd00::1`);
      const peer = tunnelEndpoint("elm", undefined, `fd65:0:0:1::, ${MAC_B}, fd00::2`);
      const route = clusterRoute("fd65:0:0:1::/122", { dst_node_name: "elm", dst_node_ip: "fd00::2" });
      await host.send(
        dataplane,
        encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }),
        both,
        peer,
        route,
        IN_SYNC,
      );
      await host.advance(1000);
      const { mtu, vxlan } = host.routes.link("vxlan-v6.calico") ?? assert.fail("no device");
      assert.deepEqual([mtu, vxlan?.local], [1430, "fd00::1"]);
      assert.deepEqual(routes(), [
        "fd65:0:0:1::/122 dev vxlan-v6.calico proto 80 metric 1024 via fd65:0:0:1:: onlink mtu 1430",
      ]);
      assert.deepEqual(host.routes.neighborListing(), [
        `fd65:0:0:1:: dev vxlan-v6.calico ${MAC_B}`,
        `fdb ${MAC_B} dev vxlan-v6.calico to fd00::2`,
      ]);
    });
  });

  describe("peer entries", () => {
    beforeEach(async () => {
      start();
      await host.send(dataplane, VXLAN_ENABLED, LOCAL_VTEP, ELM, FIR, IN_SYNC);
      await host.advance(1000);
    });

    function addStray(): void {
      const neighbor = { device: device()?.index ?? 0, address: "10.9.9.4", mac: MAC_B, state: 0x80 };
      host.routes.putNeighbor(neighbor);
      host.routes.emit({ kind: "neighbor", neighbor });
    }

    it("consist of one neighbor and one FDB entry per peer", () => {
      assert.deepEqual(host.routes.neighborListing(), [
        `10.65.1.0 dev vxlan.calico ${MAC_B}`,
        `10.65.2.0 dev vxlan.calico ${MAC_C}`,
        `fdb ${MAC_B} dev vxlan.calico to 192.168.0.2`,
        `fdb ${MAC_C} dev vxlan.calico to 172.16.0.3`,
      ]);
    });

    it("are updated and removed with the peer", async () => {
      await host.send(dataplane, tunnelEndpoint("elm", `10.65.1.0, ${MAC_B}, 192.168.0.9`), {
        msg: "VXLANTunnelEndpointRemove",
        node: "fir",
      });
      await host.advance(1000);
      assert.deepEqual(host.routes.neighborListing(), [
        `10.65.1.0 dev vxlan.calico ${MAC_B}`,
        `fdb ${MAC_B} dev vxlan.calico to 192.168.0.9`,
      ]);
    });

    it("are checked at most every 20 s instead of every 10 s when there are 1,000 peers", async () => {
      const peers = Array.from({ length: 998 }, (_, i) => {
        const [high, low] = [10 + Math.floor(i / 90), 10 + (i % 90)];
        return tunnelEndpoint(`node-${i}`, `10.70.${high}.${low}, 66:00:00:00:${high}:${low}, 172.17.${high}.${low}`);
      });
      await host.send(dataplane, ...peers);
      await host.advance(1000);
      const hasStray = (): boolean => host.routes.neighborListing().some((line) => line.startsWith("10.9.9.4"));
      addStray();
      await host.advance(11_000);
      assert.equal(hasStray(), true);
      await host.advance(10_000);
      assert.equal(hasStray(), false);
    });

    it("are cleaned up only if permanent, with a MAC address and on the VXLAN device", async () => {
      const index = device()?.index ?? 0;
      host.routes.putNeighbor({ device: index, address: "10.9.9.1", mac: MAC_B, state: 2 });
      host.routes.putNeighbor({ device: index, address: "10.9.9.2", state: 0x80 });
      host.routes.putNeighbor({ device: 2, address: "10.9.9.3", mac: MAC_B, state: 0x80 });
      addStray();
      await host.advance(11_000);
      const remaining = host.routes.neighborListing().filter((line) => line.startsWith("10.9.9."));
      assert.deepEqual(
        remaining.map((line) => line.split(" ")[0]),
        ["10.9.9.1", "10.9.9.2", "10.9.9.3"],
      );
    });

    it("are retried after a failed write", async () => {
      host.routes.failWritesOf = "10.65.3.0";
      await host.send(dataplane, tunnelEndpoint("ash", `10.65.3.0, 66:00:00:00:00:0d, 192.168.0.4`));
      await host.advance(3000);
      assert.equal(host.status?.phase, "retrying");
      host.routes.failWritesOf = undefined;
      await host.advance(15_000);
      assert.equal(host.routes.neighborListing().length, 6);
      assert.equal(host.status?.phase, "in-sync");
    });
  });
});
