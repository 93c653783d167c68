/**
 * Service traffic through IPVS must get the verdicts that the same traffic gets when it is sent straight to the
 * backend.
 *
 *     outside ──┐                   ┌── a client and a server pod on cali interfaces
 *     remote ───┴── node (agent) ───┼── a client and a server pod of the ptp plugin
 *                                   └── a client and a server pod of the bridge plugin
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { blockWorkloads } from "@bulrush/dataplane";
import type { Resource } from "@bulrush/model";
import { type ConntrackFlow, openConntrack } from "@bulrush/netlink";
import { openNftConnection } from "@bulrush/nftables";
import { waitFor } from "@bulrush/testkit";
import { type ExpectedProbe, mismatches } from "../../harness/lab/cells.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { calico } from "../../harness/resources.ts";
import { type Service, serviceOf, startIpvsProxy } from "./ipvs-proxy.ts";
import {
  attachment,
  cidrsOf,
  type Connection,
  FAMILIES,
  NAMESPACE,
  type Peer,
  podPeer,
  podResource,
  type Protocol,
  VmLab,
} from "./vm-lab.ts";

const host = (name: string, n: number): Peer => ({ name, addresses: { 4: `192.0.2.${n}`, 6: `2001:db8::${n}` } });
const NODE = host("node", 1);
/** Stands for a pod on another node. */
const REMOTE = host("remote", 2);
const OUTSIDE = host("outside", 3);

/** A client behind IPVS is reset at its second retransmission after the grace period, which comes after about 105 s. */
const RESET_TIMEOUT_MS = 240_000;

const CALI = attachment("cali", 1);
const ATTACHMENTS = [CALI, attachment("ptp", 2), attachment("bridge", 3)];
const CLIENTS = ATTACHMENTS.map(({ client }) => client);
const SERVERS = ATTACHMENTS.map(({ server }) => server);
const podsOf = ({ client, server }: typeof CALI): Resource[] => [
  podResource(client, NODE.name, "client"),
  podResource(server, NODE.name, "server"),
];

/** Target ports. Their names tell which policy lists them. */
const BOTH = 8080;
const EGRESS_ONLY = 8081;
const INGRESS_ONLY = 8082;
const PORTS = [BOTH, EGRESS_ONLY, INGRESS_ONLY];
/** Target ports of long-lived connections. Policy allows only the first. */
const STREAM_ALLOWED = 9000;
const STREAM_DENIED = 9001;
/** A port in the node port range on which a host process listens. */
const HOST_PORT = 32_000;

const SERVICES = [...SERVERS, REMOTE, NODE].map((backend, i) =>
  serviceOf(backend, i + 1, [...PORTS, STREAM_ALLOWED, STREAM_DENIED]),
);
const serviceFor = (backend: Peer): Service => SERVICES.find((service) => service.backend === backend) ?? assert.fail();
const portFor = (backend: Peer, target: number) =>
  serviceFor(backend).ports.find(({ targetPort }) => targetPort === target) ?? assert.fail();

const allow = (fields: { source?: object; destination: object }): object[] =>
  ["TCP", "UDP", "SCTP"].map((protocol) => ({ action: "Allow", protocol, ...fields }));

/** These policies name only backends and real clients, so they allow nothing before translation or after SNAT. */
const POD_POLICIES = [
  calico("GlobalNetworkPolicy", "clients", {
    selector: "role == 'client'",
    types: ["Egress"],
    egress: allow({
      destination: { nets: cidrsOf(...SERVERS, REMOTE, NODE), ports: [BOTH, EGRESS_ONLY, STREAM_ALLOWED] },
    }),
  }),
  calico("GlobalNetworkPolicy", "servers", {
    selector: "role == 'server'",
    types: ["Ingress", "Egress"],
    ingress: allow({
      source: { nets: cidrsOf(...CLIENTS, OUTSIDE) },
      destination: { ports: [BOTH, INGRESS_ONLY, STREAM_ALLOWED] },
    }),
  }),
];

/** Returns the verdict of {@link POD_POLICIES}. */
function podPoliciesAllow(from: Peer, backend: Peer, port: number): boolean {
  const leaves = !CLIENTS.includes(from) || port !== INGRESS_ONLY;
  return leaves && (!SERVERS.includes(backend) || port !== EGRESS_ONLY);
}

function defineTests(): void {
  let lab: VmLab;

  const configure = (resources: readonly Resource[], settings: object = {}, pods = ATTACHMENTS.flatMap(podsOf)): void =>
    lab.write([
      NAMESPACE,
      calico("FelixConfiguration", "default", { defaultEndpointToHostAction: "Accept", ...settings }),
      ...pods,
      ...resources,
    ]);

  /**
   * Returns probes of a backend's port through its ClusterIP, or for outside clients its load balancer, and node port.
   */
  function throughService(from: Peer, backend: Peer, target: number, connects: boolean, protocols?: Protocol[]) {
    const { clusterIp, loadBalancerIp } = serviceFor(backend);
    const { nodePort, port } = portFor(backend, target);
    return [
      ...lab.probes(from, from === OUTSIDE ? loadBalancerIp : clusterIp, port, connects, protocols),
      ...lab.probes(from, { ...NODE, name: `node port of ${backend.name}` }, nodePort, connects, ["TCP"]),
    ];
  }

  /** Returns probes from each source to each target port of each backend. */
  const matrix = (
    sources: readonly Peer[],
    backends: readonly Peer[],
    allows: typeof podPoliciesAllow,
    protocols: Protocol[] = ["TCP"],
  ) =>
    sources.flatMap((from) =>
      backends.flatMap((backend) =>
        PORTS.flatMap((port) => throughService(from, backend, port, allows(from, backend, port), protocols)),
      ),
    );

  const everyPath = (allows: typeof podPoliciesAllow): ExpectedProbe[] => [
    ...matrix([...CLIENTS, OUTSIDE], [...SERVERS, REMOTE, NODE], allows),
    ...matrix([CALI.client, OUTSIDE], [CALI.server, REMOTE], allows, ["UDP", "SCTP socket"]),
  ];

  /** Returns probes from pods to host processes, on addresses and ports that look like those of Services. */
  const hostProcesses = (connects: boolean): ExpectedProbe[] =>
    CLIENTS.flatMap((client) => [
      ...lab.probes(client, serviceFor(CALI.server).clusterIp, BOTH, connects, ["TCP"]),
      ...lab.probes(client, NODE, HOST_PORT, connects, ["TCP"]),
    ]);

  const assertVerdicts = async (probes: readonly ExpectedProbe[]): Promise<void> =>
    assert.deepEqual(await mismatches(lab.prober, probes), []);

  /** Waits until the direct connections show that {@link POD_POLICIES} are, or are not, enforced. */
  const waitForPodPolicies = (areEnforced: boolean): Promise<void> =>
    lab.waitForVerdicts(
      "the pod policies change",
      ATTACHMENTS.flatMap(({ client, server }) =>
        PORTS.flatMap((port) => lab.probes(client, server, port, !areEnforced || port === BOTH, ["TCP"])),
      ),
    );

  const stream = (backend: Peer, family: 4 | 6, serverPort: number) => {
    const address = serviceFor(backend).clusterIp.addresses[family];
    return lab.connect({
      from: CALI.client,
      address,
      port: portFor(backend, serverPort).port,
      server: backend,
      serverPort,
    });
  };

  /**
   * Lists the node's conntrack entries. /proc/net/nf_conntrack will not do: each read resumes at a position, so it skips
   * a live entry for every earlier one that has expired since the previous read.
   */
  function trackedFlows(): ConntrackFlow[] {
    const conntrack = lab.namespaceOf(NODE).run(() => openConntrack());
    try {
      return conntrack.flows();
    } finally {
      conntrack.close();
    }
  }

  before(async () => {
    execFileSync("modprobe", ["br_netfilter"]);
    lab = new VmLab([NODE, REMOTE, OUTSIDE]);
    lab.addPods(podsOf(CALI));
    for (const pods of ATTACHMENTS.slice(1)) lab.attach(NODE, pods);
    const [ipv4, ipv6] = [`via ${NODE.addresses[4]} dev h1 onlink`, `via ${NODE.addresses[6]} dev h1 onlink`];
    const routes = [`10.65.0.0/16 ${ipv4}`, `203.0.113.0/24 ${ipv4}`, `fd65::/16 ${ipv6}`, `2001:db8:1::/64 ${ipv6}`];
    execFileSync("ip", ["-batch", "-"], { input: routes.map((route) => `route add ${route}\n`).join("") });
    for (const backend of [...SERVERS, REMOTE, NODE]) lab.serve(backend, PORTS);
    lab.serve(NODE, [HOST_PORT]);
    configure(POD_POLICIES);
    await lab.startAgents(NODE);
    await waitForPodPolicies(true);
  });
  after(() => lab.stop());

  test("policy applies from the first packet when the proxy starts after the agent", async () => {
    // A stopped agent cannot react to the proxy.
    lab.agent().child.kill("SIGSTOP");
    try {
      startIpvsProxy(lab, NODE, SERVICES);
      await assertVerdicts(everyPath(podPoliciesAllow));
    } finally {
      lab.agent().child.kill("SIGCONT");
    }
    await lab.waitUntilReady();
  });

  test("a pod cannot reach a host process through a Service address or the node port range", () =>
    assertVerdicts(hostProcesses(false)));

  test("a pod reaches itself through its Service, and the host reaches every pod", () =>
    assertVerdicts([
      ...SERVERS.flatMap((server) => throughService(server, server, EGRESS_ONLY, true, ["TCP"])),
      ...SERVERS.flatMap((server) => throughService(NODE, server, EGRESS_ONLY, true, ["TCP", "UDP"])),
      ...SERVERS.flatMap((server) => lab.probes(NODE, server, EGRESS_ONLY, true)),
    ]));

  test("denied traffic does not reach its backend when IPVS does not use conntrack", async (t) => {
    lab.shell(NODE, "sysctl -qw net.ipv4.vs.conntrack=0");
    t.after(() => lab.shell(NODE, "sysctl -qw net.ipv4.vs.conntrack=1"));
    // Replies are dropped too, so count the packets that arrive.
    const counters = PORTS.map((port) => `tcp dport ${port} counter;`).join(" ");
    lab.shell(CALI.server, `nft 'table inet count { chain c { type filter hook input priority 0; ${counters} }; }'`);
    await assertVerdicts(matrix([CALI.client], [CALI.server], () => false));
    const listing = lab.shell(CALI.server, "nft 'list table inet count'; nft 'delete table inet count'");
    assert.deepEqual(listing.match(/\d+(?= counter packets [1-9])/g), [String(BOTH)]);
  });

  test("every path connects without policy", async () => {
    configure([]);
    await waitForPodPolicies(false);
    await assertVerdicts([...everyPath(() => true), ...hostProcesses(true)]);
  });

  for (const [title, terminateDeniedConnections] of [
    ["without revocation, a denial and a repair preserve open connections", false],
    ["revocation ends denied connections and preserves allowed ones", true],
  ] as const)
    test(title, async (t) => {
      configure([], { terminateDeniedConnections });
      await waitForPodPolicies(false);
      const allowed: Connection[] = [];
      const denied: Connection[] = [];
      t.after(() => {
        for (const connection of [...allowed, ...denied]) connection[Symbol.dispose]();
      });
      for (const backend of [CALI.server, REMOTE, NODE])
        for (const family of FAMILIES) {
          allowed.push(await stream(backend, family, STREAM_ALLOWED));
          denied.push(await stream(backend, family, STREAM_DENIED));
        }
      const tracked = (port: number): number =>
        trackedFlows().filter(({ reply, tcp }) => reply.sourcePort === port && tcp?.isClosed === false).length;
      configure(POD_POLICIES, { terminateDeniedConnections });
      await waitForPodPolicies(true);
      if (!terminateDeniedConnections) {
        for (const connection of [...allowed, ...denied]) connection.exchange();
        lab.shell(NODE, "nft 'flush chain ip calico filter-POSTROUTING; flush chain ip6 calico filter-POSTROUTING'");
        await waitForPodPolicies(true);
        for (const connection of [...allowed, ...denied]) connection.exchange();
        return;
      }

      for (const connection of denied) connection.send();
      for (const connection of allowed) connection.exchange();
      assert.equal(tracked(STREAM_DENIED), denied.length, "a held connection lost its conntrack entry");
      await waitFor("the denied clients are reset", () => denied.every((connection) => connection.isClientReset()), {
        timeoutMs: RESET_TIMEOUT_MS,
        ...lab.agent(NODE.name).whileRunning,
      });
      for (const connection of denied) connection.assertServerReceivedNothing();
      assert.equal(tracked(STREAM_ALLOWED), allowed.length);
      for (const connection of allowed) connection.exchange();
    });

  test("a host endpoint applies its forward policy to relayed traffic, and its other policy to the host", async () => {
    const policy = (name: string, spec: object): Resource =>
      calico("GlobalNetworkPolicy", name, { selector: "role == 'node'", types: ["Ingress", "Egress"], ...spec });
    configure([
      calico("HostEndpoint", "node", { node: NODE.name, interfaceName: "eth0" }, { role: "node" }),
      policy("host", { order: 1, ingress: [{ action: "Deny" }], egress: [{ action: "Deny" }] }),
      policy("forward", {
        order: 2,
        applyOnForward: true,
        ingress: allow({ destination: { ports: [BOTH, INGRESS_ONLY] } }),
        egress: allow({ destination: { ports: [BOTH, EGRESS_ONLY] } }),
      }),
    ]);
    const allows = (from: Peer, backend: Peer, port: number): boolean =>
      !(from === OUTSIDE && (backend === NODE || port === EGRESS_ONLY)) &&
      !(backend === REMOTE && (from === NODE || port === INGRESS_ONLY));
    await lab.waitForVerdicts("the host endpoint applies", [
      ...matrix([OUTSIDE, CALI.client, NODE], [CALI.server, REMOTE, NODE], allows),
      ...lab.probes(OUTSIDE, NODE, HOST_PORT, false),
    ]);
  });

  test("only backends on the host get DefaultEndpointToHostAction, with the actions Reject and Return", async () => {
    const settings = { nftablesFilterDenyAction: "Reject", nftablesFilterAllowAction: "Return" };
    configure(POD_POLICIES, { ...settings, defaultEndpointToHostAction: "Drop" });
    const allows = (from: Peer, backend: Peer, port: number): boolean =>
      podPoliciesAllow(from, backend, port) && (backend !== NODE || from === OUTSIDE);
    await lab.waitForVerdicts("the settings apply", matrix([CALI.client], [NODE], allows));
    await assertVerdicts(matrix([...CLIENTS, OUTSIDE], [CALI.server, REMOTE, NODE], allows));
  });

  test("a connection limit counts connections through a Service", async () => {
    const annotations = { "qos.projectcalico.org/egressMaxConnections": "1" };
    const client = podPeer("limited", 1, 9);
    const resource = podResource(client, NODE.name, "client");
    lab.addPods([resource]);
    configure([{ ...resource, metadata: { ...resource.metadata, annotations } }]);
    await lab.waitForAgent(NODE, "the pod has its route", () =>
      lab.shell(NODE, "ip route").includes(client.addresses[4]),
    );
    const { clusterIp } = serviceFor(REMOTE);
    const { port } = portFor(REMOTE, STREAM_ALLOWED);
    const address = clusterIp.addresses[4];
    using first = await lab.connect({ from: client, address, port, server: REMOTE, serverPort: STREAM_ALLOWED });
    // Each IP family has its own count.
    const second = lab.probes(client, clusterIp, portFor(REMOTE, BOTH).port, true, ["TCP"]);
    await assertVerdicts(second.map((probe) => ({ ...probe, connects: probe.to.family === 6 })));
    first.exchange();
  });

  test("the startup block covers Service traffic to pods, except from the host", async () => {
    await lab.agent().stop();
    lab.shell(NODE, "nft 'delete table ip calico; delete table ip6 calico'");
    const nft = lab.namespaceOf(NODE).run(openNftConnection);
    blockWorkloads(nft, { interfacePrefixes: ["cali"], podCidrs: ["10.65.0.0/16", "fd65::/16"] });
    nft.close();
    await assertVerdicts(
      matrix([OUTSIDE, NODE], [...SERVERS, REMOTE], (from, backend) => from === NODE || backend === REMOTE),
    );
  });
}

labTests(import.meta.filename, defineTests, { keepRoot: true, mountProc: true });
