import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { after, before, beforeEach, test } from "node:test";
import { openConntrack } from "@bulrush/netlink";
import { openSocketFd, SOCKET, withNetworkNamespace } from "@bulrush/netlink/testing";
import type { TierInfo, ToDataplane } from "@bulrush/proto";
import { kernelTests } from "@bulrush/testkit";
import type { DeniedConnection } from "../../api/shadow-report.ts";
import { testConfig } from "../../testing/config.ts";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import {
  encapsulation,
  hostEndpoint,
  IN_SYNC,
  policy,
  policyId,
  profile,
  rule,
  stateOf,
  tier,
  workload,
} from "../../testing/messages.ts";
import { shadowConnections } from "./shadow-connections.ts";

const SETTINGS = { FelixHostname: "oak" };
const tcp = (port: number) => ({ protocol: { name: "tcp" }, dst_ports: [{ first: port, last: port }] }) as const;
const [DB, WEB, HOST, EDGE] = [
  policyId("knp/default/db"),
  policyId("gnp/web"),
  policyId("gnp/host"),
  policyId("gnp/edge"),
];
const pod = (name: string, last: number, tiers: readonly TierInfo[]) =>
  workload(name, { ipv4_nets: [`10.65.0.${last}/32`], ipv6_nets: [`fd65::${last}/128`], profile_ids: ["open"], tiers });

const STATE: readonly ToDataplane[] = [
  encapsulation({ vxlan_enabled: true }),
  profile("open", [rule("allow")], [rule("allow")]),
  policy(DB, [rule("allow", tcp(80))]),
  policy(WEB, [], [rule("log"), rule("deny", tcp(82)), rule("allow")]),
  policy(HOST, [rule("allow", tcp(80))], [rule("deny", tcp(81)), rule("allow")]),
  policy(EDGE, [rule("deny", tcp(30_001))], [], { pre_dnat: true }),
  pod("web", 1, [tier("default", [], [WEB])]),
  pod("db", 2, [tier("default", [DB])]),
  hostEndpoint("uplink", {
    expected_ipv4_addrs: ["192.168.7.1"],
    tiers: [tier("default", [HOST], [HOST])],
    pre_dnat_tiers: [tier("default", [EDGE])],
  }),
  IN_SYNC,
];

const DB_ISOLATED = "default/db ingress: NetworkPolicy default/db (no rule allows it)";
/** A client (undefined for the node), an address, a port, and the expected denial, if any. */
const CASES: readonly (readonly [string | undefined, string, number, string?])[] = [
  ["web", "10.65.0.2", 80],
  ["web", "10.65.0.2", 81, DB_ISOLATED],
  ["web", "fd65::2", 80],
  ["web", "fd65::2", 81, DB_ISOLATED],
  ["web", "10.65.0.2", 65_000, DB_ISOLATED],
  ["web", "192.168.7.2", 80],
  ["web", "192.168.7.2", 82, "default/web egress: gnp/web egress[1]"],
  ["ext", "fd65::2", 81, DB_ISOLATED],
  // Services. Port 1 leads to db:80, and port 80 to db:81.
  ["web", "10.96.0.1", 1],
  ["web", "10.96.0.1", 80, DB_ISOLATED],
  ["db", "10.96.0.1", 80],
  ["ext", "192.168.7.1", 30_000],
  ["ext", "192.168.7.1", 30_001, "hostendpoint:uplink ingress: gnp/edge ingress[0]"],
  // Kubelet probes.
  [undefined, "10.65.0.2", 81],
  [undefined, "fd65::2", 81],
  [undefined, "10.96.0.1", 80],
  [undefined, "127.0.0.1", 81],
  ["web", "192.168.7.1", 80, " : Configured DefaultEndpointToHostAction"],
  ["ext", "192.168.7.1", 80],
  ["ext", "192.168.7.1", 22],
  ["ext", "192.168.7.1", 81, "hostendpoint:uplink ingress: end of tier default (gnp/host)"],
  ["ext", "fd07::1", 81, "hostendpoint:uplink ingress: end of tier default (gnp/host)"],
  [undefined, "192.168.7.2", 80],
  [undefined, "192.168.7.2", 81, "hostendpoint:uplink egress: gnp/host egress[0]"],
  ["ext", "10.65.0.3", 80, " : Unknown interface"],
];

const describe = ({ by, direction, endpoint = "" }: DeniedConnection): string =>
  `${endpoint} ${direction ?? ""}: ${by}`;

/** Sends an echo request from a ping socket (icmp(7)) in a pod, and waits for the reply. */
async function ping(name: string, address: string): Promise<void> {
  const [type, domain, protocol, echo] = address.includes(":")
    ? (["udp6", 10, 58, 128] as const)
    : (["udp4", 2, 1, 8] as const);
  const fd = withNetworkNamespace(`/run/netns/${name}`, () => openSocketFd(domain, SOCKET.SOCK_DGRAM, protocol));
  const socket = createSocket(type).bind({ fd });
  socket.send(Uint8Array.of(echo, 0, 0, 0, 0, 0, 0, 1), 1, address);
  await once(socket, "message");
  socket.close();
}

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();
  const shadow = (state = STATE) => shadowConnections(stateOf(state), testConfig(SETTINGS));
  const flush = (): void => {
    const conntrack = openConntrack();
    conntrack.deleteFlowsWhere(() => true);
    conntrack.close();
  };

  before(async () => {
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    lab.run("sysctl -qw net.ipv4.ip_forward=1");
    // Otherwise a late packet of an earlier test's connection gets a new conntrack entry after the flush.
    lab.run("sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0");
    for (const [i, name] of ["web", "db", "stray"].entries()) {
      lab.addPod(name, `10.65.0.${i + 1}`, `fd65::${i + 1}`);
      for (const address of [`10.65.0.${i + 1}`, `fd65::${i + 1}`]) lab.run(`ip route add ${address} dev cali${name}`);
    }
    lab.run("ip route add default via 192.168.7.2");
    lab.nft(`table inet proxy {
      chain services {
        ip daddr 10.96.0.1 tcp dport 1 dnat ip to 10.65.0.2:80
        ip daddr 10.96.0.1 tcp dport 80 dnat ip to 10.65.0.2:81
        ip daddr 192.168.7.1 tcp dport { 30000, 30001 } dnat ip to 10.65.0.2:80
      }
      chain pre { type nat hook prerouting priority -100; jump services; }
      chain out { type nat hook output priority -100; jump services; }
      chain post { type nat hook postrouting priority 100; ip saddr 10.65.0.2 ip daddr 10.65.0.2 masquerade; }
    }`);
    await Promise.all([undefined, "db", "stray", "ext"].map((name) => lab.serve(name, 22, 80, 81, 82, 65_000)));
  });
  beforeEach(flush);
  after(() => lab.close());

  for (const [client, address, port, denial] of CASES)
    test(
      `${denial ? "reports" : "does not report"} ${client ?? "the node"} to ${address} port ${port}`,
      options,
      async () => {
        assert.equal(await lab.connect(client, address, port), "connected");
        const { denied, skipped } = await shadow();
        assert.deepEqual([denied.map(describe), skipped], [denial ? [denial] : [], 0]);
      },
    );

  test("names the endpoint and its policy when the deny action is REJECT", options, async () => {
    await lab.connect("web", "10.65.0.2", 81);
    const { denied } = await shadowConnections(
      stateOf(STATE),
      testConfig({ ...SETTINGS, NftablesFilterDenyAction: "REJECT" }),
    );
    assert.deepEqual(denied.map(describe), [DB_ISOLATED]);
  });

  test("names both ends and the Service address, and counts repeated connections once", options, async () => {
    for (let i = 0; i < 3; i++) await lab.connect("web", "10.96.0.1", 80);
    const { denied, evaluated } = await shadow();
    assert.equal(evaluated, 1);
    assert.partialDeepStrictEqual(denied, [
      {
        from: "10.65.0.1",
        fromName: "default/web",
        to: "10.65.0.2",
        toName: "default/db",
        port: 81,
        via: "10.96.0.1:80",
      },
    ]);
  });

  test("tells connections apart by source port if a rule matches on it", options, async () => {
    for (const port of [5000, 5001, 5002]) {
      lab.run(`ip netns exec web sysctl -qw net.ipv4.ip_local_port_range=${port}\t${port}`);
      await lab.connect("web", "10.65.0.2", 80);
    }
    lab.run("ip netns exec web sysctl -qw net.ipv4.ip_local_port_range=32768\t60999");
    const deny = rule("deny", { ...tcp(80), src_ports: [{ first: 5001, last: 5001 }] });
    const { denied, evaluated } = await shadow([...STATE, policy(DB, [deny, rule("allow")])]);
    assert.deepEqual([evaluated, denied.map(({ by }) => by)], [3, ["NetworkPolicy default/db ingress[0]"]]);
  });

  test("evaluates ICMP by type", options, async () => {
    lab.run("ip netns exec web sysctl -qw net.ipv4.ping_group_range=0\t0");
    for (const address of ["10.65.0.2", "fd65::2"]) await ping("web", address);
    const allowing = (v4: number, v6: number) =>
      policy(DB, [
        rule("allow", { ip_version: 4, protocol: { number: 1 }, icmp: { type: v4, code: 0 } }),
        rule("allow", { ip_version: 6, protocol: { number: 58 }, icmp: { type: v6 } }),
      ]);
    assert.deepEqual(await shadow([...STATE, allowing(8, 128)]), { evaluated: 2, skipped: 0, denied: [], omitted: 0 });
    assert.deepEqual((await shadow([...STATE, allowing(13, 129)])).denied.map(describe), [DB_ISOLATED, DB_ISOLATED]);
  });

  test("counts a connection whose verdict depends on a domain name as not evaluated", options, async () => {
    for (const port of [80, 81]) await lab.connect("web", "192.168.7.2", port);
    const rules = [rule("allow", { dst_domains: ["example.com"] }), rule("allow", tcp(80))];
    assert.deepEqual(await shadow([...STATE, policy(WEB, [], rules)]), {
      evaluated: 1,
      skipped: 1,
      denied: [],
      omitted: 0,
    });
  });

  test("counts the connections beyond its limits", options, async () => {
    for (const address of ["10.65.0.2", "fd65::2"])
      for (const port of [22, 81, 82, 65_000]) await lab.connect("web", address, port);
    const { denied, ...counts } = await shadowConnections(stateOf(STATE), testConfig(SETTINGS), {
      evaluated: 7,
      listed: 2,
    });
    assert.deepEqual([denied.length, counts], [2, { evaluated: 7, skipped: 1, omitted: 5 }]);
  });

  test("a wildcard host endpoint denies none of the node's connections to itself", options, async (t) => {
    const state = [...STATE, hostEndpoint("all", { name: "*", tiers: [tier("default", [HOST], [HOST])] })];
    const connect = () => Promise.all([80, 81, 82].map((port) => lab.connect(undefined, "127.0.0.1", port)));
    await connect();
    assert.deepEqual((await shadow(state)).denied, []);
    const { send, stop } = startKernelDataplane(SETTINGS);
    t.after(stop);
    await send(...state);
    assert.deepEqual(await connect(), ["connected", "connected", "connected"]);
  });

  test("reports the node's connections to itself if a host endpoint names lo", options, async (t) => {
    const state = [...STATE, hostEndpoint("all", { name: "lo", tiers: [tier("default", [HOST], [HOST])] })];
    const connect = () => Promise.all([80, 81, 82].map((port) => lab.connect(undefined, "127.0.0.1", port)));
    await connect();
    assert.deepEqual((await shadow(state)).denied.map(describe).sort(), [
      "hostendpoint:all egress: gnp/host egress[0]",
      "hostendpoint:all ingress: end of tier default (gnp/host)",
    ]);
    const { send, stop } = startKernelDataplane(SETTINGS);
    t.after(stop);
    await send(...state);
    assert.deepEqual(
      (await connect()).map((outcome) => outcome === "connected"),
      [true, false, false],
    );
  });

  test("the enforcing dataplane denies exactly the reported connections", options, async (t) => {
    const { send, stop } = startKernelDataplane(SETTINGS);
    t.after(stop);
    await send(...STATE);
    // The dataplane removes the routes of an interface that has no endpoint.
    lab.run("ip route replace 10.65.0.3 dev calistray");
    const outcomes = await Promise.all(CASES.map(([client, address, port]) => lab.connect(client, address, port)));
    assert.deepEqual(
      CASES.filter((_, i) => outcomes[i] !== "connected"),
      CASES.filter(([, , , denial]) => denial !== undefined),
    );
  });
});
