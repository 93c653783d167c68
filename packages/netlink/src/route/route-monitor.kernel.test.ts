import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { openRouteConnection } from "./open-route-connection.ts";
import { openRouteMonitor } from "./open-route-monitor.ts";
import type { RouteOperation } from "./operation.ts";
import type { RouteEvent, RouteMonitor } from "./route-monitor.ts";

interface Watch {
  readonly events: RouteEvent[];
  readonly monitor: RouteMonitor;
  resyncs: number;
}

function watch(): Watch {
  const state: Watch = {
    events: [],
    resyncs: 0,
    monitor: openRouteMonitor({
      onEvents: (events) => {
        state.events.push(...events);
      },
      onResync: () => {
        state.resyncs++;
      },
      onError: (error) => assert.fail(error),
    }),
  };
  return state;
}

kernelTests(import.meta.filename, () => {
  test("openRouteMonitor() reports link, address, route and neighbor changes", async () => {
    const connection = openRouteConnection();
    const watcher = watch();
    connection.write({ kind: "add-veth", veth: { name: "v0", up: true, peer: { name: "v1" } } });
    connection.write({ kind: "change-link", link: "v1", change: { up: true } });
    const device = must(connection.link("v0"), "v0").index;
    connection.write({ kind: "add-address", address: { device, address: "192.0.2.1/32" } });
    connection.write({ kind: "add-route", route: { destination: "10.0.0.1/32", device, protocol: 80 } });
    connection.write({ kind: "add-neighbor", neighbor: { device, address: "10.0.0.1", mac: "66:00:00:00:00:01" } });
    connection.write({ kind: "delete-route", route: { destination: "10.0.0.1/32" } });
    connection.write({ kind: "delete-link", link: "v0" });
    await waitFor(() => watcher.events.some((event) => event.kind === "link-removed" && event.link.name === "v0"));
    const has = (match: (event: RouteEvent) => boolean): boolean => watcher.events.some(match);
    assert.ok(has((event) => event.kind === "link" && event.link.name === "v0" && event.link.running));
    assert.ok(has((event) => event.kind === "address" && event.address.address === "192.0.2.1/32"));
    assert.ok(has((event) => event.kind === "route" && event.route.destination === "10.0.0.1/32"));
    assert.ok(has((event) => event.kind === "route-removed" && event.route.destination === "10.0.0.1/32"));
    assert.ok(has((event) => event.kind === "neighbor" && event.neighbor.mac === "66:00:00:00:00:01"));
    const local = watcher.events.find(
      (event) => event.kind === "route" && event.route.table === 255 && event.route.type === "local",
    );
    assert.ok(local !== undefined, "addresses show as routes of the local table");
    assert.equal(watcher.resyncs, 0);
    await watcher.monitor.close();
    connection.close();
  });

  test("close() is idempotent, and no callback runs after it", async () => {
    const connection = openRouteConnection();
    const watcher = watch();
    const closed = watcher.monitor.close();
    connection.write({ kind: "change-link", link: "lo", change: { up: true } });
    await Promise.all([closed, watcher.monitor.close()]);
    assert.deepEqual(watcher.events, []);
    connection.close();
  });

  test("openRouteMonitor() requests a resync after a buffer overflow and continues", async () => {
    const connection = openRouteConnection();
    connection.write({ kind: "change-link", link: "lo", change: { up: true } });
    const watcher = watch();
    // The synchronous write blocks the event loop, so its events (800 bytes each) overflow the 8 MiB buffer.
    const operations = Array.from(
      { length: 15_000 },
      (_, i): RouteOperation => ({
        kind: "replace-route",
        route: { destination: `10.0.${i >> 8}.${i & 255}/32`, type: "blackhole" },
      }),
    );
    assert.deepEqual(connection.apply(operations), []);
    await waitFor(() => watcher.resyncs > 0);
    connection.write({ kind: "add-route", route: { destination: "203.0.113.0/24", type: "blackhole" } });
    await waitFor(() =>
      watcher.events.some((event) => event.kind === "route" && event.route.destination === "203.0.113.0/24"),
    );
    await watcher.monitor.close();
    connection.close();
  });
});
