/** Runs the controller's inputs and a real BIRD on a host whose addresses and routes disagree about its subnets. */
import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { renderBirdConfig } from "./config/render.ts";
import { readHostNetwork } from "./host-network.ts";
import { node, resource } from "./testing/resources.ts";

const sh = (script: string) => execSync(`set -e; ${script}`, { encoding: "utf8", timeout: 20_000 });
const ip = (commands: string) => sh(`echo '${commands}' | ip -batch -`);

const NODES = [1, 2].map((id) => node(id, { ipv4Address: `192.0.2.${id}/32`, ipv6Address: `2001:db8::${id}/128` }));
const PEER = `router id 192.0.2.2; protocol device {}
  protocol static { ipv4; route 10.65.2.0/24 blackhole; }
  protocol static { ipv6; route fd65:2::/64 blackhole; }
  protocol bgp { local as 64512; neighbor 192.0.2.1 as 64512; direct; passive; ipv4 { export all; }; }
  protocol bgp { local as 64512; neighbor 2001:db8::1 as 64512; multihop; passive; ipv6 { export all; }; }`;

function configuration(updates = NODES): string {
  const input = { node: "n1", updates, network: readHostNetwork(), password: () => undefined, working: {} };
  return must(renderBirdConfig(input).text, "a configuration");
}

/** Returns the gateways that the kernel uses for the pods of n2. */
function podGateways(): (string | undefined)[] {
  const routes = [sh("ip -4 route show 10.65.2.0/24"), sh("ip -6 route show fd65:2::/64")];
  return routes.map((route) => /via (\S+)/.exec(route)?.[1]);
}

kernelTests(import.meta.filename, () => {
  test("attached subnets", { timeout: 120_000 }, async (t) => {
    // The peer also has the gateways' addresses, so the sessions work on either path.
    sh(`mount -t tmpfs none /run; ip netns add peer; ip link add eth0 up type veth peer eth0 netns peer
      for address in 192.0.2.2/24 198.51.100.1/24; do ip -n peer addr add $address dev eth0; done
      for address in 2001:db8::2/64 fe80::1/64; do ip -n peer addr add $address dev eth0 nodad; done
      ip -n peer link set eth0 up`);
    ip(`addr add 192.0.2.1/32 dev eth0
      addr add 198.51.100.2/24 dev eth0
      addr add 2001:db8::1/128 dev eth0 nodad
      route add default via 198.51.100.1
      route add ::/0 via fe80::1 dev eth0`);
    const ON_LINK = ["192.0.2.0/24 dev eth0 proto dhcp", "2001:db8::/64 dev eth0 proto kernel"];
    const changeRoutes = (verb: string) => ip(ON_LINK.map((route) => `route ${verb} ${route}`).join("\n"));
    const [NEIGHBOR, ROUTER] = [
      ["192.0.2.2", "2001:db8::2"],
      ["198.51.100.1", "fe80::1"],
    ];

    changeRoutes("add");
    writeFileSync("/run/own.conf", configuration());
    writeFileSync("/run/peer.conf", PEER);
    let log = "";
    for (const [name, enter] of Object.entries({ own: [], peer: ["nsenter", "--net=/run/netns/peer"] })) {
      const bird = spawn("env", [...enter, "bird", "-f", "-c", `/run/${name}.conf`, "-s", `/run/${name}.ctl`]);
      bird.stderr.on("data", (chunk) => (log += `${name}: ${chunk}`));
      t.after(() => bird.kill("SIGKILL"));
    }
    const until = (check: () => void) => waitFor(check, { timeoutMs: 30_000, diagnostics: () => log });
    const expectGateways = (expected: string[]) => until(() => assert.deepEqual(podGateways(), expected));
    const reconfigure = () => {
      writeFileSync("/run/own.conf", configuration());
      sh("birdc -s /run/own.ctl configure");
    };
    const isSingleHop = () => {
      const router = resource("BGPPeer", "router", { peerIP: "192.0.2.9", asNumber: 65_000 });
      return configuration([...NODES, router]).includes("direct;");
    };

    await t.test("a host address with an on-link route reaches its neighbor directly", async () => {
      await expectGateways(NEIGHBOR);
      // Without the flag, BIRD does not recognize these routes when it scans the kernel.
      assert.match(sh("ip -4 route show 10.65.2.0/24; ip -6 route show fd65:2::/64"), /onlink.*\n.*onlink/);
      assert.equal(isSingleHop(), false);
    });

    await t.test("the gateway takes over when the on-link route goes", async () => {
      changeRoutes("del");
      reconfigure();
      await expectGateways(ROUTER);
    });

    await t.test("the prefix of an address is not on-link without a route", async () => {
      ip(`addr add 192.0.2.11/24 dev eth0 noprefixroute
        addr add 2001:db8::11/64 dev eth0 nodad noprefixroute`);
      reconfigure();
      await until(() => assert.match(sh("birdc -s /run/own.ctl show route protocol direct6"), /2001:db8::\/64/));
      assert.doesNotMatch(sh("birdc -s /run/own.ctl show route table host6"), /2001:db8::\/64/);
      await expectGateways(ROUTER);
      assert.equal(isSingleHop(), false);
    });

    await t.test("the neighbor takes over when the on-link route appears", async () => {
      changeRoutes("add");
      reconfigure();
      await expectGateways(NEIGHBOR);
      assert.equal(isSingleHop(), true);
    });

    await t.test("pods, tunnels, catch-all routes and backup routes change nothing", () => {
      const before = readHostNetwork();
      ip(`link add other up type veth peer end
        link set end up
        route add 10.65.1.7 dev other
        route add 10.0.0.0/8 dev other
        route add 128.0.0.0/1 dev other
        route add 192.0.2.0/24 dev other metric 500
        route add 192.0.0.0/16 via 198.51.100.1`);
      assert.deepEqual(readHostNetwork(), before);
    });
  });
});
