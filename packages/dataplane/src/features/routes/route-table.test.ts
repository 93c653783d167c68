import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { Route, RouteOperation } from "@bulrush/netlink";
import type { ApplyContext } from "../../core/reconciler.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { runApply } from "../../testing/apply.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import type { RouteTarget } from "./route-class.ts";
import { RouteTable } from "./route-table.ts";

const OWNERSHIP = { InterfacePrefix: ["cali"], RemoveExternalRoutes: true, DeviceRouteProtocol: 3 };

const target = (destination: string, fields: Partial<RouteTarget> = {}): RouteTarget => ({
  destination,
  protocol: 3,
  metric: 1024,
  type: "unicast",
  scope: "link",
  ...fields,
});

describe("RouteTable", () => {
  let kernel: FakeRoutes;
  let interfaces: Interfaces;
  let table: RouteTable;

  /** Sets a link in the fake kernel and in the interface cache, as the interface monitor would. */
  const link = (index: number, name: string, up = true): void => {
    kernel.setLink(index, name, up);
    interfaces.put(name, { name, index, up, mtu: 1500, addresses: new Set() });
    table.touchInterface(name);
  };
  const unlink = (index: number, name: string): void => {
    kernel.removeLink(index);
    interfaces.put(name, undefined);
    table.touchInterface(name);
  };

  /** Runs release() and apply() with no conntrack cleanup pending. */
  const reconcile = (nowMs: number) => {
    const step = (context: ApplyContext): void => {
      table.release(context);
      table.apply(context, () => false);
    };
    const { counters, failures, requeueAtMs } = runApply({ routes: kernel }, step, nowMs);
    return { writes: counters.routeWrites, drift: counters.drift.route, failures, requeueAtMs };
  };

  beforeEach(() => {
    kernel = new FakeRoutes();
    interfaces = new Interfaces();
    table = new RouteTable(4, interfaces, OWNERSHIP);
  });

  it("writes a link route with protocol 3 and metric 1024 once the interface is up", () => {
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    reconcile(0);
    assert.deepEqual(kernel.listing(), []);
    link(5, "cali1");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("writes IPv6 routes with metric 1024", () => {
    table = new RouteTable(6, interfaces, OWNERSHIP);
    table.setRoutes("local-workload", "cali1", [target("fd65::2/128")]);
    link(5, "cali1");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["fd65::2/128 dev cali1 proto 3 metric 1024"]);
  });

  it("routes a contested address to the newest interface, and falls back when that is down or withdraws", () => {
    for (const name of ["cali1", "cali2"]) table.setRoutes("local-workload", name, [target("10.65.0.2/32")]);
    link(5, "cali1");
    link(6, "cali2");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali2 proto 3 metric 1024"]);
    link(6, "cali2", false);
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
    link(6, "cali2");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali2 proto 3 metric 1024"]);
    table.setRoutes("local-workload", "cali2", []);
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("restores the route after an interface flap", () => {
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    link(5, "cali1");
    reconcile(0);
    for (const up of [false, true, false, true]) {
      link(5, "cali1", up);
      assert.deepEqual(reconcile(0).failures, []);
    }
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("restores the route after a flap too short to change the cached link state", () => {
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    link(5, "cali1");
    reconcile(0);
    kernel.setLink(5, "cali1", false);
    kernel.setLink(5, "cali1", true);
    table.touchInterface("cali1");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("keeps an unknown route on a new workload interface for 10 s and requeues for then", () => {
    link(5, "cali1");
    kernel.putRoute({ destination: "10.65.0.9/32", device: 5, protocol: 3, metric: 0 });
    assert.equal(reconcile(1000).requeueAtMs, 11_000);
    assert.equal(reconcile(10_999).requeueAtMs, 11_000);
    assert.equal(kernel.listing().length, 1);
    assert.deepEqual(kernel.writes, []);
    assert.equal(reconcile(11_000).requeueAtMs, undefined);
    assert.deepEqual(kernel.listing(), []);
  });

  it("ends the grace period as soon as the interface has desired routes", () => {
    link(5, "cali1");
    kernel.putRoute({ destination: "10.65.0.9/32", device: 5, protocol: 3, metric: 0 });
    reconcile(0);
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    table.queueResync();
    reconcile(1);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("replaces the route when its source or protocol changes", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    reconcile(0);
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32", { source: "10.0.0.1", protocol: 7 })]);
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 7 metric 1024 src 10.0.0.1"]);
  });

  it("writes nothing when a route is removed and set again before the apply", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    reconcile(0);
    const before = kernel.writes.length;
    table.setRoutes("local-workload", "cali1", []);
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    assert.equal(reconcile(0).writes, 0);
    assert.equal(kernel.writes.length, before);
  });

  it("distinguishes routes to one destination by metric and removes a stale metric", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32"), target("10.65.0.2/32", { metric: 512 })]);
    reconcile(0);
    assert.equal(kernel.listing().length, 2);
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32", { metric: 512 })]);
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 512"]);
  });

  it("adopts correct routes at startup without writing", () => {
    link(5, "cali1");
    kernel.putRoute({ destination: "10.65.0.2/32", device: 5, protocol: 3, metric: 1024, scope: "link" });
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    const result = reconcile(0);
    assert.deepEqual([result.writes, result.drift, kernel.writes], [0, 0, []]);
  });

  it("modifies only the routes that it owns", () => {
    link(2, "eth0");
    link(5, "cali1");
    kernel.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.0.1", protocol: 4, metric: 0 });
    kernel.putRoute({ destination: "10.1.0.0/24", device: 2, protocol: 3, metric: 0 });
    kernel.putRoute({ destination: "10.9.0.0/26", type: "blackhole", protocol: 80, metric: 1024 });
    reconcile(0);
    reconcile(60_000);
    assert.deepEqual(kernel.listing(), [
      "0.0.0.0/0 dev eth0 proto 4 metric 0 via 192.168.0.1",
      "10.1.0.0/24 dev eth0 proto 3 metric 0",
    ]);
  });

  it("manages routes on host interfaces that only their attributes identify as owned", () => {
    const desired = target("10.65.1.0/26", { protocol: 99, metric: 0, via: "192.168.0.2", scope: "universe" });
    const blackhole = target("10.65.0.0/26", { protocol: 99, metric: 0, type: "blackhole", scope: "universe" });
    link(2, "eth0");
    table.setRoutes("no-encap", "eth0", [desired]);
    table.setRoutes("blackhole-no-encap", "", [blackhole]);
    assert.equal(reconcile(0).writes, 2);
    const both = kernel.listing();
    table.queueResync();
    assert.deepEqual([reconcile(0).drift, kernel.writes.length], [0, 2], "a resync finds no drift");
    table = new RouteTable(4, interfaces, OWNERSHIP);
    table.setRoutes("no-encap", "eth0", [desired]);
    table.setRoutes("blackhole-no-encap", "", [blackhole]);
    assert.deepEqual([reconcile(0).writes, kernel.listing()], [0, both], "a restart adopts the routes");
    table.setRoutes("no-encap", "eth0", []);
    table.setRoutes("blackhole-no-encap", "", []);
    reconcile(0);
    assert.deepEqual(kernel.listing(), []);
  });

  it("ignores a foreign IPv6 route with the same destination as a desired route", () => {
    table = new RouteTable(6, interfaces, OWNERSHIP);
    link(2, "eth0");
    link(3, "eth1");
    table.setRoutes("no-encap", "eth0", [target("fd65::/122", { protocol: 80, via: "fd00::2", scope: "universe" })]);
    reconcile(0);
    const owned = kernel.routes();
    const foreign: Route = { destination: "fd65::/122", device: 3, via: "fd00::3", protocol: 4, metric: 1024 };
    kernel.routes = () => [...owned, foreign];
    table.queueResync();
    assert.deepEqual([reconcile(0).drift, kernel.writes.length], [0, 1]);
  });

  it("removes a stale route with a TOS and keeps the desired route without one", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    reconcile(0);
    const stale: Route = { destination: "10.65.0.2/32", device: 5, protocol: 3, metric: 1024, scope: "link", tos: 16 };
    const owned = kernel.routes();
    kernel.routes = () => [...owned, stale];
    const requested: RouteOperation[] = [];
    kernel.apply = (operations) => {
      requested.push(...operations);
      return [];
    };
    table.queueResync();
    reconcile(60_000);
    // The delete request omits the route's protocol and scope, so it matches the route even if they change.
    const selector = { destination: "10.65.0.2/32", device: 5, metric: 1024, tos: 16 };
    assert.deepEqual(requested, [{ kind: "delete-route", route: selector }]);
  });

  it("sets the MTU on tunnel routes and replaces them when it changes", () => {
    link(6, "tunl0");
    const tunnelRoute = (mtu: number): RouteTarget =>
      target("10.65.1.0/26", { protocol: 80, metric: 0, via: "192.168.0.2", onlink: true, scope: "universe", mtu });
    table.setRoutes("ipip-tunnel", "tunl0", [tunnelRoute(1480)]);
    reconcile(0);
    assert.deepEqual(
      kernel.routes().map(({ mtu }) => mtu),
      [1480],
    );
    table.queueResync();
    assert.equal(reconcile(0).writes, 0);
    table.setRoutes("ipip-tunnel", "tunl0", [tunnelRoute(1380)]);
    reconcile(0);
    assert.deepEqual(
      kernel.routes().map(({ mtu }) => mtu),
      [1380],
    );
  });

  it("removes a stale route from an interface that has lost its carrier, where the kernel keeps it", () => {
    link(5, "cali1");
    kernel.putRoute({ destination: "10.65.0.9/32", device: 5, protocol: 3, metric: 1024 });
    reconcile(0);
    // The link is administratively up but has no carrier, so the kernel keeps its routes.
    interfaces.put("cali1", { name: "cali1", index: 5, up: false, mtu: 1500, addresses: new Set() });
    table.touchInterface("cali1");
    reconcile(10_001);
    assert.deepEqual(kernel.listing(), []);
  });

  it("keeps routes of other protocols on workload interfaces when RemoveExternalRoutes is false", () => {
    table = new RouteTable(4, interfaces, { ...OWNERSHIP, RemoveExternalRoutes: false });
    link(5, "cali1");
    kernel.putRoute({ destination: "10.65.0.9/32", device: 5, protocol: 12, metric: 0 });
    kernel.putRoute({ destination: "10.65.0.8/32", device: 5, protocol: 3, metric: 0 });
    reconcile(0);
    reconcile(10_000);
    assert.deepEqual(kernel.listing(), ["10.65.0.9/32 dev cali1 proto 12 metric 0"]);
  });

  it("restores a route that another process deleted on resync, and counts the drift", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32"), target("10.65.0.3/32")]);
    reconcile(0);
    kernel.dropRoute({ destination: "10.65.0.2/32", metric: 1024 });
    assert.equal(reconcile(0).writes, 0);
    table.queueResync();
    const result = reconcile(0);
    assert.deepEqual([result.writes, result.drift], [1, 1]);
    assert.equal(kernel.listing().length, 2);
  });

  describe("onRouteEvent()", () => {
    const [known, other]: readonly Route[] = [
      { destination: "10.65.0.2/32", device: 5, protocol: 3, metric: 1024, scope: "link", type: "unicast" },
      { destination: "10.99.0.0/16", device: 5, protocol: 3, metric: 0, scope: "link", type: "unicast" },
    ];

    beforeEach(() => {
      link(5, "cali1");
      table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
      reconcile(0);
    });

    it("restores a deleted route on the next apply and counts the drift", () => {
      kernel.dropRoute(known ?? assert.fail());
      assert.equal(table.onRouteEvent(known ?? assert.fail(), true), true);
      const result = reconcile(0);
      assert.deepEqual([result.writes, result.drift, kernel.listing().length], [1, 1, 1]);
    });

    it("counts no drift when an interface event follows the route deletion", () => {
      kernel.dropRoute(known ?? assert.fail());
      assert.equal(table.onRouteEvent(known ?? assert.fail(), true), true);
      table.touchInterface("cali1");
      assert.deepEqual([reconcile(0).drift, kernel.listing().length], [0, 1], "a brief flap is not drift");
      kernel.dropRoute(known ?? assert.fail());
      assert.equal(table.onRouteEvent(known ?? assert.fail(), true), true);
      unlink(5, "cali1");
      assert.deepEqual([reconcile(0).drift, kernel.listing()], [0, []]);
    });

    it("resyncs after a route change and counts drift only if the listing confirms it", () => {
      const changed: Route = { ...(known ?? assert.fail()), protocol: 99 };
      kernel.putRoute(changed);
      assert.equal(table.onRouteEvent(changed, false), true);
      const result = reconcile(0);
      assert.deepEqual([result.writes, result.drift], [1, 1]);
      assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
      assert.equal(table.onRouteEvent(changed, false), true);
      assert.deepEqual([reconcile(0).drift, kernel.listing().length], [0, 1]);
    });

    it("ignores its own writes, foreign routes and other tables", () => {
      for (const route of [known ?? assert.fail(), { ...(known ?? assert.fail()), table: 254 }])
        assert.equal(table.onRouteEvent(route, false), false);
      assert.equal(table.onRouteEvent({ ...(known ?? assert.fail()), table: 100 }, true), false);
      assert.equal(table.onRouteEvent({ ...(known ?? assert.fail()), device: 9 }, true), false);
      for (const isRemoved of [false, true]) assert.equal(table.onRouteEvent(other ?? assert.fail(), isRemoved), false);
      const listings = kernel.routeListings;
      assert.deepEqual([reconcile(0).writes, kernel.routeListings], [0, listings]);
    });
  });

  it("writes nothing when the route listing fails", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    kernel.failListings = true;
    assert.throws(() => reconcile(0));
    assert.deepEqual(kernel.writes, []);
    kernel.failListings = false;
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("reports a failed write, continues with the other routes, and retries", () => {
    link(5, "cali1");
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32"), target("10.65.0.3/32")]);
    kernel.failWritesOf = "10.65.0.2/32";
    assert.equal(reconcile(0).failures.length, 1);
    assert.deepEqual(kernel.listing(), ["10.65.0.3/32 dev cali1 proto 3 metric 1024"]);
    kernel.failWritesOf = undefined;
    assert.deepEqual(reconcile(0).failures, []);
    assert.equal(kernel.listing().length, 2);
  });

  it("drops a deleted interface's routes and restores them when it is recreated", () => {
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32")]);
    link(5, "cali1");
    reconcile(0);
    unlink(5, "cali1");
    assert.deepEqual(reconcile(0).failures, []);
    assert.equal(table.size, 0);
    link(9, "cali1");
    reconcile(0);
    assert.deepEqual(kernel.listing(), ["10.65.0.2/32 dev cali1 proto 3 metric 1024"]);
  });

  it("retries writes whose responses were lost", () => {
    link(5, "cali1");
    reconcile(0);
    table.setRoutes("local-workload", "cali1", [target("10.65.0.2/32"), target("10.65.0.3/32")]);
    kernel.dropAcks = true;
    assert.throws(() => reconcile(0));
    kernel.dropAcks = false;
    kernel.dropRoute({ destination: "10.65.0.3/32", metric: 1024 });
    assert.deepEqual(reconcile(0).failures, []);
    assert.deepEqual(kernel.listing(), [
      "10.65.0.2/32 dev cali1 proto 3 metric 1024",
      "10.65.0.3/32 dev cali1 proto 3 metric 1024",
    ]);
  });
});
