import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import { must } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";
import { checksum } from "../../testing/raw-packets.ts";

const A = "10.65.0.2";
const A6 = "fd65::2";
/** The pod's secondary IPv4 and IPv6 addresses. */
const [SECONDARY, SECONDARY6] = ["10.65.0.12", "fd65::12"] as const;
const EXT = "192.168.7.2";
const EXT6 = "fd07::2";
const SPOOFED6 = "fd65::99";
const P = policyId("np/default/p");

const hex = (ip: string): string => Buffer.from(addressBytes(must(parseAddress(ip), ip))).toString("hex");
const u16 = (value: number): string => value.toString(16).padStart(4, "0");

/** Returns the EtherType and packet. `fragment` is the flags and offset field (RFC 791). */
function ipv4(id: number, fragment: string, options: string, body: string): string {
  const length = 20 + options.length / 2;
  const header = (sum: string): string =>
    `4${length / 4}00${u16(length + body.length / 2)}${u16(id)}${fragment}4011${sum}${hex(A)}${hex(EXT)}${options}`;
  return `0800${header(u16(checksum(Buffer.from(header("0000"), "hex"))))}${body}`;
}

const ipv6 = (nextHeader: string, body: string): string =>
  `86dd60000000${u16(body.length / 2)}${nextHeader}40${hex(A6)}${hex(EXT6)}${body}`;

/** Returns frames that carry seven UDP datagrams to `port`, none with its ports at the usual offset or in one packet. */
function disguisedDatagrams(port: number): string[] {
  const data = "00".repeat(8);
  const header = (source: number, ...addresses: string[]): string => {
    const fields = `${u16(source)}${u16(port)}0010`;
    return fields + u16(checksum(Buffer.from(`${addresses.map(hex).join("")}00110010${fields}`, "hex")));
  };
  const [udp4, udp6] = [(source: number) => header(source, A, EXT), (source: number) => header(source, A6, EXT6)];
  /** An options header that holds only padding (RFC 8200, section 4.2). */
  const padding = (nextHeader: string): string => `${nextHeader}00010400000000`;
  const id = u16(port).padStart(8, "0");
  return [
    ipv4(port, "0000", "01010100", udp4(1) + data),
    ipv4(port + 10, "2000", "", udp4(2)),
    ipv4(port + 10, "0001", "", data),
    ipv4(port + 20, "0001", "", data),
    ipv4(port + 20, "2000", "", udp4(3)),
    ipv6("00", padding("11") + udp6(4) + data),
    ipv6("3c", padding("3c") + padding("11") + udp6(5) + data),
    ipv6("2c", `11000000${id.replace("0", "1")}${udp6(6)}${data}`),
    ipv6("2c", `11000008${id}${data}`),
    ipv6("2c", `11000001${id}${udp6(7)}`),
  ];
}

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

  it("denies a port that is hidden behind IP options, extension headers or fragments", async () => {
    const deny = rule("deny", { protocol: { name: "udp" }, dst_ports: [{ first: 5001, last: 5001 }] });
    await start(policy(P, [], [deny, rule("allow")]), pod({ tiers: [tier("default", [], [P])] }));
    // Reading the connection state makes the receiver reassemble datagrams before it counts them.
    const counters = "ct state new udp dport 5000 counter; udp dport 5001 counter;";
    lab.run(
      "ip netns exec ext nft -f -",
      `table inet seen { chain c { type filter hook input priority 0; ${counters} }; }`,
    );
    assert.deepEqual([await lab.connect("a", EXT, 80), await lab.connect("a", EXT6, 80)], ["connected", "connected"]);
    const macs = `eeeeeeeeeeee${lab.macOf("a").replaceAll(":", "")}`;
    for (const frame of [5001, 5000].flatMap(disguisedDatagrams)) lab.sendFrame("a", macs + frame);
    const seen = () => lab.run("ip netns exec ext nft list table inet seen").match(/(?<=packets )\d+/g);
    await waitFor("the allowed datagrams arrive", () => assert.equal(seen()?.[0], "7"));
    assert.equal(seen()?.[1], "0");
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

  /**
   * Creates an IPv4 pod whose IPv6 traffic is masqueraded and leaves through a second veth, as the AWS VPC CNI does.
   * Returns a function that makes the pod's messages.
   */
  function addPodWithSecondVeth(name: string, address: string, second: string) {
    lab.addPod(name, address);
    lab.run(`ip link add veth${name} type veth peer name v6if0 netns ${name}`);
    lab.run(`ip addr add fe80::1/64 dev veth${name} nodad`);
    lab.run(`ip link set veth${name} up`);
    lab.run(`ip route add ${second} dev veth${name}`);
    for (const command of [
      `addr add ${second}/128 dev v6if0 nodad`,
      "link set v6if0 up",
      "route add default via fe80::1 dev v6if0",
    ])
      lab.run(`ip -n ${name} ${command}`);
    lab.nft(
      `table ip6 cni { chain c { type nat hook postrouting priority srcnat; ip6 saddr ${second} masquerade; }; }`,
    );
    const identity = { workload: `default/${name}`, uid: name, isMirrorPodDue: false, isPublished: true };
    const network = { interface: `cali${name}`, mac: "", addresses: [address] };
    const otherVeths = { names: [`veth${name}`], addresses: [second] };
    const nets = { ipv4_nets: [`${address}/32`], ipv6_nets: [`${second}/128`] };
    return (fields: Parameters<typeof workload>[1] = {}): ToDataplane[] => [
      { msg: "SandboxesUpdate", sandboxes: [{ ...identity, ...network, otherVeths, endpoint: "datastore" }] },
      workload(name, { ...nets, profile_ids: ["open"], ...fields }),
    ];
  }

  it("applies a pod's policy to its second veth, from before the pod is known and across restarts", async () => {
    const SECOND = "fd00::ac:2";
    const restart = async (...messages: readonly ToDataplane[]): Promise<void> => {
      await dataplane.stop();
      dataplane = startKernelDataplane({ InterfacePrefix: "cali,eni", TerminateDeniedConnections: "true" });
      await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), pod(), ...messages, IN_SYNC);
    };
    const countFlows = (): number => [...dataplane.kernel.conntrack.flowsOf([SECOND])].flat().length;
    await start(pod());
    await restart();
    const first = addPodWithSecondVeth("first", "10.65.0.3", SECOND);
    await Promise.all([lab.serve("first", 80), lab.serve("ext", 82)]);
    assert.equal(await lab.connect("first", EXT6, 80), "timeout", "an unknown pod");

    await dataplane.send(...first());
    const echo = await lab.openConnection("first", EXT6, 82);
    assert.equal(await lab.connect("a", SECOND, 80), "connected");
    assert.match(lab.run(`ip -6 route show ${SECOND}`), /^\S+ dev vethfirst .*\n$/);
    await restart(...first());
    assert.equal(await echo("kept"), "kept");

    const web = rule("allow", {
      protocol: { name: "tcp" },
      dst_net: [`${EXT6}/128`],
      dst_ports: [{ first: 80, last: 80 }],
    });
    await dataplane.send(policy(P, [], [web]), ...first({ tiers: [tier("default", [P], [P])] }));
    assert.equal(await echo("revoked"), "");
    assert.deepEqual(
      await Promise.all([lab.connect("first", EXT6, 80), lab.connect("first", EXT6, 82), lab.connect("a", SECOND, 80)]),
      ["connected", "timeout", "timeout"],
    );
    await waitFor("the denial is recorded for the pod", () =>
      dataplane.flows.some(
        ({ decision, port, primary, workload: name }) =>
          decision.verdict === "deny" && port === 82 && name === "default/first" && primary?.source === "10.65.0.3",
      ),
    );

    // The next pod with the address must not inherit these flows, even if no agent saw the address change hands.
    await dataplane.send(...first());
    await lab.openConnection("first", EXT6, 80);
    lab.run("ip link del vethfirst");
    lab.removePod("first");
    const next = addPodWithSecondVeth("next", "10.65.0.4", SECOND);
    assert.notEqual(countFlows(), 0);
    await restart(...next());
    assert.equal(countFlows(), 0);

    lab.run("ip -n next addr add fd07::99/128 dev v6if0 nodad");
    const [forger, server] = [await lab.openUdpSocket("next", "fd07::99", 0), await lab.openUdpSocket("ext", EXT6, 53)];
    const owner = await lab.openUdpSocket("next", SECOND, 0);
    // The genuine datagram goes first, to resolve the gateway. A neighbor solicitation takes its source from the
    // waiting packet, so that of a forged one would be dropped, and the datagram would never leave the pod.
    owner.send(EXT6, 53, "genuine");
    assert.equal(await server.receive(), "genuine");
    forger.send(EXT6, 53, "forged");
    assert.equal(await server.receive(), "");
    owner.send(EXT6, 53, "again");
    assert.equal(await server.receive(), "again");
    lab.removePod("next");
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
