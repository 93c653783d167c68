import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneHandle } from "../api/handle.ts";
import { FakeHost } from "../testing/fake-host.ts";
import { workload, workloadRemove } from "../testing/messages.ts";
import { POD, INITIAL_MESSAGES, transactionError, singlePodHost } from "../testing/single-pod-fixture.ts";

describe("interfaces, routes and sysctls", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const writes = (): number => host.nft.transactions.length;

  beforeEach(() => {
    host = singlePodHost();
    dataplane = host.start();
  });

  it("writes routes when the interface appears after its endpoint", async () => {
    host.routes.removeLink(5);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.deepEqual(host.routes.listing(), []);
    host.routes.setLink(8, "calia");
    await host.advance(100);
    assert.equal(host.routes.listing().length, 2);
  });

  it("removes an unknown route on a workload interface after a 10 s grace period", async () => {
    host.routes.setLink(6, "calib");
    host.routes.putRoute({ destination: "10.65.0.9/32", device: 6, protocol: 3, metric: 0 });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(9_900);
    assert.equal(host.routes.listing().length, 3);
    await host.advance(200);
    assert.equal(host.routes.listing().length, 2);
  });

  it("keeps the route of an unknown pod until the cluster has a policy", async () => {
    host.routes.setLink(6, "calib");
    host.routes.putRoute({ destination: "10.65.0.9/32", device: 6, protocol: 3, metric: 0 });
    await host.send(dataplane, { msg: "UnknownPodsUpdate", areAllowed: true }, ...INITIAL_MESSAGES);
    await host.advance(20_000);
    assert.equal(host.routes.listing().length, 3);
    await host.send(dataplane, { msg: "UnknownPodsUpdate", areAllowed: false });
    assert.equal(host.routes.listing().length, 2);
  });

  it("restores the configured route source address after the address is removed and re-added", async () => {
    await dataplane.stop();
    dataplane = host.start({ DeviceRouteSourceAddress: "192.168.0.7", DeviceRouteSourceAddressIPv6: "fd00::7" });
    for (const address of ["192.168.0.7/24", "fd00::7/64"]) host.routes.addAddress(2, address);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(500);
    const before = host.routes.listing();
    assert.deepEqual(
      before.map((line) => / src (\S+)/.exec(line)?.[1]),
      ["192.168.0.7", "fd00::7"],
    );
    // When a source address is removed, the kernel deletes its IPv4 routes and clears the source of its IPv6 routes.
    // Some kernel versions send no notification.
    host.routes.dropRoute({ destination: "10.65.0.7/32", metric: 1024 });
    host.routes.putRoute({ destination: "fd65::7/128", device: 5, protocol: 3, metric: 1024 });
    for (const address of ["192.168.0.7/24", "fd00::7/64"]) {
      host.routes.moveAddress(address, undefined);
      host.routes.addAddress(2, address);
    }
    await host.advance(500);
    assert.deepEqual(host.routes.listing(), before);
  });

  it("programs policy but no routes or neighbors with RouteSyncDisabled", async () => {
    await dataplane.stop();
    dataplane = host.start({ RouteSyncDisabled: "true" });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.deepEqual(host.routes.writes, []);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("applies policy when a route write fails, and retries the route", async () => {
    host.routes.failWritesOf = "10.65.0.7/32";
    void dataplane.send(INITIAL_MESSAGES);
    dataplane.mark(1);
    await host.settle();
    assert.deepEqual([host.applied, host.status?.phase], [[1], "retrying"]);
    assert.deepEqual(host.routes.listing(), ["fd65::7/128 dev calia proto 3 metric 1024"]);
    host.routes.failWritesOf = undefined;
    await host.advance(200);
    assert.deepEqual([host.routes.listing().length, host.status?.phase], [2, "in-sync"]);
  });

  it("reports an endpoint as down until a failed sysctl write succeeds", async () => {
    host.sysctls.failing = "calia/proxy_arp";
    await host.send(dataplane, ...INITIAL_MESSAGES);
    const down = { msg: "WorkloadEndpointStatusUpdate", id: POD.id, status: "down" };
    assert.deepEqual(host.messages, [down, { msg: "DataplaneInSync" }]);
    host.sysctls.failing = undefined;
    await host.advance(500);
    assert.deepEqual(host.messages.slice(2), [{ ...down, status: "up" }]);
  });

  describe("persistent failures", () => {
    const IN_SYNC_MESSAGE = { msg: "DataplaneInSync" };
    const inSyncCount = (): number => host.messages.filter(({ msg }) => msg === "DataplaneInSync").length;

    it("a failing route does not block DataplaneInSync, appears in the status and is retried with backoff", async () => {
      host.routes.failWritesOf = "10.65.0.7/32";
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.deepEqual(host.messages.at(-1), IN_SYNC_MESSAGE);
      await host.advance(60_000);
      assert.equal(inSyncCount(), 1);
      assert.equal(host.status?.phase, "retrying");
      assert.match(host.status?.reason ?? "", /^Failed to update route 10\.65\.0\.7\/32: /);
      const attempts = host.status?.counters.applyFailures ?? 0;
      assert.ok(attempts >= 10 && attempts <= 16, `Expected a backoff from 0.1 s to 10 s; got ${attempts} attempts`);
      host.routes.failWritesOf = undefined;
      await host.advance(10_000);
      assert.deepEqual([host.routes.listing().length, host.status?.phase, inSyncCount()], [2, "in-sync", 1]);
    });

    it("a failing route does not delay the retry of a new, transient failure", async () => {
      host.routes.failWritesOf = "10.65.0.7/32";
      await host.send(dataplane, ...INITIAL_MESSAGES);
      // Let the backoff reach its maximum of 10 s.
      await host.advance(60_000);
      host.sysctls.failing = "calib/proxy_arp";
      host.routes.setLink(6, "calib");
      await host.send(dataplane, workload("b", { ipv4_nets: ["10.65.0.8/32"], profile_ids: ["kns.default"] }));
      await host.advance(200);
      host.sysctls.failing = undefined;
      await host.advance(500);
      assert.ok(host.sysctls.writes.includes("net/ipv4/conf/calib/proxy_arp=1"));
    });

    it("a failing IPv6 route dump does not block IPv4 routes or neighbors", async () => {
      host.routes.failListings = 6;
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.deepEqual(host.messages.at(-1), IN_SYNC_MESSAGE);
      assert.deepEqual(host.routes.listing(), ["10.65.0.7/32 dev calia proto 3 metric 1024"]);
      assert.equal(host.routes.neighborListing().length, 1);
      assert.match(host.status?.reason ?? "", /^Failed to list IPv6 routes: /);
      host.routes.failListings = false;
      await host.advance(200);
      assert.deepEqual([host.routes.listing().length, host.status?.phase], [2, "in-sync"]);
    });

    it("an IPv6 route on an interface with IPv6 disabled is logged once and added when IPv6 is enabled", async () => {
      host.routes.withoutIpv6.add(5);
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.deepEqual([host.messages.at(-1), host.status?.phase], [IN_SYNC_MESSAGE, "in-sync"]);
      host.routes.setLink(5, "calia", true, 1400);
      await host.advance(200_000);
      assert.deepEqual(
        host.logs.filter((line) => line.includes("Cannot add route")),
        ["warn Cannot add route: IPv6 is disabled"],
      );
      host.routes.withoutIpv6.delete(5);
      // The kernel adds a link-local address when IPv6 is enabled.
      host.routes.addAddress(5, "fe80::1/64");
      await host.advance(500);
      assert.equal(host.routes.listing().length, 2);
    });

    it("a rejected ruleset blocks DataplaneInSync", async () => {
      host.nft.failRuns(transactionError(), 1000);
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.advance(5000);
      assert.deepEqual([inSyncCount(), host.status?.ready, host.fatal.length], [0, false, 1]);
    });
  });

  it("continues and retries when a sysctl cannot be read", async () => {
    host.sysctls.unreadable = "conf/default/rp_filter";
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.deepEqual([host.fatal, host.status?.phase, host.routes.listing().length], [[], "retrying", 2]);
    host.sysctls.unreadable = undefined;
    await host.advance(500);
    assert.equal(host.status?.phase, "in-sync");
  });

  it("does not enable IP forwarding before the rules are programmed", async () => {
    host.nft.failRuns(transactionError());
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.deepEqual([writes(), host.sysctls.writes], [0, []]);
    await host.advance(100);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.ok(host.sysctls.writes.includes("net/ipv4/ip_forward=1"));
  });

  it("enables IP forwarding unless IPForwarding is Disabled", async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.ok(host.sysctls.writes.includes("net/ipv4/ip_forward=1"));
    const other = new FakeHost();
    await other.send(other.start({ IPForwarding: "Disabled" }), ...INITIAL_MESSAGES);
    assert.ok(!other.sysctls.writes.includes("net/ipv4/ip_forward=1"));
  });

  const node = (hostname: string, more = {}): ToDataplane => ({
    msg: "HostMetadataUpdate",
    hostname,
    ipv4_addr: "192.0.2.1/24",
    ipv6_addr: "",
    asnumber: "",
    ...more,
  });
  const pool: ToDataplane = {
    msg: "IPAMPoolUpdate",
    id: "10.65.0.0-16",
    pool: { cidr: "10.65.0.0/16", masquerade: false, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
  };
  for (const [condition, settings, messages, forwards] of [
    ["has no workloads", {}, [], false],
    ["is a Node without a pod network", {}, [node("here")], false],
    ["is outside a cluster with a pod network", {}, [node("other", { pod_cidrs: ["10.65.1.0/24"] }), pool], false],
    ["is a Node with a pod CIDR", {}, [node("here", { pod_cidrs: ["10.65.1.0/24"] })], true],
    ["is a Node of a cluster with an IP pool", {}, [node("here"), pool], true],
    ["sets IPForwarding=Enabled", { IPForwarding: "Enabled" }, [], true],
  ] as const)
    it(`${forwards ? "enables forwarding" : "leaves forwarding alone"} on a host that ${condition}`, async () => {
      const other = new FakeHost();
      await other.send(other.start({ FelixHostname: "here", ...settings }), ...messages, { msg: "InSync" });
      assert.deepEqual(
        other.sysctls.writes.filter((write) => write.includes("forward")),
        forwards ? ["net/ipv4/ip_forward=1", "net/ipv6/conf/all/forwarding=1"] : [],
      );
    });

  it("enables forwarding for the first workload, and does not count that as drift", async () => {
    await host.send(dataplane, { msg: "InSync" });
    assert.ok(!host.sysctls.writes.includes("net/ipv4/ip_forward=1"));
    await host.send(dataplane, ...INITIAL_MESSAGES.slice(0, -1));
    await host.advance(200);
    assert.ok(host.sysctls.writes.includes("net/ipv4/ip_forward=1"));
    assert.equal(host.status?.counters.drift.sysctl, 0);
  });

  describe("workload address reuse", () => {
    const SUCCESSOR = workload("b", { ipv4_nets: ["10.65.0.7/32"], profile_ids: ["kns.default"] });

    beforeEach(async () => {
      host.routes.setLink(6, "calib");
      // The fake also records the addresses that revocation only lists.
      await dataplane.stop();
      dataplane = host.start({ TerminateDeniedConnections: "false" });
      await host.send(dataplane, ...INITIAL_MESSAGES);
    });

    it("deletes the conntrack entries before routing the address to the new workload", async () => {
      await host.advance(1000);
      await host.send(dataplane, workloadRemove("a"), SUCCESSOR);
      assert.deepEqual(host.flows.deleted, ["10.65.0.7", "fd65::7"]);
      assert.deepEqual(host.flows.routesAtDeletion[0], []);
      assert.deepEqual(host.routes.listing(), ["10.65.0.7/32 dev calib proto 3 metric 1024"]);
    });

    it("delays only the route whose conntrack entries cannot be deleted", async () => {
      host.flows.failing = "10.65.0.7";
      await host.advance(1000);
      await host.send(dataplane, workloadRemove("a"), {
        ...SUCCESSOR,
        endpoint: { ...SUCCESSOR.endpoint, ipv4_nets: ["10.65.0.7/32", "10.65.0.8/32"] },
      });
      assert.deepEqual(host.routes.listing(), ["10.65.0.8/32 dev calib proto 3 metric 1024"]);
      assert.equal(host.status?.phase, "retrying");
      host.flows.failing = undefined;
      await host.advance(1000);
      assert.equal(host.routes.listing().length, 2);
      assert.deepEqual([host.flows.deleted, host.status?.phase], [["fd65::7", "10.65.0.7"], "in-sync"]);
    });

    it("preserves conntrack entries across a restart and an update that keeps the address", async () => {
      await host.advance(1000);
      await host.send(dataplane, { ...POD, endpoint: { ...POD.endpoint, profile_ids: [] } });
      await dataplane.stop();
      dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.deepEqual(host.flows.deleted, []);
    });
  });
});
