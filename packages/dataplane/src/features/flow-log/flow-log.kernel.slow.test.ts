import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, before, beforeEach, it } from "node:test";
import { promisify } from "node:util";
import { systemClock } from "@bulrush/base";
import { openConntrack } from "@bulrush/netlink";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import type { TierInfo, ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { encode } from "dns-packet";
import type { FlowBatch, ObservedFlow } from "../../api/flow-record.ts";
import { testConfig } from "../../testing/config.ts";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, profile, rule, stateOf, tier, workload } from "../../testing/messages.ts";
import { ipv4Packet } from "../../testing/raw-packets.ts";
import { createShadowDataplane } from "../shadow/shadow-dataplane.ts";

const [A, B, EXT, HOST, SERVICE] = ["10.65.0.2", "10.65.0.3", "192.168.7.2", "192.168.7.1", "10.96.0.10"];
const [DB, AUDIT] = [policyId("knp/default/db"), policyId("np/default/audit")];
const NEXT = { ...DB, kind: "StagedKubernetesNetworkPolicy" } as const;
const EVENTS = "net.netfilter.nf_conntrack_events";
const [INIT, INIT_ACK, ABORT, COOKIE_ECHO, COOKIE_ACK] = [1, 2, 6, 10, 11];
const options = { timeout: 60_000 };

const onPort = (number: number, port: number) => ({ protocol: { number }, dst_ports: [{ first: port, last: port }] });
const pod = (name: string, host: number, tiers: readonly TierInfo[] = []) =>
  workload(name, { ipv4_nets: [`10.65.0.${host}/32`], ipv6_nets: [`fd65::${host}/128`], profile_ids: ["open"], tiers });
const OPEN = profile("open", [rule("allow")], [rule("allow")]);
const PODS = [OPEN, pod("a", 2), pod("b", 3)];
const ISOLATED = [policy(DB, [rule("allow", onPort(6, 80))]), pod("b", 3, [tier("default", [DB])])];

/** Returns "count/answered" for each description of a flow. */
function totals(flows: readonly ObservedFlow[], describe: (flow: ObservedFlow) => readonly unknown[]) {
  const groups = Map.groupBy(flows, (flow) => describe(flow).filter(Boolean).join(" "));
  const sum = (list: ObservedFlow[], field: "count" | "answered") => list.reduce((n, flow) => n + flow[field], 0);
  return Object.fromEntries([...groups].map(([key, list]) => [key, `${sum(list, "count")}/${sum(list, "answered")}`]));
}

/** Runs a dataplane during `traffic`, and returns the new connections that it reported. */
async function record(
  messages: readonly ToDataplane[],
  traffic: (send: (...more: ToDataplane[]) => Promise<void>) => Promise<unknown>,
  settings = {},
) {
  const dataplane = startKernelDataplane(settings);
  await dataplane.send(...messages, IN_SYNC);
  await traffic(dataplane.send).finally(dataplane.stop);
  return dataplane.flows.filter(({ isOngoing }) => !isOngoing);
}

function udpSocket(namespace: string, port = 0) {
  // A socket is opened when it is bound, which an immediate lookup makes synchronous.
  const socket = createSocket({ type: "udp4", lookup: (address, _, done) => done(null, address, 4) });
  return withNetworkNamespace(`/run/netns/${namespace}`, () => socket.bind({ port, address: "0.0.0.0" })).unref();
}

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  const flush = () => {
    const conntrack = openConntrack();
    conntrack.deleteFlowsWhere(() => true);
    conntrack.close();
  };

  before(async () => {
    lab = new KernelLab();
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    lab.addPod("a", A, "fd65::2");
    lab.addPod("b", B, "fd65::3");
    await Promise.all(["b", "ext", undefined].map((name) => lab.serve(name, 80, 81)));
  });
  beforeEach(() => flush());
  after(() => lab.close());

  it("a standalone host without an endpoint records its own connections, except to itself", options, async () => {
    lab.run(`sysctl -qw ${EVENTS}=0`);
    const traffic = async () => {
      for (const address of [EXT, HOST, "127.0.0.1", "::1"]) await lab.connect(undefined, address, 80);
      await lab.connect("ext", HOST, 81);
    };
    const flows = await record([], traffic, { Standalone: "true" });
    assert.deepEqual(
      totals(flows, (flow) => [flow.direction, flow.destination, flow.port]),
      { [`egress ${EXT} 80`]: "1/1", [`ingress ${HOST} 81`]: "1/1" },
    );
  });

  it("counts connections and answers at each local pod, after DNAT", options, async () => {
    lab.nft(
      `table ip svc { chain c { type nat hook prerouting priority -100; ip daddr ${SERVICE} tcp dport 443 dnat to ${B}:81; }; }`,
    );
    const flows = await record(PODS, async () => {
      for (let i = 0; i < 200; i++) await lab.connect("a", B, 80);
      await lab.connect("a", SERVICE, 443);
      await lab.connect("a", "fd07::2", 80);
      await lab.connect(undefined, EXT, 80);
      assert.equal(await lab.connect("ext", B, 82), "refused");
      for (const address of [EXT, EXT, "fd07::2"]) lab.run(`ip netns exec a busybox ping -Ac3 ${address}`);
    });
    assert.deepEqual(
      totals(flows, (flow) => [
        flow.workload,
        flow.direction,
        flow.destination,
        flow.port ?? flow.icmp?.type,
        flow.service?.port,
      ]),
      {
        [`default/a egress ${B} 80`]: "200/200",
        [`default/b ingress ${B} 80`]: "200/200",
        [`default/a egress ${B} 81 443`]: "1/1",
        [`default/b ingress ${B} 81 443`]: "1/1",
        [`default/b ingress ${B} 82`]: "1/0",
        "default/a egress fd07::2 80": "1/1",
        [`default/a egress ${EXT} 8`]: "2/2",
        "default/a egress fd07::2 128": "1/1",
      },
    );
  });

  it("counts recurring flows exactly across windows, a reused address and a stop", options, async (t) => {
    const dataplane = startKernelDataplane();
    let stopped: Promise<void> | undefined;
    const stop = () => (stopped ??= dataplane.stop());
    t.after(stop);
    const counted = () =>
      totals(
        dataplane.flows.filter(({ isOngoing }) => !isOngoing),
        (flow) => [flow.workload, flow.destination],
      );
    const connect = async (times: number): Promise<void> => {
      for (let i = 0; i < times; i++) for (const address of [B, "fd07::2"]) await lab.connect("a", address, 80);
    };
    await dataplane.send(...PODS, IN_SYNC);
    for (const total of [20, 40]) {
      await connect(20);
      await waitFor("the window is reported", () => counted()["default/a fd07::2"] === `${total}/${total}`);
    }
    await connect(5);
    const { endpoint, id } = pod("b", 3);
    await dataplane.send({ msg: "WorkloadEndpointRemove", id }, workload("next", endpoint));
    await connect(3);
    await stop();
    assert.deepEqual(counted(), {
      [`default/a ${B}`]: "48/48",
      "default/a fd07::2": "48/48",
      [`default/b ${B}`]: "45/45",
      [`default/next ${B}`]: "3/3",
    });
  });

  it("names built-in drops at their real sender, and counts them across rule changes", options, async (t) => {
    const send = (from: string, sourcePort: number, port: number) => {
      const header = Buffer.from([sourcePort >> 8, sourcePort, port >> 8, port, 0, 8, 0, 0]);
      lab.sendIpv4("a", ipv4Packet(from, EXT, 17, header));
    };
    const services = (...service_cluster_cidrs: string[]): ToDataplane => ({
      msg: "GlobalBGPConfigUpdate",
      service_cluster_cidrs,
      service_external_cidrs: [],
      service_loadbalancer_cidrs: [],
    });
    // The counts of an earlier run stay in the kernel, and must not be added again.
    await record(PODS, () => Promise.resolve(send(B, 40_000, 53)));
    const dataplane = startKernelDataplane();
    t.after(dataplane.stop);
    await dataplane.send(...PODS, IN_SYNC);
    send(B, 40_000, 53);
    // These are more packets than are sampled.
    const socket = udpSocket("a");
    for (let i = 0; i < 200; i++) await new Promise((sent) => socket.send("x", 4789, HOST, sent));
    socket.close();
    await dataplane.send(services("192.168.7.2/31"));
    for (const port of [50_000, 50_001]) send(A, 53, port);
    // This deletes the chain that counted the last two packets.
    await dataplane.send(services());
    send(B, 40_000, 53);
    const counts = { "spoofed-source": 2, "tunnel-from-workload": 200, "service-loop": 2 };
    await waitFor("the counters are polled", async () => {
      // An apply reports the counters.
      await dataplane.send(OPEN);
      assert.partialDeepStrictEqual(dataplane.status()?.counters.drops, counts);
    });
    const describe = (flow: ObservedFlow) => [flow.decision.builtIn, flow.workload, flow.source, flow.port];
    await waitFor(
      "the flows",
      () => {
        const dropped = dataplane.flows.filter(({ decision }) => decision.verdict === "deny");
        assert.deepEqual(Object.keys(totals(dropped, describe)).sort(), [
          `service-loop default/a ${A}`,
          `spoofed-source default/a ${B} 53`,
          `tunnel-from-workload default/a ${A} 4789`,
        ]);
      },
      { timeoutMs: 30_000 },
    );
  });

  it("counts connections that reuse the ports of one that the server closed or reset", options, async () => {
    const client = `(async () => { for (let i = 0; i < 6; i++) await new Promise((done) =>
      net.connect({ host: "${HOST}", port: 90, localPort: 5000 }).on("error", () => {}).on("close", done).resume().write("x"));
    })()`;
    let accepted = 0;
    const server = createServer((socket) =>
      socket.once("data", () => (accepted++ < 3 ? socket.resetAndDestroy() : socket.end())),
    );
    server.listen(90).unref();
    const traffic = () => promisify(execFile)("ip", ["netns", "exec", "a", process.execPath, "-e", client]);
    const flows = await record(PODS, traffic, { DefaultEndpointToHostAction: "Accept" });
    assert.deepEqual(
      totals(flows, ({ port }) => [port]),
      { 90: "6/6" },
    );
  });

  it("takes an SCTP association for answered at its cookie, and not at an ABORT", options, async () => {
    // The packets have no checksum, so that an SCTP stack in the kernel ignores them.
    lab.run("sysctl -qw net.netfilter.nf_conntrack_checksum=0");
    const chunk = (from: "a" | "b", port: number, type: number): void => {
      const packet = Buffer.alloc(32);
      for (const offset of [0, 2]) packet.writeUInt16BE(port, offset);
      // RFC 9260, section 3: the verification tag, the chunk header and the initiate tag.
      packet.writeUInt32BE(type === INIT ? 0 : 7, 4);
      packet.set([type, 0, 0, 20, 0, 0, 0, 7], 12);
      lab.sendIpv4(from, from === "a" ? ipv4Packet(A, B, 132, packet) : ipv4Packet(B, A, 132, packet));
    };
    const flows = await record(PODS, () => {
      for (const [i, type] of [INIT, INIT_ACK, COOKIE_ECHO, COOKIE_ACK].entries()) chunk(i % 2 ? "b" : "a", 1, type);
      chunk("a", 2, INIT);
      chunk("b", 2, ABORT);
      return Promise.resolve();
    });
    const egress = flows.filter(({ direction }) => direction === "egress");
    assert.deepEqual(
      totals(egress, ({ port, protocol }) => [protocol, port]),
      { "sctp 1": "1/1", "sctp 2": "1/0" },
    );
  });

  it("names the deciding rule, the isolating policy, the Log rule and the staged verdict", options, async () => {
    const audit = policy(AUDIT, [rule("log", onPort(6, 80)), rule("deny", onPort(17, 7)), rule("pass")], [], {
      tier: "first",
    });
    const tiers = [tier("first", [AUDIT]), tier("default", [DB, NEXT])];
    const messages = [...PODS, ...ISOLATED, audit];
    const flows = await record(
      [...messages, policy(NEXT, [rule("allow", onPort(17, 8))]), pod("b", 3, tiers)],
      async () => {
        await lab.connect("ext", B, 80);
        lab.run("ip netns exec ext bash", `echo > /dev/udp/${B}/7; echo > /dev/udp/${B}/8`);
        await lab.connect(undefined, B, 81);
      },
    );
    assert.deepEqual(
      totals(flows, ({ decision, loggedBy, port, staged }) => [
        port,
        decision.verdict,
        decision.by,
        staged?.verdict,
        loggedBy,
      ]),
      {
        "80 allow NetworkPolicy default/db ingress[0] deny NetworkPolicy/default/audit": "1/1",
        "7 deny NetworkPolicy/default/audit ingress[1] (tier first) deny": "1/0",
        "8 deny NetworkPolicy default/db (no rule allows it) allow": "1/0",
        "81 allow default (a node may reach its own pods)": "1/1",
      },
    );
    assert.deepEqual(flows.find(({ port }) => port === 8)?.decision.isolatedBy, ["KubernetesNetworkPolicy/default/db"]);
  });

  it("gives a reused address's connections to the pod and the rule of their time", options, async () => {
    const flows = await record([...PODS, ...ISOLATED], async (send) => {
      await lab.connect("ext", B, 80);
      const { id, endpoint } = pod("b", 3);
      await send(
        { msg: "WorkloadEndpointRemove", id },
        { msg: "ActivePolicyRemove", id: DB },
        workload("next", endpoint),
      );
      await lab.connect("ext", B, 80);
    });
    assert.deepEqual(
      totals(flows, (flow) => [flow.workload, flow.decision.policy]),
      {
        "default/b KubernetesNetworkPolicy/default/db": "1/1",
        "default/next profile/open": "1/1",
      },
    );
  });

  it(
    "names an address as the pod resolved it through a Service, and not for other pods or resolvers",
    options,
    async () => {
      lab.nft(
        `table ip dns { chain c { type nat hook prerouting priority -100; ip daddr ${SERVICE} udp dport 53 dnat to ${HOST}; }; }`,
      );
      const resolver = createSocket("udp4").bind(53, HOST).unref();
      resolver.on("message", (query, { address, port }) => {
        const name = String(query);
        const answers = [
          { type: "CNAME" as const, name, data: "cdn.test" },
          { type: "A" as const, name: "cdn.test", data: EXT },
        ];
        resolver.send(encode({ type: "response", questions: [{ type: "A", name }], answers }), port, address);
      });
      const lookups = [
        ["a", SERVICE, "one.test"],
        ["a", SERVICE, "two.test"],
        ["b", HOST, "untrusted.test"],
        ["b", SERVICE, "*.test"],
      ] as const;
      const traffic = async () => {
        for (const [client, server, name] of lookups) {
          const socket = udpSocket(client);
          socket.send(name, 53, server);
          await once(socket, "message");
          await lab.connect(client, EXT, 80);
        }
      };
      const flows = await record(PODS, traffic, { DefaultEndpointToHostAction: "Accept" });
      assert.deepEqual(
        totals(flows, (flow) => [flow.workload, flow.protocol, flow.domain, flow.resolver]),
        {
          "default/a udp": "2/2",
          [`default/a tcp one.test ${SERVICE}`]: "1/1",
          [`default/a tcp two.test ${SERVICE}`]: "1/1",
          "default/b udp": "2/2",
          "default/b tcp": "2/2",
        },
      );

      // Without policy, a pod can make its only lookup before the agent knows it.
      flush();
      const early = await record(
        [{ msg: "UnknownPodsUpdate", areAllowed: true }, OPEN, pod("b", 3)],
        async (send) => {
          const socket = udpSocket("a");
          socket.send("early.test", 53, SERVICE);
          await once(socket, "message");
          await lab.connect("a", EXT, 80);
          // A change of another pod's address makes the agent read the events at once.
          await send(pod("b", 4));
          await send(pod("a", 2), pod("b", 3));
        },
        { DefaultEndpointToHostAction: "Accept" },
      );
      assert.deepEqual(
        totals(early, (flow) => [flow.workload, flow.protocol, flow.domain]),
        { "default/a udp": "1/1", "default/a tcp early.test": "1/1" },
      );
    },
  );

  it("records the untracked lookups at a cache on the node, and none that another host invents", options, async () => {
    const cache = "169.254.25.10";
    lab.run("ip -batch -", `link add cache type bridge\naddress add ${cache}/32 dev cache\n`);
    lab.nft(`table ip cache {
      chain in { type filter hook prerouting priority raw; ip daddr ${cache} notrack; udp sport 53 notrack; }
      chain out { type filter hook output priority raw; ip saddr ${cache} notrack; }
    }`);
    const resolver = createSocket("udp4").bind(53, cache);
    resolver.on("message", (query, { address, port }) => resolver.send(query, port, address));
    const server = createServer((socket) => socket.on("error", () => {}).end("answer")).listen(53, cache);
    const traffic = async () => {
      const socket = udpSocket("a");
      for (let i = 0; i < 3; i++) {
        socket.send("query", 53, cache);
        await once(socket, "message");
      }
      await lab.connect("a", cache, 53);
      udpSocket("ext", 53).send("forged", socket.address().port, A);
      await once(socket, "message");
    };
    const flows = await record(PODS, traffic, { DefaultEndpointToHostAction: "Accept" }).finally(() => {
      for (const each of [resolver, server]) each.close();
      lab.nft("delete table ip cache");
    });
    assert.deepEqual(
      totals(flows, (flow) => [flow.workload, flow.direction, flow.destination, flow.protocol, flow.hostEnds?.join()]),
      { [`default/a egress ${cache} udp destination`]: "3/3", [`default/a egress ${cache} tcp destination`]: "1/1" },
    );
  });

  it("finds open connections at a restart, and takes none without a handshake for answered", options, async () => {
    const pickedUp = await lab.openConnection("a", EXT, 81);
    flush();
    assert.deepEqual(await record(PODS, () => pickedUp("x")), []);
    await lab.openConnection("a", EXT, 80);
    const { flows, send, stop } = startKernelDataplane();
    await send(...PODS, IN_SYNC);
    await waitFor("both are reported", () => flows.length >= 2).finally(stop);
    assert.deepEqual(
      totals(flows, ({ isOngoing, port }) => [port, isOngoing]),
      { "80 true": "1/1", "81 true": "1/0" },
    );
  });

  /** Connects to pod b before shadow mode knows it. The previous test's rules stand for another agent's. */
  async function shadow(): Promise<FlowBatch[]> {
    const batches: FlowBatch[] = [];
    const state = stateOf([OPEN, pod("a", 2), IN_SYNC]);
    const config = testConfig({ FlowLogsLocalReporter: "Enabled", ShadowMode: "true" });
    const dataplane = createShadowDataplane(
      { config, clock: systemClock(), state: () => state },
      { onFlows: (batch) => batches.push(batch) },
    );
    await dataplane.send([OPEN, pod("a", 2), IN_SYNC]);
    await lab.connect("a", B, 81);
    await waitFor("a flow, or a failure", () => batches.some(({ flows, gaps }) => flows.length > 0 || gaps.length > 1));
    assert.partialDeepStrictEqual(batches[0]?.gaps, [{ kind: "partial" }]);
    for (const message of ISOLATED) state.apply(message);
    await dataplane.send(ISOLATED);
    await dataplane.stop();
    return batches;
  }

  it(
    "shadow mode records its own verdict, also for a connection that precedes the pod's endpoint",
    options,
    async () => {
      const flows = (await shadow()).flatMap((batch) => batch.flows).filter(({ isOngoing }) => !isOngoing);
      assert.deepEqual(
        totals(flows, (flow) => [flow.workload, flow.decision.verdict, flow.staged?.verdict]),
        {
          "default/a allow allow": "1/1",
          "default/b allow deny": "1/1",
        },
      );
    },
  );

  it("shadow mode reports disabled conntrack events as a gap, and leaves them disabled", options, async () => {
    lab.run(`sysctl -qw ${EVENTS}=0`);
    assert.match((await shadow())[0]?.gaps[0]?.message ?? "", /nf_conntrack_events is 0/);
    assert.equal(lab.run(`sysctl -n ${EVENTS}`), "0\n");
  });
});
