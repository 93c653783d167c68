/** Runs the options of BGPPeer and BGPConfiguration on two nodes (1, 2) and a router (9) with a handwritten configuration. */
import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { must } from "@bulrush/base";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { node, renderFor, resource } from "../testing/resources.ts";

interface Case {
  /** Fields of node 1's BGPPeer for the router. */
  readonly peer: object;
  readonly settings?: object;
  /** Options of the router's session. It is passive unless they say otherwise. */
  readonly router: string;
  /** Patterns for node 1's routes and sockets, and the router's session and routes. */
  readonly expected: readonly RegExp[];
}

/** An address of the router outside the nodes' subnet. */
const LOOPBACK = "203.0.113.9";
const NEIGHBOR = "neighbor 192.0.2.1 as 64512;";
const LEARNED = /172.16.0.0\/16 via 192.0.2.9/;

const CASES: Record<string, Case> = {
  "ttlSecurity and timers": {
    peer: { ttlSecurity: 1, keepaliveTime: "100s", maxRestartTime: "5m" },
    router: `${NEIGHBOR} ttl security; hold time 900;`,
    expected: [LEARNED, /Hold timer: +[\d.]+\/300/, /Restart time: 300/],
  },
  "ttlSecurity 1 with a router's loopback address": {
    peer: { peerIP: LOOPBACK, ttlSecurity: 1 },
    router: `${NEIGHBOR} multihop 1; ttl security;`,
    expected: [LEARNED],
  },
  "reachableBy, nextHopMode Keep and a node's own AS": {
    peer: { peerIP: LOOPBACK, reachableBy: "192.0.2.9", nextHopMode: "Keep" },
    router: `${NEIGHBOR} multihop;`,
    expected: [LEARNED, /203.0.113.9 via 192.0.2.9/, /as_path: 64512 4200000002\s+BGP.next_hop: 192.0.2.2\n/],
  },
  "reachableBy that is the peer itself": {
    peer: { peerIP: "2001:db8::9", reachableBy: "2001:db8:0::9" },
    router: "neighbor 2001:db8::1 as 64512; multihop;",
    expected: [/fd99::\/64 via 2001:db8::9/],
  },
  "listenPort and bindMode": {
    // Nothing listens on this port, so only the router can open the session.
    peer: { peerIP: "192.0.2.9:1" },
    settings: { listenPort: 1790, bindMode: "NodeIP" },
    router: "neighbor 192.0.2.1 port 1790 as 64512; passive off; connect delay time 1;",
    expected: [LEARNED, /10.65.2.0\/24 via 192.0.2.2/, /LISTEN.* 192.0.2.1:1790/],
  },
  "localASNumber, numAllowedLocalASNumbers and nextHopMode Self": {
    peer: { localASNumber: 65_100, numAllowedLocalASNumbers: 1, nextHopMode: "Self" },
    router: "neighbor 192.0.2.1 as 65100;",
    expected: [LEARNED, /as_path: 65100 4200000002\s+BGP.next_hop: 192.0.2.1\n/],
  },
  "sourceAddress None": {
    peer: { peerIP: "198.51.100.9", sourceAddress: "None" },
    router: "neighbor 198.51.100.1 as 64512;",
    expected: [/172.16.0.0\/16 via 198.51.100.9/, /as_path: 64512\s+BGP.next_hop: 198.51.100.1\n/],
  },
};

const sh = (script: string) => execSync(`set -e; ${script}`, { encoding: "utf8", timeout: 20_000 });

const routerConfig = (options: string) => `router id 192.0.2.9; log stderr all; protocol device {}
  protocol static { ipv4; route 172.16.0.0/16 blackhole; }
  protocol static { ipv6; route fd99::/64 blackhole; }
  protocol bgp { local as 65000; passive; ${options}
    ${options.includes("::") ? "ipv6" : "ipv4"} { import all; export filter { bgp_path.prepend(65100); accept; }; }; }`;

/** Runs a case on its own bridge, `lab`. */
async function run(t: TestContext, lab: string, { peer, settings = {}, router, expected }: Case): Promise<void> {
  const updates = [
    node(1),
    node(2, { asNumber: 4_200_000_002 }),
    resource("BGPConfiguration", "default", settings),
    resource("BGPPeer", "router", { node: "n1", peerIP: "192.0.2.9", asNumber: 65_000, ...peer }),
  ];
  let log = "";
  sh(`ip link add ${lab} up type bridge`);
  for (const id of [9, 2, 1]) {
    const host = `${lab}-${id}`;
    sh(`ip netns add ${host}; ip link add ${host} up master ${lab} type veth peer eth0 netns ${host}
      echo 'link set eth0 up
        addr add 192.0.2.${id}/24 dev eth0
        addr add 198.51.100.${id}/24 dev eth0
        addr add 2001:db8::${id}/64 dev eth0 nodad
        ${id === 9 ? `addr add ${LOOPBACK} dev eth0` : "route add default via 192.0.2.9"}' | ip -n ${host} -batch -`);
    const rendered = renderFor(id, updates, undefined, undefined, ["198.51.100.0/24"]);
    const text = id === 9 ? routerConfig(router) : must(rendered.text, "a configuration");
    writeFileSync(`/run/${host}.conf`, text);
    const files = ["-c", `/run/${host}.conf`, "-s", `/run/${host}.ctl`];
    const bird = spawn("nsenter", [`--net=/run/netns/${host}`, "bird", "-f", ...files]);
    bird.stderr.on("data", (chunk) => (log += `${id}: ${chunk}`));
    t.after(() => bird.kill("SIGKILL"));
  }
  const check = () => {
    const state = sh(`ip -n ${lab}-1 route show table all proto bird; nsenter --net=/run/netns/${lab}-1 ss -ltn
      for what in protocols route; do birdc -s /run/${lab}-9.ctl show $what all; done`);
    for (const pattern of expected) assert.match(state, pattern);
  };
  await waitFor(check, { timeoutMs: 60_000, intervalMs: 250, diagnostics: () => log });
}

kernelTests(import.meta.filename, () => {
  test("sessions work with", { concurrency: true, timeout: 120_000 }, async (t) => {
    sh("mount -t tmpfs none /run");
    await Promise.all(
      Object.entries(CASES).map(([name, each], index) => t.test(name, (sub) => run(sub, `lab${index}`, each))),
    );
  });
});
