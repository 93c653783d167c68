import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, it } from "node:test";
import { openConntrack } from "@bulrush/netlink";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

const POD = "10.65.0.2";
const POD6 = "fd65::2";
const EXT = "192.168.7.2";
const EXT6 = "fd07::2";
const WIDE = "ip route add 10.65.0.0/24 dev side table 52";
const MAPPED = [
  "ip -6 route add unreachable ::ffff:0:0/96 dev lo table 54",
  "ip -6 rule add to ::ffff:0:0/96 prohibit",
  "ip -6 rule add from ::ffff:10.0.0.1/128 lookup 54",
];
const BLOCK_RULE = "to 10.65.0.9/24 lookup 53 priority 53";

/** The commands that divert the pod's packets to the device `side`, and those that end the diversion. */
const DIVERSIONS = [
  ["a wider route is deleted", [WIDE], ["ip route del 10.65.0.0/24 table 52"]],
  ["a wider route is replaced", [WIDE], ["ip route replace throw 10.65.0.0/24 table 52"]],
  ["a wider route is overridden", [WIDE], ["ip route add throw 10.65.0.0/26 table 52"]],
  ["the device of a wider route is deleted", [WIDE], ["ip link del side"]],
  ["the device of a wider route flaps", [WIDE], ["ip link set side down", "ip link set side up"]],
  ["the device of a wider route loses its address", [WIDE], ["ip -4 addr flush dev side"]],
  ["the device of a host route is deleted", [`ip route add ${POD} dev side table 52`], ["ip link del side"]],
  ["a host route overrides a wider one", [WIDE], [`ip route add ${POD} dev calia table 52`]],
  ["a host route is replaced", [`ip route add ${POD} dev side table 52`], [`ip route replace throw ${POD} table 52`]],
  [
    "the pod's route replaces another in the main table",
    [`ip route replace ${POD} dev side`],
    [`ip route replace ${POD} dev calia`],
  ],
  [
    "the device of a local route is deleted",
    ["ip route add local 10.65.0.0/24 dev side table 52"],
    ["ip link del side"],
  ],
  ["IPv4-mapped prefixes come before a wider route goes", [WIDE], [...MAPPED, "ip route flush table 52"]],
  ["a rule overrides a wider route", [WIDE], ["ip rule add to 10.65.0.0/16 lookup main priority 51"]],
  [
    "a rule is deleted",
    ["ip route add default dev side table 53", `ip rule add ${BLOCK_RULE}`],
    [`ip rule del ${BLOCK_RULE}`],
  ],
  ["a wider IPv6 route is deleted", ["ip -6 route add fd65::/64 dev side table 52"], ["ip -6 route flush table 52"]],
  ["an IPv6 rule is deleted", ["ip -6 route add fd65::/64 dev side table 52"], ["ip -6 rule del priority 52"]],
] as const;

/** A datagram that is diverted from a pod leaves a conntrack entry, although the pod denies all ingress. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  let port = 5000;
  const isTracked = (): boolean => {
    const conntrack = openConntrack();
    const flows = conntrack.flows();
    conntrack.close();
    return flows.some(({ original }) => original.destinationPort === port);
  };

  before(() => {
    lab = new KernelLab();
    lab.addIpv6("fd07::1", EXT6, "fd65::/64");
    lab.addPod("a", POD, POD6);
    // By default, the entry would expire by itself while a test waits.
    lab.run("sysctl -qw net.netfilter.nf_conntrack_udp_timeout=3600");
  });
  beforeEach(() => {
    port++;
    lab.run("ip link add side up type veth peer name side-peer");
    lab.run("ip link set side-peer up");
    lab.run("ip addr add 192.168.9.1/24 dev side");
    for (const family of ["-4", "-6"]) {
      lab.run(`ip ${family} rule flush`);
      lab.run(`ip ${family} rule add lookup main priority 32766`);
      lab.run(`ip ${family} rule add lookup 52 priority 52`);
    }
  });
  afterEach(async () => {
    await dataplane.stop();
    if (lab.run("ip link").includes("side")) lab.run("ip link del side");
    lab.run("ip route flush table all root 10.65.0.0/24");
  });
  after(() => lab.close());

  for (const [end, divert, restore] of DIVERSIONS)
    it(`ends a denied flow when ${end}, after a diversion that is older than the agent`, async () => {
      for (const command of divert) lab.run(command);
      dataplane = startKernelDataplane();
      await dataplane.send(
        profile("egress-only", [], [rule("allow")]),
        workload("a", { ipv4_nets: [`${POD}/32`], ipv6_nets: [`${POD6}/128`], profile_ids: ["egress-only"] }),
        IN_SYNC,
      );
      const [from, to] = end.includes("IPv6") ? [EXT6, POD6] : [EXT, POD];
      const outside = await lab.openUdpSocket("ext", from, port);
      outside.send(to, port, "diverted");
      await waitFor("the diverted datagram has left an entry", isTracked);

      for (const command of restore) lab.run(command);

      await waitFor("the entry is deleted", () => !isTracked());
      assert.match(lab.run(`ip route get ${to}`), /dev calia/);
    });
});
