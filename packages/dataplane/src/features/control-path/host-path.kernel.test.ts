import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { before, it } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { testConfig } from "../../testing/config.ts";
import { bypassOwnRoutes, readHostPaths } from "./host-path.ts";

const ip = (command: string): string => execFileSync("ip", command.split(" "), { encoding: "utf8" });
const deviceTo = (address: string): string | undefined => /dev (\S+)/.exec(ip(`route get ${address}`))?.[1];
const config = testConfig({});

kernelTests(import.meta.filename, () => {
  before(() => {
    const commands = [
      "link set lo up",
      "link add eth0 up type veth peer name other",
      "link set other up",
      "address add 192.0.2.1/24 dev eth0",
      "address add 2001:db8::1/64 dev eth0 nodad",
      "route add default via 192.0.2.254",
      "route add default via 2001:db8::fe",
      "link add vxlan.calico up type vxlan id 1 dstport 4789",
      "address add 10.65.0.0/32 dev vxlan.calico",
      "rule add priority 99 lookup 1",
    ];
    for (const command of commands) ip(command);
  });

  for (const [address, route] of [
    ["172.20.1.9", "172.20.1.9/32 dev vxlan.calico"],
    ["172.20.2.9", "172.20.2.0/24 dev vxlan.calico"],
    ["172.20.3.9", "172.20.3.0/24 dev vxlan.calico table 1"],
    ["172.20.4.9", "blackhole 172.20.4.0/24"],
    ["192.0.2.9", "192.0.2.8/29 dev vxlan.calico"],
    ["fd01::9", "fd01::9/128 dev vxlan.calico"],
    ["fd02::9", "fd02::/64 dev vxlan.calico"],
  ] as const)
    it(`bypasses and restores the route ${route}`, () => {
      ip(`route add ${route} proto 80`);
      const routes = ip("route show table all proto 80");
      const undo = bypassOwnRoutes([address], config);
      assert.equal(deviceTo(address), "eth0");
      undo?.();
      assert.equal(ip("route show table all proto 80"), routes);
    });

  it("removes a server's address from a tunnel device", () => {
    ip("address add 172.20.5.9/32 dev vxlan.calico");
    bypassOwnRoutes(["172.20.5.9"], config);
    assert.equal(deviceTo("172.20.5.9"), "eth0");
  });

  it("leaves the routes of other programs alone", () => {
    ip("route add 172.20.6.9 dev other");
    assert.equal(bypassOwnRoutes(["172.20.6.9", "192.0.2.254"], config), undefined);
  });

  it("tells pod routes from the host's own, and finds the gateway under both", () => {
    ip("route add 172.20.7.0/24 via 10.65.1.0 dev vxlan.calico onlink proto 80");
    assert.deepEqual(
      [...readHostPaths(["172.20.7.9", "172.20.8.9"], config).values()],
      [true, false].map((isPodRoute) => ({ isPodRoute, gateways: ["192.0.2.254"] })),
    );
  });
});
