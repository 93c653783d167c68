import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { after, before, beforeEach, test } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { testConfig } from "../../testing/config.ts";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { clusterRoute, IN_SYNC, profile, rule, workload, workloadRemove } from "../../testing/messages.ts";
import type { ProtectionProblem } from "../../api/protection.ts";

const ADDRESSES = {
  4: { a: "10.65.0.1", b: "10.65.0.2", ext: "10.65.1.1", cidr: "10.65.0.0/16" },
  6: { a: "fd65::1", b: "fd65::2", ext: "fd65:0:0:1::1", cidr: "fd65::/48" },
} as const;

type Case = readonly [name: string, outcome: "blocks" | "passes", rules: string];

const DOCKER = `-P FORWARD DROP; -N DOCKER-USER; -A DOCKER-USER -j RETURN; -A FORWARD -j DOCKER-USER;
  -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; -A FORWARD -i docker0 ! -o docker0 -j ACCEPT`;
const KUBE_PROXY = `-N KUBE-FORWARD; -A FORWARD -m comment --comment forwarding -j KUBE-FORWARD;
  -A KUBE-FORWARD -m conntrack --ctstate INVALID -j DROP; -A KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT;
  -A KUBE-FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`;
const FLANNEL = `-N FLANNEL-FWD; -A FORWARD -m comment --comment flanneld -j FLANNEL-FWD;
  -A FLANNEL-FWD -s CIDR -j ACCEPT; -A FLANNEL-FWD -d CIDR -j ACCEPT`;

const IPTABLES: readonly Case[] = [
  ["Docker and kube-proxy", "blocks", `${DOCKER}; ${KUBE_PROXY}`],
  ["Docker and flannel", "passes", `${DOCKER}; ${FLANNEL}`],
  ["kube-proxy alone", "passes", KUBE_PROXY],
  ["a reject ahead of flannel's rules", "blocks", `-A FORWARD -m comment --comment all -j REJECT; ${FLANNEL}`],
  [
    "ufw with a few open ports",
    "blocks",
    `-P FORWARD DROP; -N ufw; -A FORWARD -j ufw; -A ufw -m state --state ESTABLISHED -j ACCEPT; -A ufw -p udp -j ACCEPT;
    -A ufw -p tcp --dport 22 -j ACCEPT; -A ufw -p tcp -m multiport --dports 443,8000:9000 -j ACCEPT;
    -A ufw -m physdev --physdev-is-bridged -j ACCEPT; -A ufw -m limit --limit 3/min`,
  ],
  ["an accept in one direction only", "blocks", "-P FORWARD DROP; -A FORWARD -i cali+ -j ACCEPT"],
  ["a drop of the pod CIDR in mangle", "blocks", "-t mangle -A FORWARD -s CIDR -m conntrack --ctstate NEW -j DROP"],
  [
    "drops of other traffic",
    "passes",
    `-A FORWARD ! -s CIDR -j DROP; -A FORWARD -p tcp --dport 25 -j REJECT; -A FORWARD -o virbr0 -j REJECT;
    -A FORWARD -p tcp ! --syn -m conntrack --ctstate NEW -j DROP`,
  ],
  ["a goto that skips a drop", "passes", "-N other; -A FORWARD -s CIDR -g other; -A FORWARD -j DROP"],
  [
    "an accept by mark",
    "passes",
    "-P FORWARD DROP; -A FORWARD -j MARK --or-mark 1; -A FORWARD -m mark --mark 1/1 -j ACCEPT",
  ],
  ["an accept that cannot be evaluated", "passes", "-P FORWARD DROP; -A FORWARD -m length --length 1:9000 -j ACCEPT"],
];

const hook = (policy: string, rules = ""): string =>
  `chain forward { type filter hook forward priority 10; policy ${policy}; ${rules} }`;
const zones = (
  first: string,
): string => `chain trusted { accept; }; chain public { reject with icmpx admin-prohibited; };
  chain zones { ${first} iifname "eth0" goto public; goto public; };
  ${hook("accept", 'ct state { established, related } accept; ct status dnat accept; iif "lo" accept; jump zones;')}`;
const inSet = (cidr: string): string =>
  `set pods { type ipv4_addr; flags interval; elements = { 9.0.0.0/8, ${cidr} }; }; ${hook("drop", "ip saddr @pods accept;")}`;

const NFTABLES: readonly (readonly [family: string, ...Case])[] = [
  ["ip", "a drop policy", "blocks", hook("drop")],
  ["ip6", "a final drop", "blocks", hook("accept", "meta l4proto ipv6-icmp accept; counter drop;")],
  ["inet", "zones as in firewalld", "blocks", zones("")],
  ["inet", "a trusted zone for pods", "passes", zones("ip saddr 10.65.0.0/16 goto trusted;")],
  ["inet", "a set with the pod CIDR", "passes", inSet("10.65.0.0/16")],
  ["inet", "a set without the pod CIDR", "blocks", inSet("10.64.0.0/16")],
  ["inet", "a set with only this node's pod CIDR", "blocks", inSet("10.65.0.0/24")],
  ["inet", "an anonymous set of wildcards", "passes", hook("drop", 'iifname { "cali*", "eth0" } accept;')],
  ["inet", "a concatenated set", "passes", hook("drop", "ip saddr . ip daddr { 10.65.0.0/16 . 10.65.0.0/16 } accept;")],
  ["inet", "a map of states", "blocks", hook("drop", "ct state vmap { established : accept, invalid : drop };")],
  ["inet", "a catch-all accept", "passes", hook("drop", 'iifname vmap { "docker0" : drop, * : accept };')],
  ["inet", "a dormant table", "passes", `flags dormant; ${hook("drop")}`],
];

const NODES = {
  4: { host: "192.168.7.1", peer: "192.168.7.2", block: "10.65.9.0/26" },
  6: { host: "fd07::1", peer: "fd07::2", block: "fd65:0:0:9::/122" },
} as const;
const UFW_INPUT = `-P INPUT DROP; -A INPUT -i lo -j ACCEPT; -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT;
  -A INPUT -p icmp -j ACCEPT; -A INPUT -p ipv6-icmp -j ACCEPT; -A INPUT -p udp --sport 67 --dport 68 -j ACCEPT;
  -A INPUT -p tcp --dport 4789 -j ACCEPT; -A INPUT -p udp -m multiport --sports 4789 -j ACCEPT`;
const input = (rules: string): string =>
  `chain input { type filter hook input priority 10; meta l4proto { icmp, ipv6-icmp } accept; ${rules} reject; }`;

const VXLAN: readonly (readonly [program: string, ...Case])[] = [
  ...["iptables-nft", "iptables-legacy", "ip6tables-legacy"].flatMap((program) =>
    (
      [
        ["ufw", "blocks", ""],
        ["an open port", "passes", "; -A INPUT -p udp --dport 4789 -j ACCEPT"],
        ["a port list", "passes", "; -A INPUT -i eth0 -p udp -m multiport --dports 53,4000:5000 -j ACCEPT"],
        ["a port open to new connections", "blocks", "; -A INPUT -p udp -m conntrack --ctstate NEW -j ACCEPT"],
        ["an accept of untracked packets", "passes", "; -A INPUT -m conntrack --ctstate UNTRACKED -j ACCEPT"],
      ] as const
    ).map(([name, outcome, more]) => [program, name, outcome, UFW_INPUT + more] as const),
  ),
  ["nft", "a final reject", "blocks", input("tcp dport 22 accept;")],
  ["nft", "a port open as in firewalld", "passes", input("udp dport 4789 ct state { new, untracked } accept;")],
  ["nft", "a trusted node network", "passes", input("ip saddr 192.168.7.0/24 accept;")],
];

function pods(family: 4 | 6): ToDataplane[] {
  const nets = (name: "a" | "b") =>
    family === 4
      ? { ipv4_nets: [`${ADDRESSES[4][name]}/32`] }
      : { ipv4_nets: [], ipv6_nets: [`${ADDRESSES[6][name]}/128`] };
  return [
    profile("open", [rule("allow")], [rule("allow")]),
    ...(["a", "b"] as const).map((name) => workload(name, { profile_ids: ["open"], ...nets(name) })),
    clusterRoute(family === 4 ? "10.65.1.0/24" : "fd65:0:0:1::/64", { ip_pool_type: "NONE", dst_node_name: "ext" }),
  ];
}

/** Starts a dataplane and returns the problems that it has reported by the end of its first apply. */
async function problemsWith(messages: readonly ToDataplane[]): Promise<readonly ProtectionProblem[]> {
  const dataplane = startKernelDataplane();
  await dataplane.send(...messages, IN_SYNC);
  const status = dataplane.status();
  await dataplane.stop();
  assert.ok(status?.ready);
  return status.protection.problems;
}

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const sh = (script: string): void => void execSync(`set -e; ${script}`);
  const lab = new KernelLab();
  before(async () => {
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    for (const name of ["a", "b"] as const) lab.addPod(name, ADDRESSES[4][name], ADDRESSES[6][name]);
    // The `ext` network namespace acts as a pod on another node.
    sh(`ip -n ext addr add 10.65.1.1/32 dev eth0; ip -n ext addr add fd65:0:0:1::1/128 dev eth0 nodad
      ip -n ext route add 10.65.0.0/24 via 192.168.7.1 src 10.65.1.1
      ip route add 10.65.1.0/24 via 192.168.7.2; ip route add fd65:0:0:1::/64 via fd07::2`);
    await Promise.all(["b", "ext"].map((name) => lab.serve(name, 80)));
  });
  beforeEach(() =>
    sh(`nft flush ruleset
      for ipt in iptables-legacy ip6tables-legacy; do $ipt -P FORWARD ACCEPT; $ipt -P INPUT ACCEPT; $ipt -F; $ipt -X; $ipt -t mangle -F; done`),
  );
  after(() => lab.close());

  async function traffic(family: 4 | 6): Promise<Case[1]> {
    const { b, ext } = ADDRESSES[family];
    const outcomes = await Promise.all([lab.connect("a", b, 80), lab.connect("a", ext, 80), lab.connect("ext", b, 80)]);
    return outcomes.every((outcome) => outcome === "connected") ? "passes" : "blocks";
  }

  /**
   * Checks that the reported firewall problems agree with real connection attempts, both before and after running the
   * commands that the report suggests.
   */
  async function verify(family: 4 | 6, outcome: Case[1]): Promise<void> {
    const problems = await problemsWith(pods(family));
    assert.equal(await traffic(family), outcome);
    assert.deepEqual(
      problems.map(({ kind }) => kind),
      outcome === "blocks" ? ["ForwardingBlocked"] : [],
      JSON.stringify(problems),
    );
    if (outcome === "passes") return;
    sh(problems[0]?.remedy.split("`")[1] ?? "false");
    await verify(family, "passes");
  }

  for (const program of ["iptables-nft", "ip6tables-nft", "iptables-legacy", "ip6tables-legacy"])
    for (const [name, outcome, rules] of IPTABLES)
      test(`${program}: ${name} ${outcome} pod traffic`, options, async () => {
        const family = program.startsWith("ip6") ? 6 : 4;
        for (const line of rules.split(";"))
          lab.run(`${program} ${line.trim().replace("CIDR", ADDRESSES[family].cidr)}`);
        await verify(family, outcome);
      });

  for (const [family, name, outcome, body] of NFTABLES)
    test(`nft ${family}: ${name} ${outcome} pod traffic`, options, async () => {
      lab.nft(`table ${family} host {\n${body}\n}`);
      await verify(family === "ip6" ? 6 : 4, outcome);
    });

  for (const [name, net, device, attach] of [
    ["routed", "10.65.2", "veth+", "ip addr add 10.65.2.1/32 dev vethrouted; ip route add 10.65.2.2 dev vethrouted"],
    [
      "bridged",
      "10.65.3",
      "cni0",
      "ip link add cni0 up type bridge; ip link set vethbridged master cni0; ip addr add 10.65.3.1/24 dev cni0",
    ],
  ] as const)
    test(`the remedy for a ${name} pod of another CNI accepts ${device}`, options, async (t) => {
      sh(`ip netns add ${name}; ip link add veth${name} up type veth peer name eth0 netns ${name}
        ip -n ${name} link set eth0 up; ip -n ${name} addr add ${net}.2/24 dev eth0
        ip -n ${name} route add default via ${net}.1; ${attach}; iptables-nft -P FORWARD DROP`);
      const dataplane = startKernelDataplane();
      t.after(() => dataplane.stop());
      const problems = () => dataplane.status()?.protection.problems ?? [];
      await dataplane.send(
        profile("open", [rule("allow")], [rule("allow")]),
        workload(name, { profile_ids: ["open"], ipv4_nets: [`${net}.2/32`] }),
        IN_SYNC,
      );
      await waitFor("only the firewall is reported", () => problems()[0]?.kind === "ForwardingBlocked");
      assert.equal(await lab.connect(name, ADDRESSES[4].ext, 80), "timeout");
      const remedy = problems()[0]?.remedy.split("`")[1] ?? "";
      assert.ok(remedy.includes(` -i ${device} `), remedy);
      sh(remedy);
      await waitFor("the problem clears", () => problems().length === 0);
      assert.equal(await lab.connect(name, ADDRESSES[4].ext, 80), "connected");
    });

  for (const [program, name, outcome, rules] of VXLAN)
    test(`${program}: ${name} ${outcome} VXLAN packets`, options, async (t) => {
      const { host, peer, block } = program.startsWith("ip6") ? NODES[6] : NODES[4];
      if (program === "nft") lab.nft(`table inet host {\n${rules}\n}`);
      else for (const line of rules.split(";")) lab.run(`${program} ${line.trim()}`);
      const dataplane = startKernelDataplane();
      t.after(() => dataplane.stop());
      // Counts the datagrams that have passed the host firewall. Like the dataplane, it exempts them from conntrack.
      lab.nft(`table inet witness {
        chain raw { type filter hook prerouting priority raw; udp dport 4789 notrack; }
        chain input { type filter hook input priority 1000; udp dport 4789 counter; }
      }`);
      const arrives = (): boolean => {
        sh(`ip netns exec ext bash -c 'echo >/dev/udp/${host}/4789'; ip netns exec ext busybox ping -c1 ${host}`);
        return !lab.run("nft list table inet witness").includes("packets 0 ");
      };
      await dataplane.send(
        ...pods(program.startsWith("ip6") ? 6 : 4),
        {
          msg: "HostMetadataUpdate",
          hostname: testConfig().FelixHostname,
          ipv4_addr: `${NODES[4].host}/24`,
          ipv6_addr: `${NODES[6].host}/64`,
          asnumber: "",
        },
        clusterRoute(block, { dst_node_name: "ext", dst_node_ip: peer }),
        IN_SYNC,
      );
      const problems = () =>
        dataplane.status()?.protection.problems.filter(({ kind }) => kind === "ForwardingBlocked") ?? [];
      assert.deepEqual([arrives(), problems().length], outcome === "passes" ? [true, 0] : [false, 1]);
      if (outcome === "passes") return;
      sh(problems()[0]?.remedy.split("`")[1] ?? "false");
      await waitFor("the problem clears", () => problems().length === 0);
      assert.ok(arrives());
    });

  test("ignores a family that no pod uses, and a host without pods", options, async () => {
    sh("ip6tables-nft -P FORWARD DROP; ip6tables-legacy -P FORWARD DROP");
    assert.deepEqual(await problemsWith(pods(4)), []);
    sh("iptables-nft -P FORWARD DROP");
    assert.deepEqual(await problemsWith([]), []);
  });

  test("follows changes to the firewall and the pods while running", options, async (t) => {
    const dataplane = startKernelDataplane();
    t.after(() => dataplane.stop());
    await dataplane.send(...pods(4), IN_SYNC);
    const reports = (subjects: string) =>
      waitFor(
        `"${subjects}" is reported`,
        () =>
          dataplane
            .status()
            ?.protection.problems.map(({ subject }) => subject)
            .join() === subjects,
      );
    sh("iptables-legacy -P FORWARD DROP");
    await reports("legacy ip filter FORWARD");
    sh("iptables-legacy -P FORWARD ACCEPT");
    lab.nft(`table inet host {\n${hook("drop")}\n}`);
    await reports("inet host forward");
    await dataplane.send(workloadRemove("a"), workloadRemove("b"));
    await reports("");
  });
});
