/** Runs rendered configurations on a client (1) and a reflector (2), against a hostile node (3) and a router (9). */
import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { must } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import { type Check, kernelTests, waitFor } from "@bulrush/testkit";
import { kv, node, PASSWORD, renderFor, resource } from "../testing/resources.ts";

const sh = (script: string) => execSync(`set -e; ${script}`, { encoding: "utf8", timeout: 20_000 });
const birdc = (id: number, command: string) => sh(`birdc -s /run/${id}.ctl '${command}'`);

function routesOf(id: number): string[] {
  const lines = sh(`ip -n h${id} -4 route show proto bird; ip -n h${id} -6 route show proto bird`).trim().split("\n");
  return lines.map((line) => line.replace(/ (dev|metric) .*/, "")).sort();
}

/** Configures a speaker that sends `PREFIX` or `PREFIX NEXT-HOP` to hosts with the highest local preference. */
function speaker(id: number, as: number, hosts: number[], routes: string[]): string {
  const families = Object.entries({ ipv4: "192.0.2.", ipv6: "2001:db8::" }).flatMap(([channel, subnet]) => {
    const own = routes.filter((route) => route.includes(":") === (channel === "ipv6")).map((route) => route.split(" "));
    const hops = own.map(([prefix, hop = subnet + id]) => `if net = ${prefix} then bgp_next_hop = ${hop};`).join(" ");
    return [
      `protocol static { ${channel}; ${own.map(([prefix]) => `route ${prefix} blackhole;`).join(" ")} }`,
      ...hosts.map(
        (host) => `protocol bgp { local as ${as}; neighbor ${subnet}${host} as 64512; direct; passive; password "pw";
        ${channel} { import all; export filter { if source = RTS_BGP then reject; ${hops} bgp_local_pref = 4000000000; accept; }; }; }`,
      ),
    ];
  });
  return `router id 192.0.2.${id}; log stderr all; protocol device {} ${families.join("\n")}`;
}

/** Routes that no peer may send: the pod CIDR of the client, parts of pod CIDRs and of its subnet, and a Service. */
const REFUSED = [
  "10.65.1.0/24",
  "10.65.1.7/32",
  "10.65.2.0/25",
  "10.65.4.128/25",
  "fd65:1::/64",
  "fd65:2::/65",
  "192.0.2.2/32",
  "192.0.2.0/25",
  "2001:db8::2/128",
  "10.96.0.1/32",
];
/** Routes that only a router may send. They cover a node, a server or everything. */
const OUTSIDE = ["198.18.0.4/31", "100.64.0.1/32", "0.0.0.0/1", "0.0.0.0/0", "::/0"];
/** The reflector's pod CIDRs, for which a router's route loses to the owner's. */
const CAPTURING = [...REFUSED, ...OUTSIDE, "10.65.2.0/24", "fd65:2::/64"];
const HOSTILE = speaker(
  3,
  64_512,
  [1, 2],
  [...CAPTURING, "10.65.3.0/24", "fd65:3::/64", "10.65.5.0/24", "8.8.8.0/24", "10.96.0.3/32"],
);
const ROUTER = speaker(
  9,
  65_000,
  [1],
  [
    ...CAPTURING,
    "fd65:5::/64 2001:db8::77",
    "9.9.9.0/24 192.0.2.3",
    "203.0.113.0/24",
    "10.65.4.0/24 198.18.0.4",
    "fd65:4::/64",
    "198.18.0.0/24",
    "172.16.0.0/16",
    "172.16.1.0/24",
    "10.65.6.0/25",
  ],
);

const routerSpec = { node: "n1", asNumber: 65_000, password: PASSWORD, filters: ["f"] };
const CLUSTER = [
  node(1),
  node(2, { routeReflectorClusterID: "1.0.0.1" }, { rr: "" }),
  node(3),
  node(4, { ipv4Address: "198.18.0.4/24", asNumber: 64_513 }),
  node(5),
  resource("BGPConfiguration", "default", {
    nodeMeshPassword: PASSWORD,
    serviceClusterIPs: [{ cidr: "10.96.0.0/16" }],
    prefixAdvertisements: [{ cidr: "10.96.0.0/16", communities: ["1:2:3"] }],
  }),
  kv({ type: "ServiceAddress", cidr: "10.96.0.3/32" }, { nodes: ["n3"] }),
  kv({ type: "IPPool", cidr: "10.64.0.0/14" }, {}),
  kv({ type: "IPPool", cidr: "fd65:1::/64" }, { disableBGPExport: true }),
  resource("BGPPeer", "reflectors", { peerSelector: "has(rr)", password: PASSWORD }),
  resource("BGPPeer", "router", { ...routerSpec, peerIP: "192.0.2.9" }),
  resource("BGPPeer", "router-v6", { ...routerSpec, peerIP: "2001:db8::9" }),
  resource("BGPFilter", "f", {
    importV4: [
      {
        action: "Reject",
        cidr: "172.16.0.0/12",
        matchOperator: "In",
        prefixLength: { min: 17 },
        asPathPrefix: [65_000],
        interface: "eth*",
      },
      { action: "Accept" },
    ],
    exportV4: [
      ...[{ peerType: "iBGP" }, { asPathPrefix: [1] }, { communities: { values: ["9:9"] } }, { interface: "x*" }].map(
        (match) => ({ action: "Reject", ...match }),
      ),
      { action: "Reject", source: "RemotePeers", cidr: "10.65.3.0/24", matchOperator: "Equal" },
      {
        action: "Accept",
        cidr: "10.65.1.0/24",
        matchOperator: "Equal",
        priority: 1024,
        operations: [{ prependASPath: { prefix: [7, 8] } }, { addCommunity: { value: "4:5" } }],
      },
    ],
  }),
];
const CLIENT_ROUTES = [
  "blackhole 10.65.1.0/24",
  "blackhole fd65:1::/64",
  "10.65.2.0/24 via 192.0.2.2",
  "fd65:2::/64 via 2001:db8::2",
  "10.65.3.0/24 via 192.0.2.3",
  "fd65:3::/64 via 2001:db8::3",
  "10.65.4.0/24 via 192.0.2.254",
  "fd65:4::/64 via 2001:db8::9",
  "198.18.0.0/24 via 192.0.2.9",
  "172.16.0.0/16 via 192.0.2.9",
  "198.18.0.4/31 via 192.0.2.9",
  "100.64.0.1 via 192.0.2.9",
  "0.0.0.0/1 via 192.0.2.9",
  "9.9.9.0/24 via 192.0.2.3",
  "fd65:5::/64 via 2001:db8::77",
  // The host's own default route is a backup, unlike its route to 203.0.113.0/24.
  "default via 192.0.2.9",
  "default via 2001:db8::9",
];
const rendered = (id: number, updates: Update[]) => must(renderFor(id, updates, "pw").text, "a configuration");

kernelTests(import.meta.filename, () => {
  test("real BIRDs", { timeout: 120_000 }, async (t) => {
    sh("mount -t tmpfs none /run; ip link add fabric up type bridge");
    let log = "";
    for (const [id, text] of Object.entries({
      1: rendered(1, CLUSTER),
      2: rendered(2, CLUSTER),
      3: HOSTILE,
      9: ROUTER,
    })) {
      sh(`ip netns add h${id}; ip link add to${id} up master fabric type veth peer eth0 netns h${id}
        ip -n h${id} addr add 192.0.2.${id}/24 dev eth0; ip -n h${id} addr add 2001:db8::${id}/64 dev eth0 nodad
        ip -n h${id} link set eth0 up; ip -n h${id} route add default via 192.0.2.254 metric 20000
        ip -n h${id} route add 203.0.113.0/24 via 192.0.2.254`);
      writeFileSync(`/run/${id}.conf`, text);
      const bird = spawn("nsenter", [
        `--net=/run/netns/h${id}`,
        "bird",
        "-f",
        "-c",
        `/run/${id}.conf`,
        "-s",
        `/run/${id}.ctl`,
      ]);
      bird.stderr.on("data", (chunk) => (log += `${id}: ${chunk}`));
      t.after(() => bird.kill("SIGKILL"));
    }
    const until = (check: Check) => waitFor(check, { timeoutMs: 20_000, diagnostics: () => log });
    const untilRoutes = (id: number, routes: string[]) =>
      until(() => assert.deepEqual(routesOf(id), routes.toSorted()));
    const connections = () =>
      sh("nsenter --net=/run/netns/h1 ss -Htn state established")
        .match(/\S+:\d+/g)
        ?.sort();
    await until(() => birdc(1, "show protocols").match(/Established/g)?.length === 6);

    await t.test("accept only the routes that capture nothing", async () => {
      await untilRoutes(1, [...CLIENT_ROUTES, "10.65.6.0/25 via 192.0.2.9"]);
      await untilRoutes(2, [
        "blackhole 10.65.2.0/24",
        "blackhole fd65:2::/64",
        "10.65.1.0/24 via 192.0.2.1",
        "10.65.3.0/24 via 192.0.2.3",
        "fd65:3::/64 via 2001:db8::3",
      ]);
      await until(() => assert.match(birdc(1, "show route protocol peer_192_0_2_2"), /10.65.3.0/));
      const refused =
        birdc(1, "show route filtered protocol peer_192_0_2_9") +
        birdc(1, "show route filtered protocol peer_2001_db8__9");
      for (const prefix of REFUSED) assert(refused.includes(prefix), `${prefix} is not shown as refused`);
    });

    await t.test("advertise pods, Services and own addresses in a pool through filters, with communities", async () => {
      sh(`echo 'addr add 10.66.0.1/32 dev eth0
        route add 10.66.0.2 dev eth0
        route add 10.66.0.3 via 192.0.2.254
        addr add 10.66.1.1/24 dev eth0
        route add 10.65.1.9 dev eth0
        addr add 10.68.0.1/32 dev eth0' | ip -n h1 -batch -`);
      const received = () =>
        birdc(9, "show route where source = RTS_BGP")
          .match(/^\S+\/\d+/gm)
          ?.sort();
      await until(() =>
        assert.deepEqual(received(), [
          "10.65.1.0/24",
          "10.65.2.0/24",
          "10.66.0.1/32",
          "10.66.0.2/32",
          "10.96.0.0/16",
          "10.96.0.3/32",
          "fd65:2::/64",
          "fd65:3::/64",
        ]),
      );
      assert.match(birdc(9, "show route 10.65.1.0/24 all"), /as_path: 64512 7 8\n.*community: \(4,5\)/s);
      assert.match(birdc(9, "show route 10.96.0.3/32 all"), /next_hop: 192.0.2.3\n.*med: 1\n.*\(1, 2, 3\)/s);
    });

    await t.test("keep an IPv6 subnet after one of its addresses is removed", async () => {
      const isDirect = () => birdc(1, "show route protocol direct6").includes("2001:db8::/64");
      sh("ip -n h1 addr add 2001:db8::90/64 dev eth0 nodad; ip -n h1 addr del 2001:db8::90/64 dev eth0");
      await until(() => !isDirect());
      assert.match(birdc(1, "show route table host6 for 2001:db8::2"), /2001:db8::\/64.*dev eth0/s);
    });

    await t.test("protect a new node's range without resetting a session", async () => {
      const before = connections();
      const added = [
        node(6),
        resource("BGPPeer", "a", { peerIP: "192.0.2.8", asNumber: 1 }),
        kv({ type: "ServiceAddress", cidr: "10.96.0.4/32" }, {}),
      ];
      writeFileSync("/run/1.conf", rendered(1, [...CLUSTER, ...added]));
      birdc(1, "configure");
      await untilRoutes(1, CLIENT_ROUTES);
      assert.deepEqual(connections(), before);
      assert.doesNotMatch(log, /filters, line|Restarting protocol/);
    });

    await t.test("accept a route that arrived before the update that allows it", async () => {
      const service = kv({ type: "ServiceAddress", cidr: "10.96.0.1/32" }, { nodes: ["n3"] });
      writeFileSync("/run/2.conf", rendered(2, [...CLUSTER, service]));
      birdc(2, "configure");
      await until(() => assert.match(birdc(1, "show route protocol peer_192_0_2_2"), /10.96.0.1\/32/));
    });

    const byAddress = resource("BGPPeer", "a", { peerIP: "192.0.2.3", asNumber: 64_512, password: PASSWORD });
    const offered = [
      "8.8.8.0/24",
      "10.96.0.3/32",
      "10.96.0.5/32 192.0.2.5",
      "10.96.0.6/32 192.0.2.77",
      "10.65.5.0/24 192.0.2.77",
    ];
    const untilAccepted = async (updates: Update[], prefixes: string[]) => {
      writeFileSync("/run/1.conf", rendered(1, updates));
      writeFileSync("/run/3.conf", speaker(3, 64_512, [1, 2], offered));
      for (const id of [1, 3]) birdc(id, "configure");
      const accepted = () => birdc(1, "show route protocol peer_192_0_2_3").match(/^\S+\/\d+/gm);
      await until(() => assert.deepEqual(accepted()?.sort(), prefixes));
    };

    await t.test("accept from a reflector only pod CIDRs, and Services that lead to a node", () =>
      untilAccepted(
        [...CLUSTER.with(2, node(3, { routeReflectorClusterID: "1.0.0.1" })), byAddress],
        ["10.65.5.0/24", "10.96.0.3/32", "10.96.0.5/32"],
      ),
    );

    await t.test("accept a reflector's route to an outside network if a BGPFilter does", () =>
      untilAccepted(
        [
          ...CLUSTER.with(2, node(3, { routeReflectorClusterID: "1.0.0.1" })),
          resource("BGPPeer", "a", { peerIP: "192.0.2.3", asNumber: 64_512, password: PASSWORD, filters: ["f"] }),
        ],
        ["10.65.5.0/24", "10.96.0.3/32", "10.96.0.5/32", "8.8.8.0/24"],
      ),
    );

    await t.test("accept only its own Services from a node that peerIP names", () =>
      untilAccepted([...CLUSTER, byAddress], ["10.96.0.3/32", "8.8.8.0/24"]),
    );
  });
});
