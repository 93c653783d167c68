import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import type { DataplaneHandle } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../../testing/messages.ts";

const DEVICE = 5;
const NORMAL = ["10.65.0.7/32 dev calia proto 3 metric 1024"];
const ELEVATED = ["10.65.0.7/32 dev calia proto 3 metric 512"];

describe("LiveMigrations", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const vm = (role?: DataplaneWorkloadEndpoint["live_migration_role"]): ToDataplane =>
    workload("a", {
      ipv4_nets: ["10.65.0.7/32"],
      mac: "ee:00:00:00:00:01",
      ...(role === undefined ? {} : { live_migration_role: role }),
    });
  const send = async (...messages: readonly ToDataplane[]): Promise<void> => {
    await host.send(dataplane, ...messages);
    await host.advance(300);
  };
  const routes = (): string[] => host.routes.listing();
  const arrive = async (): Promise<void> => {
    host.announced.add(DEVICE);
    await host.advance(500);
  };

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(DEVICE, "calia");
    dataplane = host.start();
  });

  it("keeps the elevated route of a migrated VM across a restart", async () => {
    await send(vm("target"), IN_SYNC);
    await arrive();
    assert.deepEqual(routes(), ELEVATED);
    await dataplane.stop();
    const before = host.routes.writes.length;
    dataplane = host.start();
    await send(vm("target"), IN_SYNC);
    await host.advance(30_000);
    assert.deepEqual(routes(), ELEVATED);
    assert.deepEqual(
      host.routes.writes.slice(before).filter((write) => write.includes("route")),
      [],
    );
    await send(vm());
    assert.deepEqual(routes(), ELEVATED);
    await host.advance(31_000);
    assert.deepEqual(routes(), NORMAL);
  });

  it("reports a VM's arrival once, with its addresses", async () => {
    const arrivals = (): unknown[] => host.messages.filter(({ msg }) => msg === "LiveMigrationArrival");
    await send(vm("target"), IN_SYNC);
    assert.deepEqual(arrivals(), []);
    await arrive();
    await arrive();
    const { id } = workload("a");
    assert.deepEqual(arrivals(), [{ msg: "LiveMigrationArrival", id, addresses: ["10.65.0.7"] }]);
    await send(vm());
    await send(vm("target"));
    await arrive();
    assert.equal(arrivals().length, 2);
    host.failAnnouncementWatch = true;
    await send(workloadRemove("a"), vm("target"));
    assert.equal(arrivals().length, 2, "no arrival is reported without an announcement watch");
  });

  it("programs no route or neighbor for a target until the VM announces itself, then an elevated route", async () => {
    await send(vm("target"), IN_SYNC);
    await host.advance(60_000);
    assert.deepEqual([routes(), host.routes.neighborListing()], [[], []]);
    await arrive();
    assert.deepEqual(routes(), ELEVATED);
    assert.equal(host.routes.neighborListing().length, 1);
    await host.advance(60_000);
    assert.deepEqual(routes(), ELEVATED);
    await dataplane.stop();
  });

  it("restores the normal priority 30 s after the migration ends, without deleting flows", async () => {
    await send(vm("target"), IN_SYNC);
    await arrive();
    await send(vm("none"));
    await host.advance(29_000);
    assert.deepEqual(routes(), ELEVATED);
    await host.advance(2000);
    assert.deepEqual(routes(), NORMAL);
    assert.deepEqual(host.flows.deleted, []);
    await dataplane.stop();
  });

  it("programs a normal route immediately when announcements cannot be watched", async () => {
    host.failAnnouncementWatch = true;
    await send(vm("target"), IN_SYNC);
    assert.deepEqual(routes(), NORMAL);
    await send(vm("target"));
    await host.advance(60_000);
    assert.deepEqual(routes(), NORMAL);
    await send(vm("none"));
    await host.advance(60_000);
    assert.deepEqual(routes(), NORMAL);
    await send(workloadRemove("a"));
    assert.deepEqual(routes(), []);
    await dataplane.stop();
  });

  it("leaves no route after a failed migration", async () => {
    await send(vm("target"), IN_SYNC);
    await send(workloadRemove("a"));
    await arrive();
    assert.deepEqual(routes(), []);
    await dataplane.stop();
  });

  it("programs a normal route when the migration ends before any announcement", async () => {
    await send(vm("target"), IN_SYNC);
    await send(vm());
    assert.deepEqual(routes(), NORMAL);
    await dataplane.stop();
  });

  for (const [condition, nextMessage, expected] of [
    ["migrates away again", () => vm("source"), NORMAL],
    ["is removed", () => workloadRemove("a"), []],
  ] as const)
    it(`removes the elevated route when the VM ${condition}`, async () => {
      await send(vm("target"), IN_SYNC);
      await arrive();
      await send(nextMessage());
      assert.deepEqual(routes(), expected);
      await dataplane.stop();
    });

  it("keeps a source's route, and treats a returning VM as a new target", async () => {
    await send(vm("source"), IN_SYNC);
    assert.deepEqual(routes(), NORMAL);
    await send(vm("target"));
    assert.deepEqual(routes(), []);
    await arrive();
    assert.deepEqual(routes(), ELEVATED);
    await dataplane.stop();
  });

  it("watches the new device when the interface is recreated", async () => {
    await send(vm("target"), IN_SYNC);
    host.routes.removeLink(DEVICE);
    host.routes.setLink(9, "calia");
    await host.advance(1000);
    await arrive();
    assert.deepEqual(routes(), []);
    host.announced.add(9);
    await host.advance(1000);
    assert.deepEqual(routes(), ELEVATED);
    await dataplane.stop();
  });

  it("uses the configured route priority and convergence time", async () => {
    await dataplane.stop();
    dataplane = host.start({ IPv4ElevatedRoutePriority: "7", LiveMigrationRouteConvergenceTime: "5" });
    await send(vm("target"), IN_SYNC);
    await arrive();
    assert.deepEqual(routes(), ["10.65.0.7/32 dev calia proto 3 metric 7"]);
    await send(vm());
    await host.advance(6000);
    assert.deepEqual(routes(), NORMAL);
    await dataplane.stop();
  });
});
