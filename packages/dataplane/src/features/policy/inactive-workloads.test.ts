import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { DataplaneHandle } from "../../api/handle.ts";
import type { FakeHost } from "../../testing/fake-host.ts";
import { workload } from "../../testing/messages.ts";
import { POD, singlePodHost, INITIAL_MESSAGES } from "../../testing/single-pod-fixture.ts";

describe("an admin-down workload", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  beforeEach(() => {
    host = singlePodHost();
    host.routes.setLink(4, "calib");
    dataplane = host.start();
  });
  afterEach(() => dataplane.stop());

  const down = { ...POD, endpoint: { ...POD.endpoint, state: "inactive" } };
  const routes = (): string[] => host.routes.listing().map((route) => route.replace(/ proto .*/, ""));

  it("has no IPv4 or IPv6 routes until it is active again", async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES, down);
    assert.deepEqual(routes(), []);
    await host.send(dataplane, POD);
    await host.advance(1000);
    assert.deepEqual(routes(), ["10.65.0.7/32 dev calia", "fd65::7/128 dev calia"]);
    await host.send(dataplane, down);
    await host.advance(1000);
    assert.deepEqual(routes(), []);
  });

  it("yields its routes to another workload with the same addresses, even if its own interface is newer", async () => {
    const other = workload("b", { ipv4_nets: ["10.65.0.7/32"], ipv6_nets: ["fd65::7/128"] });
    await host.send(dataplane, ...INITIAL_MESSAGES, other);
    assert.deepEqual(routes(), ["10.65.0.7/32 dev calia", "fd65::7/128 dev calia"]);
    await host.send(dataplane, down);
    await host.advance(1000);
    assert.deepEqual(routes(), ["10.65.0.7/32 dev calib", "fd65::7/128 dev calib"]);
  });
});
