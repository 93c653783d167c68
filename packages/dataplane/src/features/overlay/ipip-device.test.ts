import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { RouteUpdate, ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { clusterRoute, encapsulation, IN_SYNC } from "../../testing/messages.ts";

const ON = encapsulation({ ipip_enabled: true });
const OFF = encapsulation({});
const localTunnelRoute = (dst: string, fields: Partial<RouteUpdate> = {}): ToDataplane =>
  clusterRoute(dst, {
    types: ["LOCAL_TUNNEL"],
    ip_pool_type: "IPIP",
    tunnel_type: { ipip: true, vxlan: false, wireguard: false },
    ...fields,
  });

describe("IpipDevice", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;

  const start = (settings: Record<string, string> = {}): void => {
    dataplane = host.start({ FelixHostname: "oak", ...settings });
  };
  const device = () => host.routes.link("tunl0");
  const addresses = (): string[] =>
    host.routes
      .addresses()
      .filter((entry) => entry.device === device()?.index)
      .map(({ address }) => address);

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
  });

  it("creates tunl0 with its MTU and address when an IP pool uses IPIP", async () => {
    start();
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(1000);
    const link = device() ?? assert.fail("no device");
    assert.deepEqual([link.kind, link.mtu, link.up, addresses()], ["ipip", 1480, true, ["10.65.0.0/32"]]);
    assert.equal(host.status?.phase, "in-sync");
    await dataplane.stop();
  });

  for (const [mode, routes] of [
    ["Enabled", ["10.65.1.0/26 dev tunl0"]],
    ["EnabledNoEncapOnly", []],
    ["Disabled", []],
  ] as const)
    it(`configures tunl0 when ProgramClusterRoutes is ${mode}`, async () => {
      start({ ProgramClusterRoutes: mode });
      const remote = { ip_pool_type: "IPIP", dst_node_name: "elm", dst_node_ip: "192.168.0.2" } as const;
      await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), clusterRoute("10.65.1.0/26", remote), IN_SYNC);
      await host.advance(1000);
      const listed = host.routes.listing().map((line) => line.split(" ").slice(0, 3).join(" "));
      assert.deepEqual([device()?.up, addresses(), listed], [true, ["10.65.0.0/32"], routes]);
      await dataplane.stop();
    });

  describe("beside BIRD", () => {
    const remote = { ip_pool_type: "IPIP", dst_node_name: "elm", dst_node_ip: "192.168.0.2" } as const;
    const blocks = [
      clusterRoute("10.65.1.0/26", remote),
      clusterRoute("10.65.0.0/26", { ip_pool_type: "IPIP", types: ["LOCAL_WORKLOAD"] }),
    ];
    const bird = { destination: "10.65.1.0/26", device: 7, via: "192.168.0.2", protocol: 12, metric: 1024 };
    const protocols = (): number[] => host.routes.routes({ family: 4 }).map(({ protocol = 0 }) => protocol);
    const run = async (settings: Record<string, string> = {}): Promise<void> => {
      start(settings);
      await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), ...blocks, IN_SYNC);
      await host.advance(1000);
    };
    beforeEach(() => host.routes.setLink(7, "tunl0"));

    for (const [title, route, settings, expected] of [
      ["leaves the routes to BIRD by default if it has one on tunl0", bird, {}, [12]],
      ["leaves the routes to BIRD by default if it has one within the subnet", { ...bird, device: 2 }, {}, [12]],
      ["programs routes if BIRD's are unrelated", { ...bird, device: 2, destination: "0.0.0.0/0" }, {}, [12, 80, 80]],
      ["replaces BIRD's routes if configured to", bird, { ProgramClusterRoutes: "EnabledIPIPOnly" }, [80, 80]],
    ] as const)
      it(title, async () => {
        host.routes.putRoute(route);
        await run(settings);
        assert.deepEqual(protocols(), expected);
        await dataplane.stop();
      });

    it("withdraws its routes when BIRD starts later", async () => {
      await run();
      assert.deepEqual(protocols(), [80, 80]);
      host.routes.putRoute(bird);
      host.routes.emit({ kind: "route", route: bird });
      await host.advance(200_000);
      assert.deepEqual([protocols(), addresses()], [[12], ["10.65.0.0/32"]]);
      await dataplane.stop();
    });
  });

  it("brings up an existing tunl0 and removes stale addresses", async () => {
    host.routes.setLink(7, "tunl0", false);
    host.routes.addAddress(7, "10.99.0.1/32");
    start();
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(1000);
    assert.deepEqual([device()?.mtu, device()?.up, addresses()], [1480, true, ["10.65.0.0/32"]]);
    await host.send(dataplane, { msg: "RouteRemove", dst: "10.65.0.0/32" }, localTunnelRoute("10.65.0.64/32"));
    await host.advance(1000);
    assert.deepEqual(addresses(), ["10.65.0.64/32"]);
    // Only the first address may have been another program's.
    assert.equal(host.logs.filter((line) => line.startsWith("warn Removing an address")).length, 1);
    await dataplane.stop();
  });

  it("follows the host MTU unless IpInIpMtu is set", async () => {
    start();
    await host.send(dataplane, ON, IN_SYNC);
    await host.advance(1000);
    host.routes.setLink(2, "eth0", true, 1400);
    await host.advance(1000);
    assert.equal(device()?.mtu, 1380);
    await dataplane.stop();
    start({ IpInIpMtu: "1300" });
    await host.send(dataplane, ON, IN_SYNC);
    await host.advance(1000);
    assert.equal(device()?.mtu, 1300);
    await dataplane.stop();
  });

  it("removes the address but keeps the device when IPIP is disabled", async () => {
    host.routes.setLink(7, "tunl0");
    start();
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(1000);
    await host.send(dataplane, OFF);
    await host.advance(1000);
    assert.deepEqual([device()?.name, addresses()], ["tunl0", []]);
    await dataplane.stop();
  });

  it("keeps a load balancer's address but removes one from an IP pool while IPIP is disabled", async () => {
    host.routes.setLink(7, "tunl0");
    host.routes.addAddress(7, "203.0.113.80/32");
    host.routes.addAddress(7, "10.65.0.1/32");
    const pool = { cidr: "10.65.0.0/16", masquerade: false, ipip_mode: "", vxlan_mode: "", allowed_uses: [] };
    start();
    await host.send(dataplane, OFF, { msg: "IPAMPoolUpdate", id: "pool", pool }, IN_SYNC);
    await host.advance(1000);
    assert.deepEqual(addresses(), ["203.0.113.80/32"]);
    await dataplane.stop();
  });

  it("does not read an unchanged device between route refreshes", async (t) => {
    start();
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(15_000);
    const { mock } = t.mock.method(host.routes, "link");
    await host.advance(60_000);
    assert.equal(mock.calls.filter((call) => call.arguments[0] === "tunl0").length, 0);
    await dataplane.stop();
  });

  it("removes a foreign address even if InterfaceExclude names the device", async () => {
    start({ InterfaceExclude: "tunl0" });
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(15_000);
    host.routes.addAddress(device()?.index ?? 0, "203.0.113.80/32");
    await host.advance(11_000);
    assert.deepEqual(addresses(), ["10.65.0.0/32"]);
    await dataplane.stop();
  });

  it("restores a removed address and records the repair", async () => {
    start();
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(1000);
    host.routes.moveAddress("10.65.0.0/32", undefined);
    await host.advance(11_000);
    assert.deepEqual(addresses(), ["10.65.0.0/32"]);
    assert.equal(host.status?.counters.drift.device, 1);
    const report = dataplane.inspect();
    await host.settle();
    const item = { kind: "device", name: "tunl0", state: "changed", detail: "address missing" };
    assert.deepEqual(
      (await report).repairs.map(({ items }) => items),
      [[item]],
    );
    await dataplane.stop();
  });

  it("reports a kernel without IPIP and still reaches in-sync", async () => {
    host.routes.missingKinds.add("ipip");
    start();
    const node: ToDataplane = {
      msg: "HostMetadataUpdate",
      hostname: "oak",
      ipv4_addr: "192.168.0.1/24",
      ipv6_addr: "",
      asnumber: "",
    };
    await host.send(dataplane, node, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(40_000);
    assert.equal(host.status?.phase, "in-sync");
    assert.match(host.status?.protection.problems[0]?.remedy ?? "", /modprobe ipip/);
    host.routes.missingKinds.clear();
    await host.advance(11_000);
    assert.deepEqual(host.status?.protection.problems, []);
    await dataplane.stop();
  });

  it("does nothing when RouteSyncDisabled is set", async () => {
    start({ RouteSyncDisabled: "true" });
    await host.send(dataplane, ON, localTunnelRoute("10.65.0.0/32"), IN_SYNC);
    await host.advance(1000);
    assert.equal(device(), undefined);
    await dataplane.stop();
  });
});
