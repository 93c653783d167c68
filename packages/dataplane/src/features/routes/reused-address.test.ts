import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { Interfaces } from "../../kernel/interfaces.ts";
import { runApply } from "../../testing/apply.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import type { RouteTarget } from "./route-class.ts";
import { RouteTable } from "./route-table.ts";

const OWNERSHIP = { InterfacePrefix: ["cali"], RemoveExternalRoutes: true, DeviceRouteProtocol: 3 };
const ADDRESS = "10.65.0.2";
const route = (fields: Partial<RouteTarget> = {}): RouteTarget => ({
  destination: `${ADDRESS}/32`,
  protocol: 3,
  metric: 1024,
  type: "unicast",
  scope: "link",
  ...fields,
});

/** An address is freed, and its conntrack entries must be deleted, when its local workload no longer owns it. */
describe("RouteTable.release()", () => {
  let kernel: FakeRoutes;
  let interfaces: Interfaces;
  let table: RouteTable;
  let nowMs: number;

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
  /** Runs release() and apply(), and returns the freed addresses. */
  const reconcile = (): readonly string[] => {
    const freed = table.release(context());
    table.apply(context(), () => false);
    return freed;
  };

  const context = () => runApply({ routes: kernel }, () => undefined, nowMs);

  beforeEach(() => {
    kernel = new FakeRoutes();
    interfaces = new Interfaces();
    table = new RouteTable(4, interfaces, OWNERSHIP);
    nowMs = 60_000;
    link(2, "eth0");
    link(5, "cali1");
    link(6, "cali2");
    link(7, "vxlan.calico");
    table.setRoutes("local-workload", "cali1", [route()]);
    reconcile();
  });

  it("deletes the old route and frees an address that moves to another interface", () => {
    table.setRoutes("local-workload", "cali1", []);
    table.setRoutes("local-workload", "cali2", [route()]);
    assert.deepEqual(table.release(context()), [ADDRESS]);
    assert.deepEqual(kernel.listing(), []);
    table.apply(context(), () => false);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev cali2 proto 3 metric 1024`]);
  });

  it("returns a freed address on the next call when the route deletion's response was lost", () => {
    table.setRoutes("local-workload", "cali1", []);
    kernel.dropAcks = true;
    assert.throws(() => table.release(context()));
    kernel.dropAcks = false;
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(reconcile(), []);
  });

  it("frees an address whose route is no longer desired", () => {
    table.setRoutes("local-workload", "cali1", []);
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(kernel.listing(), []);
    assert.deepEqual(reconcile(), []);
  });

  it("frees an address that moves to another host", () => {
    table.setRoutes("local-workload", "cali1", []);
    table.setRoutes("vxlan-tunnel", "vxlan.calico", [route({ via: "10.66.0.0", protocol: 80 })]);
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev vxlan.calico proto 80 metric 1024 via 10.66.0.0`]);
  });

  it("frees an address that moves from another host to a local workload", () => {
    table.setRoutes("local-workload", "cali1", []);
    table.setRoutes("vxlan-tunnel", "vxlan.calico", [route({ via: "10.66.0.0", protocol: 80 })]);
    reconcile();
    table.setRoutes("local-workload", "cali2", [route()]);
    assert.deepEqual(reconcile(), [ADDRESS]);
  });

  it("frees nothing when an address moves between remote hosts", () => {
    const remote = route({ destination: "10.65.0.9/32", via: "10.66.0.0", protocol: 80 });
    table.setRoutes("vxlan-tunnel", "vxlan.calico", [remote]);
    assert.deepEqual(reconcile(), []);
    table.setRoutes("vxlan-tunnel", "vxlan.calico", [{ ...remote, via: "10.67.0.0" }]);
    assert.deepEqual(reconcile(), []);
    table.setRoutes("vxlan-tunnel", "vxlan.calico", []);
    table.setRoutes("no-encap", "eth0", [{ ...remote, via: "192.168.0.2" }]);
    assert.deepEqual(reconcile(), []);
  });

  it("frees nothing when only the metric changes", () => {
    table.setRoutes("local-workload", "cali1", [route({ metric: 512 })]);
    assert.deepEqual(reconcile(), []);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev cali1 proto 3 metric 512`]);
  });

  it("frees nothing when deleting a stale route on an interface that does not own the address", () => {
    kernel.putRoute({ destination: `${ADDRESS}/32`, device: 6, protocol: 3, metric: 7 });
    table.queueResync();
    nowMs += 60_000;
    assert.deepEqual(reconcile(), []);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev cali1 proto 3 metric 1024`]);
  });

  it("frees nothing when a subnet route is removed", () => {
    table.setRoutes("local-workload", "cali1", [route(), route({ destination: "10.65.9.0/24" })]);
    reconcile();
    table.setRoutes("local-workload", "cali1", [route()]);
    assert.deepEqual(reconcile(), []);
  });

  it("frees an address when its interface is recreated, but not while it is down or missing", () => {
    link(5, "cali1", false);
    assert.deepEqual(reconcile(), []);
    link(5, "cali1");
    assert.deepEqual(reconcile(), []);
    unlink(5, "cali1");
    assert.deepEqual(reconcile(), []);
    link(9, "cali1");
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev cali1 proto 3 metric 1024`]);
  });

  it("frees an address whose interface was deleted before its endpoint", () => {
    unlink(5, "cali1");
    assert.deepEqual(reconcile(), []);
    table.setRoutes("local-workload", "cali1", []);
    assert.deepEqual(reconcile(), [ADDRESS]);
  });

  it("infers an address's previous owner from the routes at startup", () => {
    table = new RouteTable(4, interfaces, OWNERSHIP);
    table.setRoutes("local-workload", "cali2", [route()]);
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(kernel.listing(), [`${ADDRESS}/32 dev cali2 proto 3 metric 1024`]);
  });

  it("frees an address found at startup only after the interface's grace period", () => {
    table = new RouteTable(4, interfaces, OWNERSHIP);
    assert.deepEqual(reconcile(), []);
    nowMs += 9999;
    assert.deepEqual(reconcile(), []);
    nowMs += 1;
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.deepEqual(kernel.listing(), []);
  });

  it("defers only the route of an address that awaits conntrack cleanup", () => {
    table.setRoutes("local-workload", "cali1", []);
    table.setRoutes("local-workload", "cali2", [route(), route({ destination: "10.65.0.3/32" })]);
    table.release(context());
    table.apply(context(), (address) => address === ADDRESS);
    assert.deepEqual(kernel.listing(), ["10.65.0.3/32 dev cali2 proto 3 metric 1024"]);
    assert.deepEqual(reconcile(), []);
    assert.equal(kernel.listing().length, 2);
  });

  it("does not route an address to an interface that appeared between release and apply", () => {
    table.setRoutes("local-workload", "cali2", [route()]);
    unlink(5, "cali1");
    unlink(6, "cali2");
    table.release(context());
    link(8, "cali2");
    table.apply(context(), () => false);
    assert.deepEqual(kernel.listing(), []);
    assert.deepEqual(reconcile(), [ADDRESS]);
    assert.equal(kernel.listing().length, 1);
  });
});
