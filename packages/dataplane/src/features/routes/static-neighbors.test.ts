import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { Interfaces } from "../../kernel/interfaces.ts";
import { runApply } from "../../testing/apply.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { StaticNeighbors } from "./static-neighbors.ts";

const MAC = "aa:bb:cc:dd:ee:01";

describe("StaticNeighbors.apply()", () => {
  let kernel: FakeRoutes;
  let interfaces: Interfaces;
  let neighbors: StaticNeighbors;

  const apply = () => runApply({ routes: kernel }, (context) => neighbors.apply(context));
  const link = (index: number, name: string, up = true): void => {
    kernel.setLink(index, name, up);
    interfaces.put(name, { name, index, up, mtu: 1500, addresses: new Set() });
    neighbors.touchInterface(name);
  };

  beforeEach(() => {
    kernel = new FakeRoutes();
    interfaces = new Interfaces();
    neighbors = new StaticNeighbors(interfaces);
  });

  it("writes an entry once the interface is up, and again after it flapped", () => {
    neighbors.set("cali1", new Map([["10.65.0.2", MAC]]));
    apply();
    assert.deepEqual(kernel.neighborListing(), []);
    link(5, "cali1");
    apply();
    assert.deepEqual(kernel.neighborListing(), [`10.65.0.2 dev cali1 ${MAC}`]);
    link(5, "cali1", false);
    link(5, "cali1");
    apply();
    assert.deepEqual(kernel.neighborListing(), [`10.65.0.2 dev cali1 ${MAC}`]);
  });

  it("restores a deleted entry on resync", () => {
    link(5, "cali1");
    neighbors.set("cali1", new Map([["10.65.0.2", MAC]]));
    apply();
    kernel.apply([{ kind: "delete-neighbor", neighbor: { device: 5, address: "10.65.0.2" } }]);
    neighbors.queueResync();
    assert.equal(apply().repair.items.length, 1);
    assert.deepEqual(kernel.neighborListing(), [`10.65.0.2 dev cali1 ${MAC}`]);
  });

  it("writes nothing at startup when the entry exists", () => {
    link(5, "cali1");
    kernel.apply([{ kind: "replace-neighbor", neighbor: { device: 5, address: "10.65.0.2", mac: MAC, state: 0x80 } }]);
    const before = kernel.writes.length;
    neighbors.set("cali1", new Map([["10.65.0.2", MAC.toUpperCase()]]));
    apply();
    assert.equal(kernel.writes.length, before);
  });

  it("removes only its own entries when they are no longer desired", () => {
    link(5, "cali1");
    kernel.apply([{ kind: "replace-neighbor", neighbor: { device: 5, address: "10.9.9.9", mac: MAC, state: 0x80 } }]);
    neighbors.set("cali1", new Map([["10.65.0.2", MAC]]));
    apply();
    neighbors.set("cali1", new Map());
    apply();
    assert.deepEqual(kernel.neighborListing(), [`10.9.9.9 dev cali1 ${MAC}`]);
  });

  it("retries a removal that failed or whose response was lost", () => {
    link(5, "cali1");
    neighbors.set("cali1", new Map([["10.65.0.2", MAC]]));
    apply();
    neighbors.set("cali1", new Map());
    kernel.failWritesOf = "10.65.0.2";
    assert.equal(apply().failures.length, 1);
    kernel.dropAcks = true;
    assert.throws(() => apply());
    Object.assign(kernel, { dropAcks: false, failWritesOf: undefined });
    apply();
    assert.deepEqual(kernel.neighborListing(), []);
  });

  it("rewrites the entry when the interface is recreated with another index", () => {
    link(5, "cali1");
    neighbors.set("cali1", new Map([["10.65.0.2", MAC]]));
    apply();
    kernel.removeLink(5);
    kernel.setLink(9, "cali1");
    interfaces.put("cali1", { name: "cali1", index: 9, up: true, mtu: 1500, addresses: new Set() });
    neighbors.queueResync();
    apply();
    assert.deepEqual(kernel.neighborListing(), [`10.65.0.2 dev cali1 ${MAC}`]);
  });
});
