import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { must } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { CniLab, SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { assertPaths, BASE, cniPod, NODE_WITHOUT_CIDRS, SETTINGS, startCniDataplane } from "../../testing/cni-suite.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import {
  FIRST_POLICY,
  IN_SYNC,
  NO_POLICY,
  policy,
  policyId,
  rule,
  tier,
  workload,
  workloadRemove,
} from "../../testing/messages.ts";
import { checksum, ipv4Packet } from "../../testing/raw-packets.ts";

/** Padding that makes forged frames larger than all others, so that the victim pod can count them by length. */
const PADDING = "00".repeat(504);
const UDP = `1388003502000000${PADDING}`;
const BROADCAST = "ff:ff:ff:ff:ff:ff";
const LLDP = "01:80:c2:00:00:0e";

const hex = (ip: string): string => Buffer.from(addressBytes(must(parseAddress(ip), ip))).toString("hex");
const u16 = (value: number): string => value.toString(16).padStart(4, "0");
const udp4 = (from: string, to: string, datagram = UDP): string =>
  `0800${ipv4Packet(from, to, 17, Buffer.from(datagram, "hex")).toString("hex")}`;
const ipv6 = (from: string, to: string, nextHeader: string, body: string): string =>
  `86dd60000000${u16(body.length / 2)}${nextHeader}ff${hex(from)}${hex(to)}${body}`;
const arp = (sender: string): string =>
  `0806 0001 0800 06 04 0002 020000000099 ${hex(sender)} 000000000000 ${hex("10.65.0.4")}${PADDING}`;

function icmpv6(from: string, type: number, target: string): string {
  const body = `00000000${hex(target)}${PADDING}`;
  const covered = `${hex(from)}${hex("fd65::4")}${u16(body.length / 2 + 4)}003a${u16(type << 8)}${body}`;
  return ipv6(from, "fd65::4", "3a", `${u16(type << 8)}${u16(checksum(Buffer.from(covered, "hex")))}${body}`);
}

/** Returns forged frames from pod 10.65.0.`self` to the victim 10.65.0.4, whose policy allows only 10.65.0.2. */
const attacks = (self: number): Record<string, readonly [payload: string, destinationMac?: string]> => ({
  "a neighbor's IPv4 source": [udp4("10.65.0.2", "10.65.0.4")],
  "a neighbor's IPv6 source": [ipv6("fd65::2", "fd65::4", "11", UDP)],
  "the victim's own source": [udp4("10.65.0.4", "10.65.0.4")],
  "the gateway's source": [udp4("10.65.0.1", "10.65.0.4")],
  "an allowed IP destination with the victim's MAC address": [udp4(`10.65.0.${self}`, "10.65.0.2")],
  "a VLAN 0 tag": [`81000000${udp4(`10.65.0.${self}`, "10.65.0.4")}`],
  "stacked VLAN 0 tags": [`88a8000081000000${udp4(`10.65.0.${self}`, "10.65.0.4")}`],
  "an IPv4 broadcast": [udp4(`10.65.0.${self}`, "255.255.255.255"), BROADCAST],
  "an IPv6 multicast": [ipv6(`fd65::${self}`, "ff02::1", "11", UDP), "33:33:00:00:00:01"],
  "link-local IPv6": [ipv6("fe80::3", "fe80::4", "11", UDP)],
  "a protocol other than IP": [`88b5${PADDING}`],
  "an ARP reply for a neighbor": [arp("10.65.0.2")],
  "an ARP reply for the gateway": [arp("10.65.0.1")],
  "a neighbor advertisement for a neighbor": [icmpv6(`fd65::${self}`, 136, "fd65::2")],
  "a neighbor advertisement for the gateway": [icmpv6("fe80::3", 136, "fd65::1")],
  "a neighbor solicitation from a neighbor's address": [icmpv6("fd65::2", 135, "fd65::4")],
  "a router advertisement": [icmpv6("fe80::3", 134, "::")],
});

kernelTests(import.meta.filename, () => {
  void describe("a hostile pod on a bridge", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: CniLab;
    let dataplane: KernelDataplane;
    let friendPort = "";
    const pods = [cniPod("friend", 2, "open"), cniPod("attacker", 3, "open"), cniPod("victim", 4, "from-2")];
    const send = (pod: string, to: string, from: string, payload: string): void =>
      lab.sendFrame(pod, `${to}${from}`.replaceAll(":", "") + payload);
    /**
     * Sends Ethernet frames from `pod` and returns the names of those that reached the pod `victim`. No wait is needed,
     * because veth delivery is synchronous.
     */
    const delivered = (pod: string, frames: ReturnType<typeof attacks>): string[] => {
      const [own, victim] = [lab.macOf(pod), lab.macOf("victim")];
      return Object.entries(frames).flatMap(([name, [payload, to = victim]]) => {
        send(pod, to, own, payload);
        return lab.run("ip netns exec victim nft reset counter netdev test large").includes("packets 0 ") ? [] : name;
      });
    };

    before(async () => {
      lab = new CniLab();
      friendPort = lab.attach("bridge", "friend", 2);
      for (const [i, name] of ["attacker", "victim", "unknown"].entries()) lab.attach("bridge", name, i + 3);
      await lab.serve("victim", 80);
      lab.run(
        "ip netns exec victim nft -f -",
        `table netdev test {
          counter large {}
          chain in { type filter hook ingress device eth0 priority 0; meta length > 500 counter name large drop; }
        }`,
      );
      assert.deepEqual(
        delivered("attacker", attacks(3)),
        Object.keys(attacks(3)),
        "Every attack works without the agent",
      );
      dataplane = await startCniDataplane(...pods);
    });
    after(async () => {
      lab.close();
      await dataplane.stop();
    });

    void test("cannot reach the victim with forged frames", () => {
      assert.deepEqual(delivered("friend", { genuine: [udp4("10.65.0.2", "10.65.0.4")] }), ["genuine"]);
      assert.deepEqual(delivered("attacker", attacks(3)), []);
    });

    void test("cannot reach the victim with forged frames before it has an endpoint", () => {
      assert.deepEqual(delivered("unknown", attacks(5)), []);
    });

    void test("sends any frame while the cluster has no policy, and none once it has one", async () => {
      await dataplane.send(cniPod("victim", 4, "open"), NO_POLICY);
      assert.deepEqual(delivered("attacker", attacks(3)), Object.keys(attacks(3)));
      assert.deepEqual(delivered("unknown", attacks(5)), Object.keys(attacks(5)));
      await dataplane.send(FIRST_POLICY, ...pods);
      assert.deepEqual(delivered("attacker", attacks(3)), []);
      assert.deepEqual(delivered("unknown", attacks(5)), []);
    });

    void test("stays down without a policy, also with a frame that a guard has counted", async () => {
      const down = workload("attacker", { ipv4_nets: ["10.65.0.3/32"], ipv6_nets: ["fd65::3/128"], state: "inactive" });
      await dataplane.send(cniPod("victim", 4, "open"), down, NO_POLICY);
      // That released the packets that the unknown pod sent in the previous tests, which were held until now.
      lab.run("ip netns exec victim nft reset counter netdev test large");
      assert.deepEqual(delivered("attacker", attacks(3)), []);
      await dataplane.send(FIRST_POLICY, ...pods);
    });

    /** Returns frames from the friend that are for a group, or for the link-local address of `receiver`. */
    const onLink = (receiver: string): ReturnType<typeof attacks> => {
      const linkLocal = (pod: string): string =>
        must(/fe80:[^/]+/.exec(lab.run(`ip -n ${pod} -6 addr show dev eth0`))?.[0], "a link-local address");
      return {
        "IPv4 multicast": [udp4("10.65.0.2", "224.0.0.251"), "01:00:5e:00:00:fb"],
        "a limited broadcast": [udp4("10.65.0.2", "255.255.255.255"), BROADCAST],
        "a subnet broadcast": [udp4("10.65.0.2", "10.65.0.255"), BROADCAST],
        "IPv6 multicast": [ipv6("fd65::2", "ff02::1", "11", UDP), "33:33:00:00:00:01"],
        "link-local multicast": [ipv6(linkLocal("friend"), "ff02::1", "11", UDP), "33:33:00:00:00:01"],
        "link-local unicast": [ipv6(linkLocal("friend"), linkLocal(receiver), "11", UDP)],
      };
    };

    void test("exchanges multicast, broadcast and link-local traffic unless a policy selects one end", async () => {
      const id = policyId("np/default/all");
      const selected = (name: string, host: number, ingress: boolean, egress: boolean) =>
        workload(name, {
          ipv4_nets: [`10.65.0.${host}/32`],
          ipv6_nets: [`fd65::${host}/128`],
          profile_ids: ["open"],
          tiers: [tier("default", ingress ? [id] : [], egress ? [id] : [])],
        });
      const frames = onLink("victim");
      assert.deepEqual(delivered("friend", frames), [], "a profile restricts the receiver");
      await dataplane.send(policy(id, [rule("allow")], [rule("allow")]));
      for (const [sender, receiver, passes] of [
        [true, false, false],
        [false, true, false],
        [false, false, true],
      ] as const) {
        // The other direction of each pod makes no difference.
        await dataplane.send(selected("friend", 2, true, sender), selected("victim", 4, receiver, true));
        assert.deepEqual(delivered("friend", frames), passes ? Object.keys(frames) : []);
      }
      for (const pod of ["attacker", "unknown"]) assert.deepEqual(delivered(pod, frames), [], `${pod} as the friend`);
      assert.deepEqual(delivered("attacker", attacks(3)), ["an IPv4 broadcast", "an IPv6 multicast"]);
      assert.deepEqual(delivered("unknown", attacks(5)), []);
      await dataplane.send(...pods);
    });

    void test("can use a subnet only if the node routes it through that pod, and under that pod's policy", async (t) => {
      const behind = ["10.30.0.9", "fd30::9"];
      const routes = [
        "10.0.0.0/8 via 10.65.0.3",
        "fd00::/8 via fd65::3",
        "10.31.0.0/16 via 10.65.0.2",
        "10.66.0.0/24 via 192.168.7.2",
      ];
      for (const address of behind) lab.run(`ip -n attacker addr add ${address} dev eth0 preferred_lft 0`);
      await Promise.all(["attacker", "ext"].map((name) => lab.serve(name, 80)));
      for (const route of routes) lab.run(`ip route add ${route}`);
      lab.run("ip -n ext route add 10.30.0.0/16 via 192.168.7.1");
      const isProgrammed = (): boolean => lab.run("nft list set ip calico cali-pod-subnets").includes("elements");
      t.after(async () => {
        for (const route of routes) lab.run(`ip route del ${route}`);
        await waitFor("the subnets are withdrawn", () => !isProgrammed());
      });
      await waitFor("the subnets are seen", isProgrammed);
      await dataplane.send(cniPod("victim", 4, "open"));
      await assertPaths(lab, {
        open: [
          ["friend", behind],
          ["ext", ["10.30.0.9"]],
        ],
      });
      const frames: ReturnType<typeof attacks> = {
        IPv4: [udp4("10.30.0.10", "10.65.0.4")],
        IPv6: [ipv6("fd30::10", "fd65::4", "11", UDP)],
        "another router's subnet": [udp4("10.31.0.9", "10.65.0.4")],
        "a remote pod": [udp4("10.66.0.9", "10.65.0.4")],
        "a neighbor": [udp4("10.65.0.2", "10.65.0.4")],
        "the node": [ipv6("fd07::1", "fd65::4", "11", UDP)],
      };
      assert.deepEqual(delivered("attacker", frames), ["IPv4", "IPv6"]);
      assert.deepEqual(delivered("friend", frames), ["another router's subnet", "a neighbor"]);
      assert.deepEqual(delivered("unknown", frames), []);
      await dataplane.send(cniPod("attacker", 3, "isolated"));
      assert.deepEqual(delivered("attacker", frames), []);
      await assertPaths(lab, { closed: [["friend", behind]] });
      for (const address of behind)
        lab.run(`ip -n attacker addr del ${address}/${address.includes(":") ? 128 : 32} dev eth0`);
      await dataplane.send(...pods);
    });

    void test("reaches no pod before it has an endpoint on a node without pod CIDRs", async (t) => {
      const routes = ["10.65.0.128/25 via 10.65.0.3", "fd65::8000/113 via fd65::3"];
      const isProgrammed = (): boolean => lab.run("nft list set ip6 calico cali-pod-subnets").includes("elements");
      t.after(async () => {
        for (const route of routes) lab.run(`ip route del ${route}`);
        await dataplane.send(...BASE, ...pods);
        await waitFor("the subnets are withdrawn", () => !isProgrammed());
      });
      await dataplane.send(NODE_WITHOUT_CIDRS);
      assert.deepEqual(delivered("unknown", attacks(5)), []);

      await dataplane.send(cniPod("victim", 4, "open"));
      for (const route of routes) lab.run(`ip route add ${route}`);
      await waitFor("the subnets are seen", isProgrammed);
      const frames: ReturnType<typeof attacks> = {
        "IPv4 behind a router": [udp4("10.65.0.200", "10.65.0.4")],
        "IPv6 behind a router": [ipv6("fd65::8001", "fd65::4", "11", UDP)],
        "an unused IPv4 address": [udp4("10.65.0.5", "10.65.0.4")],
        "an unused IPv6 address": [ipv6("fd65::5", "fd65::4", "11", UDP)],
      };
      assert.deepEqual(delivered("attacker", frames), ["IPv4 behind a router", "IPv6 behind a router"]);
      assert.deepEqual(delivered("unknown", frames), []);

      // The IP hooks would take an unused address on a shared bridge for another machine's.
      lab.run("ip link add vxlan8 master cni0 type vxlan id 8 dstport 4790");
      t.after(() => lab.run("ip link del vxlan8"));
      const isDedicated = (): boolean => lab.run("nft list set ip calico cali-pod-interfaces").includes("cni0");
      await waitFor("the bridge counts as shared", () => !isDedicated());
      assert.deepEqual(delivered("unknown", frames), []);
    });

    void test("cannot forge a source that its subnet encloses on a kernel without fib", async (t) => {
      const routes = ["10.0.0.0/8 via 10.65.0.3", "fd00::/8 via fd65::3", "10.66.0.0/24 via 192.168.7.2"];
      await dataplane.stop();
      for (const route of routes) lab.run(`ip route add ${route}`);
      dataplane = startKernelDataplane(SETTINGS, ["NFT_FIB_IPV4", "NFT_FIB_IPV6", "NFT_FIB_INET"]);
      t.after(async () => {
        await dataplane.stop();
        for (const route of routes) lab.run(`ip route del ${route}`);
        dataplane = await startCniDataplane(...pods);
      });
      await dataplane.send(...BASE, ...pods, cniPod("victim", 4, "open"), IN_SYNC);
      const frames: ReturnType<typeof attacks> = {
        "its own IPv4 address": [udp4("10.65.0.3", "10.65.0.4")],
        "its own IPv6 address": [ipv6("fd65::3", "fd65::4", "11", UDP)],
        "a remote pod": [udp4("10.66.0.9", "10.65.0.4")],
        "the node": [ipv6("fd07::1", "fd65::4", "11", UDP)],
      };
      assert.deepEqual(delivered("attacker", frames), ["its own IPv4 address", "its own IPv6 address"]);
    });

    void test("leaves another bridge with the same addresses alone, but keeps them on it", async (t) => {
      t.after(() => lab.run("ip link del br-nested"));
      lab.run("ip link add br-nested up type bridge");
      for (const [name, host, peer] of [
        ["nested-a", 2, 4],
        ["nested-b", 4, 2],
      ] as const) {
        lab.run(`ip netns add ${name}`);
        lab.run(`ip link add veth0000000${host} master br-nested up type veth peer name eth0 netns ${name}`);
        lab.run(`ip -n ${name} link set eth0 up`);
        lab.run(`ip -n ${name} addr add 10.65.0.${host} peer 10.65.0.${peer} dev eth0`);
      }
      await lab.serve("nested-b", 81);
      await waitFor("the bridge is seen", () => lab.run("nft list table ip calico").includes("br-nested"));
      for (const value of [0, 1]) {
        lab.run(`sysctl -qw net.bridge.bridge-nf-call-iptables=${value}`);
        assert.equal(await lab.connect("nested-a", "10.65.0.4", 81), "connected");
      }
      // No local pod has this address. A notice makes the agent recheck its connections.
      lab.run("ip -n nested-a addr add 10.65.0.78 peer 10.65.0.77 dev eth0");
      lab.run("ip -n nested-b addr add 10.65.0.77 peer 10.65.0.78 dev eth0");
      const echo = await lab.openConnection("nested-a", "10.65.0.77", 81);
      await dataplane.send({ msg: "AddressNotices", owned: ["10.65.0.77"], vacant: [] });
      assert.equal(await echo("alive"), "alive");
      const [{ address }] = JSON.parse(lab.run("ip -j link show br-nested")) as [{ address: string }];
      lab.run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.br-nested.rp_filter=0");
      assert.deepEqual(delivered("nested-a", { routed: [udp4("10.65.0.2", "10.65.0.4"), address] }), []);
      // A reply to a flow on the other bridge must not count as established, even if that bridge has an uplink.
      for (const [i, uplink] of [false, true].entries()) {
        if (uplink) {
          lab.run("ip route add default via 10.98.0.1 dev br-nested onlink metric 9000");
          const classified = (): string => lab.run("nft list set ip calico cali-classified-interfaces");
          await waitFor("the route is seen", () => classified().includes("br-nested"));
        }
        const datagram = (ports: number[]): string => `${ports.map(u16).join("")}02000000${PADDING}`;
        const seed = udp4("10.65.0.4", "10.65.0.3", datagram([53, 6000 + i]));
        send("nested-a", lab.macOf("nested-b"), lab.macOf("nested-a"), seed);
        const reply = udp4("10.65.0.3", "10.65.0.4", datagram([6000 + i, 53]));
        assert.deepEqual(delivered("attacker", { reply: [reply] }), [], `uplink: ${uplink}`);
      }
    });

    /** Sends frames from `pod` to the node, and returns the names of those that the node's protocols received. */
    const deliveredToNode = (pod: string, self: number): string[] => {
      const [{ address: gateway }] = JSON.parse(lab.run("ip -j link show cni0")) as [{ address: string }];
      const frames: ReturnType<typeof attacks> = {
        "its own source": [udp4(`10.65.0.${self}`, "10.65.0.1")],
        "a foreign source": [udp4("10.66.0.9", "10.65.0.1")],
        "a tagged neighbor's source": [`81000000${udp4("10.65.0.2", "10.65.0.1")}`],
        "a neighbor's source under two tags": [`88a8000081000000${udp4("10.65.0.2", "10.65.0.1")}`],
        "a tagged ARP claim": [`81000000${arp("10.65.0.2")}`],
        "a tagged ARP broadcast": [`81000000${arp("10.65.0.2")}`, BROADCAST],
        "an ARP claim": [arp("10.65.0.2")],
        "an ARP claim of a router's address": [arp("192.168.7.2")],
        "an advertisement of a router's address": [icmpv6(`fd65::${self}`, 136, "fd07::2")],
        "a solicitation from a router's address": [icmpv6("fd07::2", 135, "fd65::1")],
        "another protocol": [`88b5${PADDING}`],
        "IPv4 to a reserved MAC address": [udp4("0.0.0.0", "255.255.255.255"), LLDP],
        "IPv6 to a reserved MAC address": [ipv6("fe80::3", "ff02::1", "11", UDP), "01:80:c2:00:00:02"],
        "its own ARP": [arp(`10.65.0.${self}`)],
        "a DHCP request": [udp4("0.0.0.0", "255.255.255.255", `0044004302000000${PADDING}`), BROADCAST],
      };
      const own = lab.macOf(pod);
      return Object.entries(frames).flatMap(([name, [payload, to = gateway]]) => {
        send(pod, to, own, payload);
        const counts = lab.run("nft reset counters table netdev node") + lab.run("nft reset counters table inet node");
        return /packets [1-9]/.test(counts) ? name : [];
      });
    };

    void test("can send the node only its own ARP and DHCP before it has an endpoint, also while the agent is down", async () => {
      // IP packets are counted after policy. Other frames meet no filter after the bridge.
      lab.nft(`
        table netdev node {
          counter other {}
          chain in { type filter hook ingress device cni0 priority 0; meta length > 500 ether type != ip counter name other drop; }
        }
        table inet node {
          counter ipv4 {}
          chain in { type filter hook input priority 200; meta length > 500 counter name ipv4; }
        }`);
      assert.deepEqual(deliveredToNode("unknown", 5), ["its own ARP", "a DHCP request"]);
      await dataplane.stop();
      lab.attach("bridge", "late", 6);
      const [toNode, toVictim] = [deliveredToNode("late", 6), delivered("late", attacks(6))];
      lab.run(
        "ip netns exec late nft -f -",
        "table netdev test { chain in { type filter hook ingress device eth0 priority 0; meta length > 500 counter; }; }",
      );
      delivered("friend", onLink("late"));
      dataplane = await startCniDataplane(...pods);
      assert.match(lab.run("ip netns exec late nft list ruleset"), /packets 0 /, "it receives no multicast");
      assert.deepEqual(toNode, ["its own ARP", "a DHCP request"]);
      assert.deepEqual(toVictim, []);
    });

    void test("cannot send the node forged frames once it has an endpoint", () => {
      assert.deepEqual(deliveredToNode("attacker", 3), ["its own source", "its own ARP"]);
    });

    void test("does not affect tagged frames on an uplink of its bridge or on another bridge", async () => {
      for (const command of [
        "link add docker0 up type bridge",
        ...["container", "machine"].map((name) => `netns add ${name}`),
        "link add veth1234567 master docker0 up type veth peer name eth0 netns container",
        "link add uplink master cni0 up type veth peer name eth0 netns machine",
        // A port that is not a veth marks the bridge as shared with other machines.
        "link add vxlan9 master cni0 type vxlan id 9 dstport 4790",
        ...["container", "machine"].map((name) => `-n ${name} link set eth0 up`),
      ])
        lab.run(`ip ${command}`);
      lab.nft(
        "add chain netdev node docker { type filter hook ingress device docker0 priority 0; meta length > 500 counter name other drop; }",
      );
      for (const name of ["container", "machine"])
        await waitFor(`a tagged frame from the ${name} arrives`, () => {
          send(name, BROADCAST, lab.macOf(name), `81000005${udp4("172.17.0.2", "172.17.0.1")}`);
          return /packets [1-9]/.test(lab.run("nft reset counters table netdev node"));
        });
      for (const name of ["uplink", "vxlan9"]) lab.run(`ip link del ${name}`);
    });

    void test("cannot move a neighbor's MAC address to its own port", () => {
      const mac = lab.macOf("friend");
      for (const pod of ["attacker", "unknown"])
        for (const to of [BROADCAST, LLDP]) {
          send(pod, to, mac, udp4("10.65.0.3", "10.65.0.4"));
          assert.match(lab.run(`bridge fdb get ${mac} br cni0`), new RegExp(friendPort), `${pod} to ${to}`);
        }
    });

    void test("cannot take a neighbor's identity by configuring its address, even across an agent restart", async () => {
      lab.run("ip -n attacker addr flush dev eth0");
      lab.run("ip -n attacker addr add 10.65.0.2/32 dev eth0");
      await dataplane.stop();
      dataplane = await startCniDataplane(...pods);
      assert.deepEqual(delivered("attacker", attacks(3)), []);
      await assertPaths(lab, { open: [["friend", 4]] });
    });

    void test("is blocked and reported if it copies a neighbor's MAC address before it is bound", async () => {
      lab.run(`ip -n unknown link set eth0 address ${lab.macOf("victim")}`);
      await dataplane.send(cniPod("unknown", 5, "open"));
      await assertPaths(lab, { closed: [["unknown", 1]] });
      await assertPaths(lab, { open: [["friend", 4]] });
      assert.equal(dataplane.status()?.protection.problems[0]?.subject, "default/unknown");
      await dataplane.send(workloadRemove("unknown"));
    });

    void test("is filtered again after another process disables bridge filtering", async () => {
      lab.run("sysctl -qw net.bridge.bridge-nf-call-iptables=0");
      lab.run("ip link set cni0 type bridge nf_call_iptables 0");
      lab.nft("delete table bridge calico-bridge");
      await waitFor("the option is restored", () => lab.run("ip -d link show cni0").includes("nf_call_iptables 1"));
      await waitFor("the table is restored", () => lab.run("nft list tables").includes("calico-bridge"));
      assert.deepEqual(delivered("attacker", { ...attacks(3), plain: [udp4("10.65.0.3", "10.65.0.4")] }), []);
    });

    void test("is filtered by rules that nft can list and parse", () => {
      lab.run("nft --check -f -", lab.run("nft list table bridge calico-bridge"));
    });

    void test("stays closed when the last endpoint is removed, and leaves no rules once the bridge is gone", async () => {
      await dataplane.send(...["friend", "attacker", "victim"].map(workloadRemove));
      assert.deepEqual(delivered("attacker", { tagged: [`81000000${udp4("10.65.0.3", "10.65.0.4")}`] }), []);
      lab.run("ip link del cni0");
      await waitFor("the table is empty", () => dataplane.kernel.nft.rules("bridge", "calico-bridge").length === 0);
    });
  });
});
