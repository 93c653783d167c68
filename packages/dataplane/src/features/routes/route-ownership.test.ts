import assert from "node:assert/strict";
import { it } from "node:test";
import type { Route } from "@bulrush/netlink";
import { Interfaces } from "../../kernel/interfaces.ts";
import { isOwnRoute } from "./route-ownership.ts";

const interfaces = new Interfaces();
for (const [index, name] of [
  [2, "eth0"],
  [5, "cali1"],
  [6, "vxlan.calico"],
  [7, "tunl0"],
] as const)
  interfaces.put(name, { name, index, up: true, mtu: 1500, addresses: new Set() });

const CASES: readonly (readonly [title: string, route: Partial<Route>, isOwned: boolean, ipip?: boolean])[] = [
  ["protocol 80 on a host interface", { device: 2, protocol: 80 }, true],
  ["protocol 80 without a device", { protocol: 80 }, true],
  ["a foreign route on a host interface", { device: 2, protocol: 12 }, false],
  ["a foreign route without a device", { protocol: 12 }, false],
  ["a foreign route on a workload interface", { device: 5, protocol: 12 }, true],
  ["a foreign route on the VXLAN device", { device: 6, protocol: 12 }, true],
  ["a kernel route on the VXLAN device", { device: 6, protocol: 2 }, false],
  ["a kernel route on a workload interface", { device: 5, protocol: 2 }, false],
  ["a BIRD route on tunl0 when Bulrush programs IPIP routes", { device: 7, protocol: 12 }, true, true],
  ["a BIRD route on tunl0 when BIRD programs IPIP routes", { device: 7, protocol: 12 }, false, false],
  ["a static route on tunl0", { device: 7, protocol: 4 }, false, true],
];

for (const [title, route, isOwned, ipip] of CASES)
  it(`isOwnRoute() returns ${isOwned} for ${title}`, () => {
    const ownership = { InterfacePrefix: ["cali"], RemoveExternalRoutes: true, DeviceRouteProtocol: 3 };
    const clusterRoutes = ipip === undefined ? {} : { clusterRoutes: { ipip } };
    assert.equal(
      isOwnRoute({ destination: "10.0.0.0/26", ...route }, interfaces, { ...ownership, ...clusterRoutes }),
      isOwned,
    );
  });

// A dedicated DeviceRouteProtocol marks all Bulrush routes, so it also identifies a previous run's routes.
for (const [configured, protocol, isOwned] of [
  [99, 99, true],
  [99, 80, true],
  [99, 98, false],
  [4, 4, false],
] as const)
  it(`isOwnRoute() returns ${isOwned} for a non-workload route with protocol ${protocol} when DeviceRouteProtocol is ${configured}`, () => {
    const ownership = { InterfacePrefix: ["cali"], RemoveExternalRoutes: true, DeviceRouteProtocol: configured };
    for (const route of [{ device: 2 }, {}])
      assert.equal(isOwnRoute({ destination: "10.0.0.0/26", protocol, ...route }, interfaces, ownership), isOwned);
  });
