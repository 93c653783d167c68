/**
 * Traffic between the pods of two agents: SCTP, IPIP and WireGuard. Counters on the router between the nodes show
 * how the packets really travel.
 *
 *     client, server ── node-a (agent) ── router (this process) ── node-b (agent) ── client, server
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { loadManifests } from "@bulrush/datastore/manifests";
import { Explainer } from "@bulrush/verdict";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { type ExpectedProbe, mismatches } from "../../harness/lab/cells.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { calico } from "../../harness/resources.ts";
import { serviceOf, startIpvsProxy } from "./ipvs-proxy.ts";
import { FAMILIES, NAMESPACE, type Peer, podResource, PROTOCOLS, VmLab } from "./vm-lab.ts";

function nodeOf(name: string, n: number) {
  const inBlock = (role: string, offset: number): Peer => ({
    name: `${role}-${n}`,
    addresses: { 4: `10.65.${n}.${offset}`, 6: `fd65:${n}::${offset}` },
  });
  return {
    name,
    addresses: { 4: `192.0.2.${n}`, 6: `2001:db8::${n}` },
    client: inBlock("client", 2),
    server: inBlock("server", 3),
    ipip: inBlock("ipip", 4),
    wireguard: inBlock("wireguard", 5),
  };
}
const A = nodeOf("node-a", 1);
const B = nodeOf("node-b", 2);
const NODES = [A, B];
const OUTSIDE: Peer = { name: "outside", addresses: { 4: "192.0.2.3", 6: "2001:db8::3" } };

const ALLOWED = 8080;
const DENIED = 8081;
/** The port of long-lived connections, which policy allows. */
const STREAM = 9000;
/** The Service of node-b's server, which IPVS on node-a implements. */
const SERVICE = serviceOf(B.server, 1, [ALLOWED, DENIED]);
/** More than fits in one packet, so that a wrong tunnel MTU stalls the transfer. */
const LARGE_BYTES = 8000;

const PODS = NODES.flatMap(({ client, name, server }) => [
  podResource(client, name, "client"),
  podResource(server, name, "server"),
]);

const POLICY: Resource = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "servers", namespace: "world" },
  spec: {
    podSelector: { matchLabels: { role: "server" } },
    ingress: [
      {
        from: [{ podSelector: { matchLabels: { role: "client" } } }],
        ports: ["TCP", "UDP", "SCTP"].flatMap((protocol) => [ALLOWED, STREAM].map((port) => ({ protocol, port }))),
      },
    ],
  },
};

function nodeResource({ addresses, ipip, name, wireguard }: typeof A): Resource {
  return calico("Node", name, {
    bgp: {
      ipv4Address: `${addresses[4]}/32`,
      ipv6Address: `${addresses[6]}/128`,
      ipv4IPIPTunnelAddr: ipip.addresses[4],
    },
    wireguard: { interfaceIPv4Address: wireguard.addresses[4], interfaceIPv6Address: wireguard.addresses[6] },
  });
}

/** The kinds of packet that the router counts. */
const KINDS = {
  plain4: "ip daddr 10.65.0.0/16",
  plain6: "ip6 daddr fd65::/16",
  ipip: "meta l4proto 4",
  wireguard4: "meta nfproto ipv4 udp dport 51820",
  wireguard6: "meta nfproto ipv6 udp dport 51821",
};

/** Returns the kinds of packets that the router forwards during `action`. */
async function kindsDuring(action: () => Promise<void>): Promise<string[]> {
  const rules = Object.entries(KINDS).map(([kind, match]) => `${match} counter comment "${kind}";`);
  execFileSync("nft", [`table inet count { chain c { type filter hook forward priority 0; ${rules.join(" ")} }; }`]);
  try {
    await action();
    const listing = execFileSync("nft", ["list table inet count"], { encoding: "utf8" });
    return [...listing.matchAll(/packets [1-9].*"(\w+)"/g)].map(([, kind = ""]) => kind);
  } finally {
    execFileSync("nft", ["delete table inet count"]);
  }
}

function defineTests(): void {
  let lab: VmLab;

  const configure = (
    ipipMode: "Always" | "Never",
    settings: object = {},
    resources: readonly Resource[] = [POLICY],
  ): void =>
    lab.write([
      NAMESPACE,
      ...PODS,
      calico("IPPool", "ipv4", { cidr: "10.65.0.0/16", ipipMode }),
      calico("IPPool", "ipv6", { cidr: "fd65::/16" }),
      calico("FelixConfiguration", "default", { routeSource: "WorkloadIPs", ...settings }),
      ...resources,
    ]);

  const probes = (): ExpectedProbe[] => [
    ...(
      [
        [A, B],
        [B, A],
      ] as const
    ).flatMap(([from, to]) => [
      ...lab.probes(from.client, to.server, ALLOWED, true),
      ...lab.probes(from.client, to.server, DENIED, false),
      ...lab.probes(from.server, to.server, ALLOWED, false),
    ]),
    ...SERVICE.ports.flatMap(({ port, targetPort }) =>
      lab.probes(A.client, SERVICE.clusterIp, port, targetPort === ALLOWED),
    ),
  ];

  const stream = (family: 4 | 6, protocol: "TCP" | "SCTP socket" = "TCP") =>
    lab.connect({ from: A.client, address: B.server.addresses[family], port: STREAM, server: B.server, protocol });

  async function assertSources(): Promise<void> {
    const { resources } = await loadManifests(lab.manifestDir);
    const explainer = new Explainer();
    explainer.update(convertResources(resources.map(({ resource }) => resource)).updates);
    for (const address of Object.values(B.server.addresses)) {
      const flow = { source: { host: A.name }, destination: { address }, protocol: "tcp", port: ALLOWED };
      const [, source] = / src (\S+)/.exec(lab.shell(A, `ip route get ${address}`)) ?? [];
      assert.equal(explainer.explain(flow).sourceNode?.address, source);
    }
  }

  /** Waits until the routes use `devices`. Then asserts the verdicts, large transfers, and the kinds of packets. */
  async function assertTraffic(devices: Record<4 | 6, string>, kinds: readonly (keyof typeof KINDS)[]): Promise<void> {
    for (const [from, to] of [
      [A, B],
      [B, A],
    ] as const)
      for (const family of FAMILIES)
        await lab.waitForAgent(from, `${from.name} routes IPv${family} through ${devices[family]}`, () =>
          lab.shell(from, `ip route get ${to.server.addresses[family]}`).includes(`dev ${devices[family]} `),
        );
    await lab.waitForVerdicts("the pods connect", probes());
    await waitFor("explain shows the source addresses that the kernel chooses", assertSources);
    const seen = await kindsDuring(async () => {
      assert.deepEqual(await mismatches(lab.prober, probes()), []);
      for (const family of FAMILIES)
        for (const protocol of PROTOCOLS.filter((name) => name !== "UDP")) {
          using connection = await stream(family, protocol);
          connection.exchange(LARGE_BYTES);
        }
    });
    assert.deepEqual(seen, kinds);
    for (const { name } of NODES) await lab.waitUntilReady(name);
  }

  before(async () => {
    lab = new VmLab([A, B, OUTSIDE]);
    lab.addPods(PODS);
    for (const { server } of NODES) lab.serve(server, [ALLOWED, DENIED]);
    // The Nodes have their own file, because the agents write their WireGuard keys to it.
    lab.write(NODES.map(nodeResource), "nodes.json");
    configure("Always");
    startIpvsProxy(lab, A, [SERVICE]);
    await lab.startAgents(A, B);
  });
  after(() => lab.stop());

  test("IPIP carries IPv4 pod traffic, and policy applies to it", async () => {
    await assertTraffic({ 4: "tunl0", 6: "eth0" }, ["plain6", "ipip"]);
    for (const { name } of NODES) assert.doesNotMatch(lab.agent(name).logTail(100), /Failed to/);
    assert.match(lab.shell(A, "ip address show tunl0"), new RegExp(`mtu 1480 .* inet ${A.ipip.addresses[4]}/32`, "s"));
  });

  test("a node drops IPIP packets from a host outside the cluster", async () => {
    // The outside host poses as a client pod, whose address policy allows.
    const [client, server] = [A.client.addresses[4], B.server.addresses[4]];
    lab.shell(
      OUTSIDE,
      `ip link set tunl0 up; ip address add ${client} dev tunl0; ip route add ${server} via ${B.addresses[4]} dev tunl0 onlink`,
    );
    const dropped = (): number => {
      const rules = lab.shell(B, "nft list chain ip calico filter-cali-tunnel-input");
      return Number(/packets (\d+).* comment "Drop IPIP packets that are not from a peer/.exec(rules)?.[1]);
    };
    assert.equal(dropped(), 0);
    await mismatches(lab.prober, lab.probes(OUTSIDE, B.server, ALLOWED, false, ["UDP"]));
    assert.ok(dropped() > 0);
  });

  test("WireGuard encrypts all pod traffic with the keys that the agents publish, and policy applies to it", async () => {
    configure("Always", { wireguardEnabled: true, wireguardEnabledV6: true });
    await assertTraffic({ 4: "wireguard.cali", 6: "wg-v6.cali" }, ["wireguard4", "wireguard6"]);
  });

  test("a WireGuard connection survives a restart of the agent and the deletion of the device", async () => {
    using connection = await stream(4);
    const kinds = await kindsDuring(async () => {
      await lab.restartAgent(A.name);
      connection.exchange();
    });
    assert.deepEqual(
      kinds.filter((kind) => !kind.startsWith("wireguard")),
      [],
    );
    lab.shell(B, "ip link delete wireguard.cali");
    await assertTraffic({ 4: "wireguard.cali", 6: "wg-v6.cali" }, ["wireguard4", "wireguard6"]);
    connection.exchange();
  });

  test("disabling both tunnels restores plain routing", async () => {
    configure("Never");
    await assertTraffic({ 4: "eth0", 6: "eth0" }, ["plain4", "plain6"]);
  });

  test("an SCTP rule allows only SCTP", async () => {
    const ingress = [{ ports: [{ protocol: "SCTP", port: DENIED }] }];
    configure("Never", {}, [{ ...POLICY, spec: { podSelector: {}, ingress } }]);
    await lab.waitForVerdicts("the policy applies", [
      ...lab.probes(A.client, B.server, DENIED, true, ["SCTP socket"]),
      ...lab.probes(A.client, B.server, DENIED, false, ["TCP", "UDP"]),
      ...lab.probes(A.client, B.server, ALLOWED, false),
    ]);
  });
}

labTests(import.meta.filename, defineTests, { keepRoot: true });
