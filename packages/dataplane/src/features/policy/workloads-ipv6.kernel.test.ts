import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const A6 = "fd65::2";
/** The pod's secondary IPv4 and IPv6 addresses. */
const [SECONDARY, SECONDARY6] = ["10.65.0.12", "fd65::12"] as const;
const EXT = "192.168.7.2";
const EXT6 = "fd07::2";
const SPOOFED6 = "fd65::99";
const P = policyId("np/default/p");

function defineTests(): void {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  const pod = (fields: Parameters<typeof workload>[1] = {}): ToDataplane =>
    workload("a", {
      ipv4_nets: [`${A}/32`, `${SECONDARY}/32`],
      ipv6_nets: [`${A6}/128`, `${SECONDARY6}/128`],
      mac: lab.macOf("a"),
      profile_ids: ["open"],
      ...fields,
    });
  const start = async (...messages: readonly ToDataplane[]): Promise<void> => {
    dataplane = startKernelDataplane();
    await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), ...messages, IN_SYNC);
    await waitFor("the pod has its routes", () => lab.run("ip -6 route").includes(`${A6} dev calia`));
  };

  before(async () => {
    lab = new KernelLab();
    lab.addIpv6("fd07::1", EXT6, "fd65::/64");
    lab.addPod("a", A, A6);
    lab.run(`ip -n a addr add ${SECONDARY}/32 dev eth0`);
    lab.run(`ip -n a addr add ${SECONDARY6}/128 dev eth0 nodad`);
    await Promise.all([lab.serve("a", 80), lab.serve("ext", 80)]);
  });
  afterEach(() => dataplane.stop());
  after(() => lab.close());

  it("drops IPv6 packets from a workload with a spoofed source", async () => {
    await start(pod());
    lab.run(`ip -n a addr add ${SPOOFED6}/128 dev lo nodad`);
    const route = (source: string): string =>
      lab.run(`ip -n a -6 route replace ${EXT6}/128 via fe80::ecee:eeff:feee:eeee dev eth0 src ${source}`);
    route(A6);
    assert.equal(await lab.connect("a", EXT6, 80), "connected");
    route(SPOOFED6);
    assert.equal(await lab.connect("a", EXT6, 80), "timeout");
    route(A6);
    assert.equal(await lab.connect("a", EXT6, 80), "connected");
    lab.run(`ip -n a -6 route del ${EXT6}/128`);
  });

  it("applies policy to every address of a dual-stack workload and deletes the routes of removed addresses", async () => {
    const web = rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 80 }] });
    await start(policy(P, [web]), pod({ tiers: [tier("default", [P])] }));
    for (const address of [A, SECONDARY, A6, SECONDARY6]) {
      assert.equal(await lab.connect("ext", address, 80), "connected", address);
      assert.equal(await lab.connect("ext", address, 81), "timeout", address);
    }
    await dataplane.send(pod({ ipv4_nets: [`${A}/32`], ipv6_nets: [], tiers: [tier("default", [P])] }));
    const routes = (): string => lab.run("ip route show dev calia") + lab.run("ip -6 route show dev calia");
    await waitFor("the removed addresses have no routes", () => !/10\.65\.0\.12|fd65::2 |fd65::12/.test(routes()));
    assert.equal(await lab.connect("ext", A, 80), "connected");
  });

  it("sets the DSCP on IPv4 and IPv6 packets that leave the cluster, including masqueraded packets", {
    skip: skipWithoutDscp(),
  }, async () => {
    lab.run(
      "ip netns exec ext nft -f -",
      `table ip probe { chain c { type filter hook input priority 0;
        ip dscp af41 ip saddr 192.168.7.1 udp dport 9 counter; }; }
      table ip6 probe { chain c { type filter hook input priority 0; ip6 dscp af41 udp dport 9 counter; }; }`,
    );
    const pool: ToDataplane = {
      msg: "IPAMPoolUpdate",
      id: "pool",
      pool: { cidr: "10.65.0.0/16", masquerade: true, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
    };
    await start(pool, pod({ qos_policies: [{ destination: "", dscp: 34 }] }));
    const marked = (family: string): boolean =>
      !/counter packets 0 /.test(lab.run(`ip netns exec ext nft list table ${family} probe`));
    const sockets = [
      [await lab.openUdpSocket("a", A, 7000), EXT, "ip"],
      [await lab.openUdpSocket("a", A6, 7000), EXT6, "ip6"],
    ] as const;
    for (const [socket, address, family] of sockets)
      await waitFor(`a marked ${family} packet arrives`, () => {
        socket.send(address, 9, "x");
        return marked(family);
      });
  });
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
