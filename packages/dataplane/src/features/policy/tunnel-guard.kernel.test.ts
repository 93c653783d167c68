import assert from "node:assert/strict";
import { it } from "node:test";
import { closing } from "@bulrush/base";
import { openConntrack } from "@bulrush/netlink";
import { LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import { kernelTests } from "@bulrush/testkit";
import { testConfig } from "../../testing/config.ts";
import {
  encapsulation,
  FIRST_POLICY,
  hostEndpoint,
  IN_SYNC,
  ipSet,
  NO_POLICY,
  profile,
  rule,
  tunnelEndpoint,
  stateOf,
} from "../../testing/messages.ts";
import { ipv4Packet } from "../../testing/raw-packets.ts";
import { IP, node, NODES, type Probe, sendDatagram, TunnelLab } from "../../testing/tunnel-lab.ts";
import { shadowConnections } from "../shadow/shadow-connections.ts";

const { elm, elm6, elmListed, elmPod, elmUnlisted, neighborPod, oak, oak6, oakUnlisted } = IP;
const { outside, outside6, pod, pod6, service, stranger } = IP;

/** The address of a node in another subnet. */
const ASH = "192.168.8.1";

const OWN_VXLAN = [
  ...NODES,
  encapsulation({ vxlan_enabled: true }),
  tunnelEndpoint("oak", `10.65.0.0, 66:00:00:00:00:0a, ${oak}`),
  tunnelEndpoint("elm", `10.65.1.0, 66:00:00:00:00:0b, ${elm}`),
];

kernelTests(import.meta.filename, () => {
  const lab = new TunnelLab();
  const addPeer = (address: string): string => lab.run(`bridge fdb append 00:00:00:00:00:00 dev t0 dst ${address}`);
  /** Creates a device like flannel's. */
  const addOverlay = (port: number, local: string = oak, peer: string = elm): void => {
    lab.addDevice(0, `vxlan id 1 dstport ${port} local ${local} dev eth0 nolearning`);
    addPeer(peer);
  };

  /** Copies the table in parts, because nft cannot enlarge its socket buffer in a user namespace. */
  const copyToStandby = (): void => {
    const listing = lab.run("nft list table ip calico");
    const blocks = (kind: string): string[] => listing.match(new RegExp(`^\\t(?:${kind}) .*?^\\t}\\n`, "gms")) ?? [];
    const load = (parts: string[]) => lab.nft(`table ip calico-standby {\n${parts.join("")}}\n`);
    const chains = blocks("chain");
    const targets = chains.filter((chain) => !chain.includes(" hook "));
    load([...targets.map((chain) => chain.replace(/\n.*/s, "\n}\n")), ...blocks("set|map")]);
    for (let i = 0; i < chains.length; i += 20) load(chains.slice(i, i + 20));
  };

  it("lets only peers reach a device behind a host endpoint while a standby table is active too", async () => {
    addOverlay(8472);
    const allowAll = profile("host", [rule("allow")], [rule("allow")]);
    await lab.start([allowAll, hostEndpoint("eth0", { name: "eth0", profile_ids: ["host"] }), ...NODES]);
    await lab.stop();
    copyToStandby();
    await lab.expect([
      [elm, oak, 8472, "delivered"],
      [outside, oak, 8472, "dropped"],
      [pod, oak, 8472, "dropped"],
    ]);
  });

  it("guards another program's tunnel against other hosts only while the cluster has a policy", async () => {
    addOverlay(8472);
    lab.run("ip route add 10.65.1.0/24 dev t0");
    lab.run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0");
    lab.translate([`udp dport 30000 dnat ip to ${oak}:8472`, `udp dport 30001 dnat ip to ${elm}:8472`]);
    const open: Probe[] = [
      [outside, oak, 8472, "delivered"],
      [elm, oak, 30_000, "delivered"],
      [outside, oak, 30_001, "forwarded"],
      [elmPod, pod, 5000, "forwarded"],
    ];
    const fromCalico: Probe[] = [
      [pod, oak, 8472, "dropped"],
      [pod, elm, 8472, "dropped"],
    ];
    await lab.start([...NODES, NO_POLICY]);
    await lab.expect([...open, ...fromCalico]);
    await lab.send(FIRST_POLICY);
    await lab.expect([...open.map(([from, to, port]): Probe => [from, to, port, "dropped"]), ...fromCalico]);
    await lab.send(NO_POLICY);
    await lab.expect([...open, ...fromCalico]);
  });

  it("judges a tunnel flow as the rules do, with and without a policy", async () => {
    addOverlay(8472);
    await lab.start([...NODES, NO_POLICY]);
    await lab.expect([[outside, oak, 8472, "delivered"]]);
    const denied = async (presence: ToDataplane): Promise<string[]> => {
      const state = stateOf([...NODES, presence, IN_SYNC]);
      const report = await shadowConnections(state, testConfig({ FelixHostname: "oak" }));
      return report.denied.filter(({ port }) => port === 8472).map(({ from }) => from);
    };
    assert.deepEqual(await denied(NO_POLICY), []);
    assert.deepEqual(await denied(FIRST_POLICY), [outside]);
  });

  it("guards the agent's own tunnel without a policy", async () => {
    addOverlay(8472);
    await lab.start([...OWN_VXLAN, NO_POLICY]);
    lab.translate([`udp dport 30001 dnat ip to ${elm}:4789`]);
    await lab.expect([
      [elm, oak, 4789, "delivered"],
      [outside, oak, 4789, "dropped"],
      [outside, oak, 30_001, "dropped"],
      [outside, oak, 8472, "delivered"],
    ]);
  });

  it("applies a host endpoint's rules to a tunnel packet that the guard only counts", async () => {
    addOverlay(8472);
    const closed = profile("host", [], [rule("allow")]);
    await lab.start([closed, hostEndpoint("eth0", { name: "eth0", profile_ids: ["host"] }), ...NODES, NO_POLICY]);
    await lab.expect([[outside, oak, 8472, "dropped"]]);
  });

  it("lets only peers reach a device if another program sets the priority of incoming packets", async () => {
    addOverlay(8472);
    await lab.start(NODES);
    lab.nft("table inet proxy { chain input { type filter hook input priority 100; meta priority set 0x10010; }; }");
    await lab.expect([
      [elm, oak, 8472, "delivered"],
      [outside, oak, 8472, "dropped"],
      [pod, oak, 8472, "dropped"],
    ]);
  });

  for (const [description, port] of [
    ["the agent's VXLAN device", 4789],
    ["flannel's VXLAN device", 8472],
    ["a VXLAN device on another port", 9999],
  ] as const) {
    const start = async (settings = {}): Promise<void> => {
      if (port !== 4789) addOverlay(port);
      await lab.start(port === 4789 ? OWN_VXLAN : NODES, settings);
    };

    it(`lets only peers reach ${description}, also while the agent is down`, async () => {
      await start();
      await lab.stop();
      await lab.expect([
        [elm, oak, port, "delivered"],
        [outside, oak, port, "dropped"],
        [elmPod, oak, port, "dropped"],
        // The other node cannot know that it must keep its pods from this address.
        [elm, oakUnlisted, port, "dropped"],
        [pod, oak, port, "dropped"],
        [pod, oakUnlisted, port, "dropped"],
        [pod, "255.255.255.255", port, "dropped"],
        [pod, "224.0.0.1", port, "dropped"],
        [pod6, oak6, port, "dropped"],
        [pod6, "fe80::ecee:eeff:feee:eeee%2", port, "dropped"],
        [pod, elm, port, "dropped"],
        [pod, elmListed, port, "dropped"],
        [pod6, elm6, port, "dropped"],
        [pod, oak, 5000, "delivered"],
        [pod, elm, 5000, "forwarded"],
      ]);
      const fragmented: Probe[] = [
        [elm, oak, port, "delivered"],
        [pod, oak, port, "dropped"],
        [pod, elm, port, "dropped"],
      ];
      await lab.expect(fragmented, 3000);
    });

    it(`drops packets that a Service translates to ${description}`, async () => {
      lab.translate([
        `udp dport 30000 dnat ip to ${oak}:${port}`,
        `udp dport 30001 dnat ip to ${elm}:${port}`,
        `udp dport 30002 dnat ip to ${pod}:5000`,
        `udp dport 30003 dnat ip to ${elm}:5000`,
        `ip daddr ${service} dnat ip to ${oak}`,
      ]);
      await start();
      await lab.expect([
        // The other node has masqueraded a pod's packet.
        [elm, oak, 30_000, "dropped"],
        [elm, service, port, "dropped"],
        [elmListed, oak, 30_001, "dropped"],
        [outside, oak, 30_000, "dropped"],
        [outside, oak, 30_001, "dropped"],
        [outside, oak, 30_003, "forwarded"],
        [pod, service, 30_000, "dropped"],
        [pod, service, 30_001, "dropped"],
        // The pod's reply would leave from this node's address for the tunnel port of the other node.
        [elm, oak, 30_002, "forwarded", port],
        [pod, elm, port, "dropped", 5000],
      ]);
    });

    it(`leaves other traffic on the port of ${description} to policy`, async () => {
      lab.translate([`ip daddr { ${service}, ${oakUnlisted} } dnat ip to ${neighborPod}`]);
      await start();
      await lab.expect([
        [pod, neighborPod, port, "forwarded"],
        [pod, elmPod, port, "forwarded"],
        [elmPod, pod, port, "forwarded"],
        [pod, service, port, "forwarded"],
        [outside, oakUnlisted, port, "forwarded"],
        [pod, outside, port, "forwarded"],
        [pod6, outside6, port, "forwarded"],
      ]);
    });
  }

  it("lets no pod open a BGP or BFD session with its node's address, in BGP mode", async () => {
    lab.translate([`ip daddr ${service} tcp dport 80 dnat ip to ${elm}:179`]);
    await lab.start(NODES, { NetworkingMode: "BGP" });
    // Nothing listens, so a connection that reaches its destination is refused.
    const attempts = [
      ["a", elm, 179, "timeout"],
      ["a", elm6, 179, "timeout"],
      ["a", outside, 179, "timeout"],
      ["a", service, 80, "timeout"],
      ["a", elm, 178, "refused"],
      ["a", neighborPod, 179, "refused"],
      [undefined, elm, 179, "refused"],
    ] as const;
    const outcomes = attempts.map(async ([from, to, port]) => [from, to, port, await lab.connect(from, to, port)]);
    assert.deepEqual(await Promise.all(outcomes), attempts);
    await lab.expect([
      [pod, elm, 3784, "dropped"],
      [pod, elm, 179, "forwarded"],
    ]);
    await lab.stop();
    await lab.start();
    assert.equal(await lab.connect("a", elm, 179), "refused");
  });

  it("denies a nodes peer at every address of the pod's own node, also one that no Node lists", async () => {
    const denyNodes = profile("open", [rule("allow")], [rule("deny", { dst_ip_set_ids: ["node:x"] }), rule("allow")]);
    await lab.start([ipSet("node:x", "NET", LOCAL_NODE_MEMBER), denyNodes, ...NODES]);
    await lab.expect([
      [pod, oak, 10_250, "dropped"],
      [pod, oakUnlisted, 10_250, "dropped"],
      [pod6, oak6, 10_250, "dropped"],
      [pod, oakUnlisted, 53, "delivered"],
      [pod, neighborPod, 10_250, "forwarded"],
      [pod, elm, 10_250, "forwarded"],
    ]);
    await lab.stop();
    await lab.start([ipSet("node:x", "NET", `${elm}/32`), denyNodes, ...NODES]);
    await lab.expect([
      [pod, oakUnlisted, 10_250, "delivered"],
      [pod, elm, 10_250, "dropped"],
    ]);
  });

  it("forwards no packet with a pod's address that arrives outside the tunnel", async () => {
    addOverlay(8472);
    lab.run("ip route add 10.65.1.0/24 dev t0");
    lab.run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0");
    lab.translate([`udp dport 30000 dnat ip to ${pod}:5000`]);
    await lab.start();
    await lab.expect([
      [elmPod, pod, 5000, "dropped"],
      // The overlay may not masquerade its pods' traffic to node ports, or through this node to other hosts.
      [elmPod, oak, 30_000, "forwarded"],
      [elmPod, "198.51.100.9", 5000, "forwarded"],
      [elmPod, oak, 5000, "delivered"],
      [outside, pod, 5000, "forwarded"],
      [pod, neighborPod, 5000, "forwarded"],
    ]);
    await lab.stop();
    const pool = (cidr: string, vxlan_mode: string, masquerade = false): ToDataplane => ({
      msg: "IPAMPoolUpdate",
      id: cidr,
      pool: { cidr, masquerade, ipip_mode: "", vxlan_mode, allowed_uses: [] },
    });
    const crossSubnetElm = { ...node("elm", elm, elm6, "10.65.1.0/24"), cross_subnet: true } as const;
    for (const message of [pool("10.65.0.0/24", ""), crossSubnetElm]) {
      await lab.start([...NODES, message]);
      await lab.expect([[elmPod, pod, 5000, "forwarded"]]);
      await lab.stop();
    }
    await lab.start([...NODES, pool("10.65.0.0/16", "always", true)]);
    await lab.expect([[elmPod, oak, 30_000, "dropped"]]);
    await lab.stop();
    await lab.start([...NODES, pool("10.65.0.0/16", "always")]);
    await lab.expect([
      [elmPod, pod, 5000, "dropped"],
      [elmPod, oak, 30_000, "forwarded"],
    ]);
    // A node on the same subnet can be routed directly.
    lab.run(`ip route replace 10.65.1.0/24 via ${elm}`);
    await lab.expect([[elmPod, pod, 5000, "forwarded"]]);
    lab.run("ip route del 10.65.1.0/24");
  });

  it("delivers a forged packet through a device without peers only with AllowVXLANPacketsFromWorkloads", async () => {
    lab.run("ip link add t0 address 02:00:00:00:00:01 up type vxlan id 1 dstport 8472");
    lab.run("ip addr add 10.244.0.0/32 dev t0");
    lab.run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.t0.rp_filter=0");
    const victim = await lab.openUdpSocket("b", neighborPod, 5000);
    const forge = (text: string, from: string = pod, inner: string = elmPod): Promise<void> => {
      const udp = Buffer.from(`13881388000a0000${Buffer.from(text).toString("hex")}`, "hex");
      const headers = Buffer.from("0800000000000100 020000000001 020000000009 0800".replaceAll(" ", ""), "hex");
      return sendDatagram(from, 0, oak, 8472, Buffer.concat([headers, ipv4Packet(inner, neighborPod, 17, udp)]));
    };
    await lab.start();
    await forge("no");
    // A host outside the cluster can use the device, but not with the address of a pod or a node.
    for (const inner of [elmPod, elm]) await forge("no", outside, inner);
    await forge("hi", outside, stranger);
    assert.equal(await victim.receive(), "hi");
    await forge("ok", elm);
    assert.equal(await victim.receive(), "ok");
    await lab.stop();
    // Where the pod CIDRs do not contain every pod, the inner source proves nothing.
    for (const unknown of [{ ...node("elm", elm, elm6, ""), pod_cidrs: [] }, node("oak", oak, oak6, "10.99.0.0/24")]) {
      await lab.start([...NODES, unknown]);
      await lab.expect([
        [outside, oak, 8472, "dropped"],
        [elm, oak, 8472, "delivered"],
      ]);
      await lab.stop();
    }
    await lab.start(NODES, { AllowVXLANPacketsFromWorkloads: "true" });
    await forge("ok");
    assert.equal(await victim.receive(), "ok");
    await lab.expect([
      [pod, elm, 8472, "forwarded"],
      [pod, elm, 6081, "dropped"],
      [pod, elm, "ip 4", "dropped"],
      [elmPod, oak, 8472, "dropped"],
    ]);
  });

  it("keeps pods from the standard tunnels of nodes without having such a device", async () => {
    await lab.start();
    await lab.expect(
      ([4789, 8472, 6081, "ip 4", "ip 41", "ip 47"] as const).flatMap((target): Probe[] => [
        [pod, elm, target, "dropped"],
        [pod6, elm6, target, "dropped"],
        [pod, oak, target, "dropped"],
        [pod, neighborPod, target, "forwarded"],
        [pod, outside, target, "forwarded"],
      ]),
    );
    await lab.expect([
      [outside, oak, 8472, "delivered"],
      [elm, pod, 5000, "forwarded", 8472],
      [pod, elm, 8472, "forwarded", 5000],
    ]);
    await lab.stop();
    await lab.start(NODES, { AllowIPIPPacketsFromWorkloads: "true" });
    await lab.expect([
      [pod, elm, "ip 4", "forwarded"],
      [pod, elm, 4789, "dropped"],
    ]);
  });

  it("follows devices and their peers, and ends flows that were open before", async () => {
    await lab.start();
    const flows = (fate?: "dropped"): Probe[] => [
      [pod, oak, 9999, fate ?? "delivered", 40_000],
      [pod, elm, 9999, fate ?? "forwarded", 40_000],
      [outside, oak, 9999, fate ?? "delivered", 40_000],
    ];
    await lab.expect([...flows(), [elm, pod, 40_000, "forwarded", 9999]]);
    addOverlay(9999);
    await lab.waitFor([stranger, oak, 9999, "dropped"]);
    await lab.expect(flows("dropped"));
    addPeer(outside);
    await lab.waitFor([outside, oak, 9999, "delivered"]);
    lab.run(`bridge fdb del 00:00:00:00:00:00 dev t0 dst ${outside}`);
    await lab.waitFor([outside, oak, 9999, "dropped"]);
    lab.run("ip link del t0");
    await lab.waitFor([stranger, oak, 9999, "delivered"]);
    await lab.expect(flows());
  });

  it("accepts an overlay on addresses that no Node lists, and keeps pods from them", async () => {
    addOverlay(8472, oakUnlisted, elmUnlisted);
    await lab.start();
    await lab.expect([
      [elmUnlisted, oakUnlisted, 8472, "delivered"],
      [elm, oak, 8472, "delivered"],
      [outside, oakUnlisted, 8472, "dropped"],
      [pod, elmUnlisted, 8472, "dropped"],
      [pod, elmUnlisted, 4789, "forwarded"],
    ]);
  });

  it("accepts a dual-stack overlay only at the addresses that its peers guard", async () => {
    addOverlay(8472, oak, elmUnlisted);
    lab.addDevice(1, `vxlan id 1 dstport 8472 local ${oak6} remote ${outside6} dev eth0 nolearning`);
    await lab.start();
    await lab.expect([
      [elmUnlisted, oak, 8472, "delivered"],
      [outside6, oak6, 8472, "delivered"],
      // The peer would masquerade its pods' packets to this address.
      [elmUnlisted, oakUnlisted, 8472, "dropped"],
    ]);
  });

  it("delivers a pod's reply to the node on a standard port that no device uses", async () => {
    await lab.start();
    await sendDatagram(oak, 6081, pod, 53, Buffer.from("query"));
    await lab.expect([
      [pod, oak, 6081, "delivered", 53],
      [pod, oak, 6081, "dropped", 54],
    ]);
  });

  for (const [where, messages] of [
    ["a node", NODES],
    ["a host without a Node", []],
  ] as const)
    it(`keeps an administrator's tunnels working on ${where}`, async () => {
      lab.addDevice(0, `vxlan id 1 dstport 9000 remote ${outside}`);
      lab.addDevice(1, "vxlan id 2 dstport 9001 group 239.1.1.1 dev eth0");
      lab.addDevice(2, `vxlan id 3 dstport 9002 remote ${outside6}`);
      lab.addDevice(3, "vxlan dstport 9003 external");
      await lab.start(messages, { ExternalNodesCIDRList: `${elmUnlisted}/32` });
      await lab.expect([
        [outside, oak, 9000, "delivered"],
        [outside, oakUnlisted, 9000, "delivered"],
        [elmUnlisted, oak, 9000, "delivered"],
        [stranger, oak, 9000, "dropped"],
        // The other node has no such device, so it would pass on the packets of its pods.
        [elm, oak, 9000, "dropped"],
        [stranger, "239.1.1.1", 9001, "delivered"],
        [stranger, oak, 9001, "delivered"],
        [elmPod, oak, 9001, messages.length > 0 ? "dropped" : "delivered"],
        [outside6, oak6, 9002, "delivered"],
        [elm6, oak6, 9002, "dropped"],
        [elm, oak, 9003, "delivered"],
        [outside, oak, 9003, "delivered"],
        ...[9000, 9001, 9002, 9003].map((port): Probe => [pod, oak, port, "dropped"]),
      ]);
      lab.run(`ip route add 10.99.0.0/24 encap ip id 1 dst ${outside} dev t3`);
      await lab.waitFor([stranger, oak, 9003, "dropped"]);
      await lab.waitFor([outside, oak, 9003, "delivered"]);
    });

  it("opens another program's tunl0 on a host without a Node, but not the agent's own devices", async (t) => {
    // The agent knows its devices by name. A VXLAN device stands in for IPIP, which not every kernel has.
    lab.run("ip link add tunl0 up type vxlan dstport 9003 external");
    t.after(() => lab.run("ip link del tunl0"));
    await lab.start([]);
    await lab.expect([
      [outside, oak, 9003, "delivered"],
      [pod, oak, 9003, "dropped"],
    ]);
    await lab.stop();
    await lab.start([encapsulation({ vxlan_enabled: true })]);
    await lab.expect([[outside, oak, 4789, "dropped"]]);
  });

  it("routes the tunnel packets of other nodes, but not those of other hosts", async () => {
    await lab.start([...NODES, node("ash", ASH, "fd08::1", "10.65.2.0/24")]);
    await lab.expect([
      [elm, ASH, 8472, "forwarded"],
      // This host might masquerade the packet.
      [outside, ASH, 8472, "dropped"],
    ]);
  });

  it("reports in shadow mode only the tunnel flows that the rules drop", async () => {
    addOverlay(8472);
    await lab.start();
    await lab.stop();
    lab.nft(
      "delete table ip calico; table inet proxy { chain c { type filter hook input priority 0; ct state new; }; }",
    );
    await lab.expect([
      [elm, oak, 8472, "delivered"],
      [outside, oak, 8472, "delivered"],
      [pod, elm, 8472, "forwarded"],
    ]);
    const denied = async (messages = NODES): Promise<string[]> => {
      const report = await shadowConnections(stateOf([...messages, IN_SYNC]), testConfig({ FelixHostname: "oak" }));
      assert.equal(report.skipped, 0);
      return report.denied.filter(({ port }) => port === 8472).map(({ by, from }) => `${from}: ${by}`);
    };
    assert.deepEqual((await denied()).sort(), [
      `${pod}: Drop VXLAN packets on their way to a node`,
      `${outside}: Drop VXLAN packets that are not from a peer`,
    ]);
    await lab.start(NODES, { TerminateDeniedConnections: "true" });
    await lab.expect([
      [elm, oak, 8472, "delivered"],
      [outside, oak, 8472, "dropped"],
      [pod, elm, 8472, "dropped"],
    ]);
    using conntrack = closing(openConntrack());
    const tunnelFlows = conntrack.flows().filter(({ original }) => original.destinationPort === 8472);
    assert.ok(tunnelFlows.some(({ original }) => original.source === elm && original.destination === oak));
  });
});
