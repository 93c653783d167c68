import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { GlobalBGPConfigUpdate, ToDataplane } from "@bulrush/proto";
import type { DataplaneHandle, InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../../testing/messages.ts";

const DEVICE = 5;
const OTHER = 6;

describe("BgpPeerAddresses", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;

  const peering = (v4: string, v6 = ""): GlobalBGPConfigUpdate => ({
    msg: "GlobalBGPConfigUpdate",
    service_cluster_cidrs: [],
    service_external_cidrs: [],
    service_loadbalancer_cidrs: [],
    local_workload_peering_ip_v4: v4,
    local_workload_peering_ip_v6: v6,
  });
  const peer = (name: string): ToDataplane =>
    workload(name, { ipv4_nets: ["10.65.0.7/32"], local_bgp_peer: { bgp_peer_name: "p" } });
  const plain = (name: string): ToDataplane => workload(name, { ipv4_nets: ["10.65.0.7/32"] });
  const send = async (to: DataplaneHandle, ...messages: readonly ToDataplane[]): Promise<void> => {
    await host.send(to, ...messages);
    await host.advance(500);
  };
  /** Returns each address with its interface index and scope, such as "5 10.0.0.9/32 link". */
  const addresses = (): string[] =>
    host.routes
      .addresses()
      .map(({ address, device, scope = "-" }) => `${device} ${address} ${scope}`)
      .sort();

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(DEVICE, "calia");
    host.routes.setLink(OTHER, "calib");
    dataplane = host.start();
  });

  it("adds link-scoped IPv4 and IPv6 peering addresses only to the interfaces of BGP peers", async () => {
    await send(dataplane, peering("10.0.0.9", "fd00::9"), peer("a"), plain("b"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link", "5 fd00::9/128 link"]);
    await dataplane.stop();
  });

  it("removes the address when the workload stops peering or is removed, or the peering address changes", async () => {
    await send(dataplane, peering("10.0.0.9"), peer("a"), peer("b"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link", "6 10.0.0.9/32 link"]);
    await send(dataplane, plain("a"));
    assert.deepEqual(addresses(), ["6 10.0.0.9/32 link"]);
    await send(dataplane, peering("10.0.0.8"));
    assert.deepEqual(addresses(), ["6 10.0.0.8/32 link"]);
    await send(dataplane, peering(""));
    assert.deepEqual(addresses(), []);
    await send(dataplane, peering("10.0.0.8"));
    await send(dataplane, workloadRemove("b"));
    assert.deepEqual(addresses(), []);
    await dataplane.stop();
  });

  it("preserves the workload's routes and neighbors, which the kernel drops with the last address", async () => {
    const kernelState = (): readonly string[][] => [host.routes.listing(), host.routes.neighborListing()];
    const withMac = { ipv4_nets: ["10.65.0.7/32"], mac: "ee:00:00:00:00:01" };
    await send(dataplane, peering("10.0.0.9"), workload("a", { ...withMac, local_bgp_peer: { bgp_peer_name: "p" } }));
    await send(dataplane, IN_SYNC);
    const before = kernelState();
    assert.deepEqual(before.flat().length, 2);
    // Each change must complete in a single apply, without advancing the clock.
    const written = host.routes.writes.length;
    await host.send(dataplane, peering("10.0.0.8"));
    assert.deepEqual([addresses(), kernelState()], [["5 10.0.0.8/32 link"], before]);
    assert.deepEqual(host.routes.writes.slice(written, written + 2), [
      "replace-address 10.0.0.8/32",
      "delete-address 10.0.0.9/32",
    ]);
    await host.advance(500);
    await host.send(dataplane, workload("a", withMac));
    assert.deepEqual([addresses(), kernelState()], [[], before]);
    await dataplane.stop();
  });

  it("replaces an existing peering address that has the wrong scope", async () => {
    host.routes.addAddress(DEVICE, "10.0.0.9/32", "universe");
    await send(dataplane, peering("10.0.0.9"), peer("a"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link"]);
    await dataplane.stop();
  });

  it("adds the address when the interface is created or recreated", async () => {
    host.routes.removeLink(DEVICE);
    await send(dataplane, peering("10.0.0.9"), peer("a"), IN_SYNC);
    assert.deepEqual(addresses(), []);
    host.routes.setLink(DEVICE, "calia");
    await host.advance(500);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link"]);
    host.routes.removeLink(DEVICE);
    host.routes.setLink(9, "calia");
    await host.advance(500);
    assert.deepEqual(addresses(), ["9 10.0.0.9/32 link"]);
    await dataplane.stop();
  });

  it("keeps correct addresses at startup and removes those of former peers", async () => {
    host.routes.addAddress(DEVICE, "10.0.0.9/32", "link");
    host.routes.addAddress(OTHER, "10.0.0.9/32", "link");
    await send(dataplane, peering("10.0.0.9"), peer("a"), plain("b"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link"]);
    assert.deepEqual(
      host.routes.writes.filter((write) => write.includes("address")),
      ["delete-address 10.0.0.9/32"],
    );
    await dataplane.stop();
  });

  describe("addresses left by a previous run", () => {
    const bothWritten = ["5 10.0.0.9/32 link", "5 fd00::9/128 link"];

    beforeEach(async () => {
      await send(dataplane, peering("10.0.0.9", "fd00::9"), peer("a"), IN_SYNC);
      assert.deepEqual(addresses(), bothWritten);
      await dataplane.stop();
      host.routes.addAddress(DEVICE, "169.254.1.1/32", "link");
      host.routes.addAddress(OTHER, "10.0.0.9/32", "link");
      host.routes.addAddress(OTHER, "fd00::9/128", "universe", 2);
      host.routes.setLink(2, "eth0");
      host.routes.addAddress(2, "10.0.0.9/32", "link", 80);
      dataplane = host.start();
    });

    const FOREIGN_ADDRESSES = [
      "2 10.0.0.9/32 link",
      "5 169.254.1.1/32 link",
      "6 10.0.0.9/32 link",
      "6 fd00::9/128 universe",
    ];

    it("are removed at startup if no peering address is configured, while foreign addresses stay", async () => {
      await send(dataplane, peer("a"), plain("b"));
      assert.equal(addresses().length, 6, "not before the datastore is in sync");
      await send(dataplane, IN_SYNC);
      assert.deepEqual(addresses(), FOREIGN_ADDRESSES);
      assert.ok(
        host.routes.listing().some((line) => line.startsWith("10.65.0.7/32")),
        "routes stay",
      );
      assert.equal(host.status?.counters.drift.device, 0);
      await dataplane.stop();
    });

    it("are removed on retry when the first listing fails", async () => {
      const addressesOf = host.routes.addresses.bind(host.routes);
      // Let the first request for addresses succeed, because the interface monitor makes it at startup.
      const failing = [false, true, true];
      host.routes.addresses = () => {
        if (failing.shift() === true) throw new Error("EINTR");
        return addressesOf();
      };
      await send(dataplane, peer("a"), plain("b"), IN_SYNC);
      await host.advance(1000);
      assert.deepEqual([failing, addresses()], [[], FOREIGN_ADDRESSES]);
      await dataplane.stop();
    });

    it("are replaced in both IP families when the peering addresses have changed", async () => {
      await send(dataplane, peering("10.0.0.8", "fd00::8"), peer("a"), IN_SYNC);
      assert.deepEqual(
        addresses().filter((text) => text.startsWith("5 ")),
        ["5 10.0.0.8/32 link", "5 fd00::8/128 link"],
      );
      await dataplane.stop();
    });
  });

  it("keeps leftover addresses on a kernel that does not store the address protocol", async () => {
    host.routes.omitAddressProtocols = true;
    await send(dataplane, peering("10.0.0.9"), peer("a"), IN_SYNC);
    await dataplane.stop();
    dataplane = host.start();
    await send(dataplane, peer("a"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link"]);
    await dataplane.stop();
  });

  it("removes only link-scoped /32 addresses, and only once a peering address is configured", async () => {
    host.routes.addAddress(DEVICE, "169.254.1.1/32", "link");
    host.routes.addAddress(DEVICE, "fe80::1/64", "link");
    host.routes.addAddress(DEVICE, "10.1.0.1/24", "universe");
    const all = addresses();
    await send(dataplane, peer("a"), plain("b"), IN_SYNC);
    assert.deepEqual(addresses(), all);
    await send(dataplane, peering("10.0.0.9"));
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link", "5 10.1.0.1/24 universe", "5 fe80::1/64 link"]);
    await dataplane.stop();
  });

  it("restores an address that another process removed, and counts it as drift", async () => {
    await send(dataplane, peering("10.0.0.9"), peer("a"), IN_SYNC);
    host.routes.moveAddress("10.0.0.9/32", undefined);
    assert.deepEqual(
      (await dataplane.inspect()).differences.map(({ detail, name, state }) => `${name} ${state} ${detail}`),
      ["calia missing address 10.0.0.9/32"],
    );
    await host.advance(500);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link"]);
    assert.equal(host.status?.counters.drift.device, 1);
    await dataplane.stop();
  });

  it("warns once when IPv6 is disabled on an interface, and adds the address once it is enabled", async () => {
    host.routes.withoutIpv6.add(DEVICE);
    await send(dataplane, peering("10.0.0.9", "fd00::9"), peer("a"), peer("b"), IN_SYNC);
    assert.deepEqual(addresses(), ["5 10.0.0.9/32 link", "6 10.0.0.9/32 link", "6 fd00::9/128 link"]);
    assert.equal(host.status?.phase, "in-sync");
    await host.advance(200_000);
    const warnings = host.logs.filter((line) => line.includes("Cannot add BGP peering address: IPv6 is disabled"));
    assert.deepEqual([warnings.length, host.status?.counters.drift.device], [1, 0]);
    host.routes.withoutIpv6.clear();
    await host.advance(100_000);
    assert.deepEqual(addresses().slice(0, 2), ["5 10.0.0.9/32 link", "5 fd00::9/128 link"]);
    assert.equal(host.status?.counters.drift.device, 0);
    await dataplane.stop();
  });

  it("writes no address when RouteSyncDisabled is set", async () => {
    await dataplane.stop();
    dataplane = host.start({ RouteSyncDisabled: "true" });
    await send(dataplane, peering("10.0.0.9"), peer("a"), IN_SYNC);
    assert.deepEqual(addresses(), []);
    await dataplane.stop();
  });

  it("keeps BIRD's routes on a workload interface only while the workload is a BGP peer", async () => {
    await send(dataplane, peer("a"), plain("b"), IN_SYNC);
    for (const device of [DEVICE, OTHER])
      host.routes.putRoute({ destination: `10.9.${device}.0/24`, device, via: "10.65.0.7", protocol: 12, metric: 32 });
    host.routes.putRoute({ destination: "10.8.0.0/24", device: DEVICE, protocol: 4, metric: 0 });
    dataplane.resync();
    await host.advance(500);
    const bird = "10.9.5.0/24 dev calia proto 12 metric 32 via 10.65.0.7";
    const others = (): string[] => host.routes.listing().filter((line) => !line.startsWith("10.65."));
    assert.deepEqual(others(), [bird]);
    await send(dataplane, plain("a"));
    assert.deepEqual(others(), []);
    await dataplane.stop();
  });
});
