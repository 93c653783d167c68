import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import {
  clusterRoute,
  encapsulation,
  hostEndpoint,
  IN_SYNC,
  policy,
  policyId,
  profile,
  rule,
  tier,
  tunnelEndpoint,
  workload,
} from "../../testing/messages.ts";
import { ipv4Packet } from "../../testing/raw-packets.ts";

const A = "10.65.0.2";
const HOST = "192.168.7.1";
const EXT = "192.168.7.2";
const LOCAL_VTEP = { address: "10.65.0.1", mac: "66:00:00:00:00:0a" };
const REMOTE_VTEP = { address: "10.65.1.0", mac: "66:00:00:00:00:0b" };
/** Address of a pod on the remote node. */
const REMOTE_POD = "10.65.1.5";
const REMOTE_BLOCK = "10.65.1.0/26";
const Q = policyId("gnp/q");
const IPIP = 4;

/** The `ext` network namespace acts as a second node, with a VXLAN tunnel endpoint and a pod address. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  const start = async (
    settings: Readonly<Record<string, string>>,
    ...messages: readonly ToDataplane[]
  ): Promise<void> => {
    dataplane = startKernelDataplane({ FelixHostname: "oak", ...settings });
    await dataplane.send(
      profile("open", [rule("allow")], [rule("allow")]),
      workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), profile_ids: ["open"] }),
      ...messages,
      IN_SYNC,
    );
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
  };
  const startTunnel = async (): Promise<void> => {
    await start(
      {},
      encapsulation({ vxlan_enabled: true }),
      tunnelEndpoint("oak", `${LOCAL_VTEP.address}, ${LOCAL_VTEP.mac}, ${HOST}`),
      tunnelEndpoint("elm", `${REMOTE_VTEP.address}, ${REMOTE_VTEP.mac}, ${EXT}`),
      clusterRoute(REMOTE_BLOCK, { dst_node_name: "elm", dst_node_ip: EXT }),
    );
    await waitFor("the other host's block has its route", () => lab.run("ip route").includes(`${REMOTE_BLOCK} via`));
  };
  const installCounters = (rules: string): void =>
    lab.nft(`add table ip probe; delete table ip probe; table ip probe {
      chain behind { type filter hook input priority 110; ${rules} counter; }
      chain arrived { type filter hook prerouting priority -400; ${rules} counter; }
    }`);
  /** Returns how many packets arrived and how many of them passed Bulrush's input rules. */
  const readCounters = (): { arrived: number; passed: number } => {
    const [passed = 0, arrived = 0] = [...lab.run("nft list table ip probe").matchAll(/counter packets (\d+)/g)].map(
      ([, packets]) => Number(packets),
    );
    return { arrived, passed };
  };

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    for (const command of [
      `link add vx0 address ${REMOTE_VTEP.mac} type vxlan id 4096 dstport 4789 local ${EXT} remote ${HOST} dev eth0`,
      `addr add ${REMOTE_VTEP.address}/32 dev vx0`,
      `addr add ${REMOTE_POD}/32 dev lo`,
      "link set vx0 up",
      `neigh replace ${LOCAL_VTEP.address} lladdr ${LOCAL_VTEP.mac} dev vx0 nud permanent`,
      `route add 10.65.0.0/26 via ${LOCAL_VTEP.address} dev vx0 onlink src ${REMOTE_POD}`,
    ])
      lab.run(`ip -n ext ${command}`);
    await Promise.all([lab.serve("a", 80), lab.serve("ext", 80)]);
  });
  afterEach(() => dataplane.stop());
  after(() => lab.close());

  it("a deny-all host endpoint does not block tunneled pod traffic in either direction", async () => {
    await startTunnel();
    assert.equal(await lab.connect("ext", A, 80), "connected");
    await dataplane.send(hostEndpoint("eth0", { name: "eth0" }));
    installCounters("udp dport 4789");
    assert.equal(await lab.connect("ext", A, 80), "connected");
    assert.equal(await lab.connect("a", REMOTE_POD, 80), "connected");
    assert.ok(readCounters().passed > 0, "the traffic used the tunnel");
    assert.equal(await lab.connect(undefined, EXT, 80), "timeout");
  });

  it("forward policy on the wildcard host endpoint applies to decapsulated pod traffic", async () => {
    await startTunnel();
    await dataplane.send(
      policy(Q, [rule("deny")]),
      hostEndpoint("all", { name: "*", forward_tiers: [tier("default", [Q])], profile_ids: ["open"] }),
    );
    assert.equal(await lab.connect("ext", A, 80), "timeout");
    await dataplane.send(policy(Q, [rule("allow")]));
    assert.equal(await lab.connect("ext", A, 80), "connected");
  });

  for (const [external, passes] of [
    ["", false],
    ["192.168.7.0/24", true],
  ] as const)
    it(`${passes ? "accepts" : "drops"} tunnel packets from a host that is ${passes ? "" : "not "}in ExternalNodesCIDRList`, async () => {
      // IPIP packets are filtered by protocol number, so the test needs no IPIP device.
      await start(
        external === "" ? {} : { ExternalNodesCIDRList: external },
        encapsulation({ vxlan_enabled: true, ipip_enabled: true }),
      );
      const kinds = {
        "udp dport 4789": () => lab.run("ip netns exec ext bash -c echo>/dev/udp/10.65.0.2/9"),
        "ip protocol 4": () =>
          lab.sendIpv4("ext", ipv4Packet(EXT, HOST, IPIP, ipv4Packet(REMOTE_POD, A, 253, Buffer.alloc(8)))),
      };
      for (const [rules, send] of Object.entries(kinds)) {
        installCounters(rules);
        await waitFor(`${rules} has arrived`, () => {
          send();
          return readCounters().arrived > 2;
        });
        await waitFor(`${rules} has been filtered`, () => readCounters().passed > 0 === passes);
        assert.equal(readCounters().passed > 0, passes);
      }
    });

  it("keeps exactly one route for a block while the route's type changes", async () => {
    await startTunnel();
    const routes = (): string[] =>
      lab
        .run("ip route show 10.65.1.0/26")
        .trim()
        .split("\n")
        .map((line) => line.trim());
    const isOnly = (pattern: RegExp) => (): boolean => routes().length === 1 && pattern.test(routes()[0] ?? "");
    const TUNNEL = /^10\.65\.1\.0\/26 via 10\.65\.1\.0 dev vxlan\.calico proto 80 onlink/;
    const BLACKHOLE = /^blackhole 10\.65\.1\.0\/26 proto 80/;
    for (const type of ["throw", "blackhole", "prohibit"]) {
      lab.run(`ip route replace ${type} ${REMOTE_BLOCK} proto 80`);
      await waitFor(`the tunnel route has replaced the ${type} route`, isOnly(TUNNEL));
    }
    const localBlock = clusterRoute(REMOTE_BLOCK, {
      types: ["LOCAL_WORKLOAD"],
      dst_node_name: "oak",
      dst_node_ip: HOST,
    });
    await dataplane.send(localBlock);
    await waitFor("the block has only a blackhole route", isOnly(BLACKHOLE));
    await dataplane.send(clusterRoute(REMOTE_BLOCK, { dst_node_name: "elm", dst_node_ip: EXT }));
    await waitFor("the block has only a tunnel route", isOnly(TUNNEL));
  });
});
