import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { openRouteConnection, type Route, type RouteOperation } from "@bulrush/netlink";
import { kernelTests } from "@bulrush/testkit";
import { FakeRoutes } from "../testing/fake-routes.ts";
import type { RouteAccess } from "./kernel.ts";

const NAME = "vx0";
const CREATE: RouteOperation = { kind: "add-vxlan", vxlan: { name: NAME, vni: 7, port: 4789, up: true } };

/** The kernel routing behavior that reconcilers rely on, which the fake kernel must reproduce. */
function complianceSuite(open: () => RouteAccess): void {
  let access: RouteAccess;
  let device: number;
  /** Returns "index errno" for each rejected operation. */
  const write = (...operations: RouteOperation[]): string[] =>
    access.apply(operations).map(({ error, index }) => `${index} ${error.errnoName}`);
  const route = (fields: Partial<Route> = {}): Route => ({
    destination: "10.65.0.2/32",
    device,
    protocol: 80,
    metric: 5,
    scope: "link",
    ...fields,
  });
  const put = (fields?: Partial<Route>): RouteOperation => ({ kind: "replace-route", route: route(fields) });
  const listRoutes = (table = 254): Route[] => access.routes({ family: 4, device, table });

  beforeEach(() => {
    access = open();
    assert.deepEqual(write(CREATE), []);
    device = access.links().find(({ name }) => name === NAME)?.index ?? assert.fail();
  });
  afterEach(() => {
    write({ kind: "delete-link", link: NAME });
    access.close();
  });

  it("identifies a route by destination, metric and table", () => {
    assert.deepEqual(write(put(), put({ mtu: 1400 }), put({ metric: 6 }), put({ table: 9 })), []);
    assert.deepEqual(
      listRoutes().map(({ metric, mtu }) => `${metric} ${mtu}`),
      ["5 1400", "6 undefined"],
    );
    assert.equal(listRoutes(9).length, 1);
  });

  it("filters routes by family and protocol", () => {
    write(put(), put({ metric: 6, protocol: 12 }));
    assert.equal(access.routes({ family: 4, protocol: 12 }).length, 1);
    assert.equal(access.routes({ family: 6, protocol: 12 }).length, 0);
  });

  it("reports each rejected operation and continues", () => {
    const errors = write(
      CREATE,
      { kind: "delete-route", route: route() },
      { kind: "delete-address", address: { device, address: "10.0.0.1/32" } },
      { kind: "delete-neighbor", neighbor: { device, address: "10.0.0.2" } },
      put(),
    );
    assert.deepEqual(errors, ["0 EEXIST", "1 ESRCH", "2 EADDRNOTAVAIL", "3 ENOENT"]);
    assert.equal(listRoutes().length, 1);
  });

  it("removes and rejects the routes of a link that is down", () => {
    assert.deepEqual(write(put(), { kind: "change-link", link: device, change: { up: false } }, put()), ["2 ENETDOWN"]);
    assert.deepEqual(listRoutes(), []);
  });

  it("removes and rejects the routes of a deleted link", () => {
    assert.deepEqual(write(put(), { kind: "delete-link", link: device }, put()), ["2 ENODEV"]);
    assert.deepEqual(access.routes({ family: 4 }), []);
  });

  it("removes a link's routes and neighbors with its last IPv4 address", () => {
    const address = { device, address: "10.0.0.1/32" };
    const neighbor = { device, address: "10.65.0.2", mac: "ee:00:00:00:00:01", state: 0x80 };
    const counts = (): number[] => [listRoutes().length, access.neighbors({ family: 4, device }).length];
    write({ kind: "replace-address", address }, { kind: "replace-neighbor", neighbor }, put());
    assert.deepEqual(counts(), [1, 1]);
    write({ kind: "delete-address", address });
    assert.deepEqual(counts(), [0, 0]);
  });

  it("rejects a duplicate or missing routing rule", () => {
    const rule = { family: 4, priority: 99, table: 9 } as const;
    const kinds = ["add-rule", "add-rule", "delete-rule", "delete-rule"] as const;
    assert.deepEqual(write(...kinds.map((kind) => ({ kind, rule }))), ["1 EEXIST", "3 ENOENT"]);
  });
}

kernelTests(import.meta.filename, () => {
  describe("RouteAccess of the kernel", () => complianceSuite(openRouteConnection));
  describe("RouteAccess of FakeRoutes", () => complianceSuite(() => new FakeRoutes()));
});
