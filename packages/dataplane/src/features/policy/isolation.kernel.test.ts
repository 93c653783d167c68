import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, it } from "node:test";
import type { PolicyID, PortRange } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, ipSet, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";

const ADDRESS = { a: "10.65.0.2", b: "10.65.0.3" };
const EXT = "192.168.7.2";
const TENANT = policyId("np/guest/p");
const OTHER = policyId("np/shop/p");
const TCP = { name: "tcp" };
const ALLOW = [rule("allow")];

const times = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i));
const port = (first: number, last = first): PortRange => ({ first, last });
const PORTS = times(500, (i) => port(1001 + 2 * i));

function defineTests(): void {
  let lab: KernelLab;
  let running: KernelDataplane;
  const pod = (name: "a" | "b", ...policies: PolicyID[]) =>
    workload(name, {
      ipv4_nets: [`${ADDRESS[name]}/32`],
      mac: lab.macOf(name),
      tiers: [tier("default", policies, policies)],
    });
  /** Nothing listens in the pods, so a connection that policy allows is refused. */
  const reaches = async (to: "a" | "b", number = 80, from = "ext") =>
    (await lab.connect(from, ADDRESS[to], number)) === "refused";
  const reachable = () => Promise.all([reaches("a"), reaches("b")]);
  const rejected = () => running.status()?.rejectedPolicies?.map(({ id }) => id);
  const constantSets = () =>
    [...(running.kernel.nft.readTable("ip", "calico")?.sets.keys() ?? [])].filter((name) =>
      /^cali-(ports|nets)-/.test(name),
    );
  const SETTINGS = { DefaultEndpointToHostAction: "ACCEPT", MaxRulesetCost: "100000" };

  before(() => {
    lab = new KernelLab();
    for (const [name, address] of Object.entries(ADDRESS)) lab.addPod(name, address);
  });
  beforeEach(() => {
    running = startKernelDataplane(SETTINGS);
    return running.send(
      policy(TENANT, ALLOW, ALLOW),
      policy(OTHER, [], ALLOW),
      pod("a", TENANT),
      pod("b", OTHER),
      IN_SYNC,
    );
  });
  afterEach(() => running.stop());
  after(() => lab.close());

  it("enforces 500 peers and 500 ports exactly with two sets, and deletes unused sets", async () => {
    const src_net = [...times(499, (i) => `10.65.${i >> 6}.${(i & 63) * 4}/31`), `${EXT}/32`];
    await running.send(policy(TENANT, [rule("allow", { protocol: TCP, src_net, dst_ports: PORTS })]));
    assert.equal(constantSets().length, 2);
    const probed = times(1002, (i) => 1000 + i);
    const results = await Promise.all(probed.map((number) => reaches("a", number)));
    assert.deepEqual(
      probed.filter((_, i) => results[i]),
      PORTS.map(({ first }) => first),
    );
    assert.equal(await reaches("a", 1001, "b"), false);
    await running.send(policy(TENANT, []));
    assert.deepEqual(constantSets(), []);
  });

  it("shares the sets of equal lists, and rewrites none of them after a restart", async () => {
    const fields = {
      protocol: TCP,
      src_ports: [port(80), port(443)],
      dst_ports: [port(0), port(1, 5), port(3, 9), port(10), port(65_000, 65_535)],
      src_net: ["0.0.0.0/8", "1.0.0.0/8", "1.2.0.0/16", "2.0.0.0/32", "3.0.0.0/8", "255.255.255.255/32"],
    };
    const ipv6 = rule("deny", {
      not_src_net: ["::/128", "64:ff9b::/96", "fd00::/32", "fd00::1/128", "ff00::/8", "fd01:0::1/128"],
    });
    const large = policy(TENANT, [ipv6, ...times(100, () => rule("allow", fields))]);
    await running.send(large);
    assert.deepEqual(running.status()?.rejectedPolicies, []);
    assert.equal(constantSets().length, 3);
    await running.stop();
    running = startKernelDataplane(SETTINGS);
    await running.send(large, policy(OTHER, [], ALLOW), pod("a", TENANT), pod("b", OTHER), IN_SYNC);
    assert.deepEqual(rejected(), []);
    assert.equal(running.status()?.counters.nftTransactions, 1, "Only the verdict cache is renewed");
  });

  it("fails only the policy whose IP set the kernel rejects, and recovers", async () => {
    const deny = policy(TENANT, [rule("deny", { src_ip_set_ids: ["s:bad"] }), ...ALLOW]);
    await running.send(ipSet("s:bad", "NET", "20.0.0.0/8", "20.1.0.0/16"), deny, policy(OTHER, ALLOW));
    assert.deepEqual(rejected(), [TENANT]);
    assert.deepEqual(await reachable(), [false, true]);
    await running.send(ipSet("s:bad", "NET", "20.0.0.0/8"));
    assert.deepEqual(rejected(), []);
    assert.deepEqual(await reachable(), [true, true]);
  });

  it("closes an endpoint until the policy that it refers to arrives", async () => {
    const late = policyId("np/guest/late");
    await running.send(pod("a", late, TENANT), policy(OTHER, ALLOW));
    assert.deepEqual(await reachable(), [false, true]);
    await running.send(policy(late, []));
    assert.deepEqual(await reachable(), [true, true]);
  });

  it("fails the costliest policy of a namespace that needs too many sets, until there is room", async () => {
    const lists = (count: number, first: number) =>
      times(count, (i) => rule("allow", { protocol: TCP, dst_ports: [port(80), port(first + i)] }));
    const cheaper = policyId("np/guest/q");
    await running.send(policy(TENANT, lists(600, 1000)));
    await running.send(policy(cheaper, lists(599, 2000)), policy(OTHER, ALLOW));
    assert.deepEqual(rejected(), [TENANT]);
    assert.deepEqual(await reachable(), [false, true]);
    await running.send({ msg: "ActivePolicyRemove", id: cheaper });
    assert.deepEqual(await reachable(), [true, true]);
  });

  it("keeps enforcing policy when pods with a DSCP claim unusual addresses", { skip: skipWithoutDscp() }, async () => {
    const v4 = ["0.0.0.0", "0.0.0.1", "127.0.0.1", "224.0.0.1", "255.255.255.254", "255.255.255.255", "0.0.0.0"];
    const v6 = ["::", "::1", "::ffff:0.0.0.1", "::ffff:0:1", "fe80::1", "ff02::1", `${"ffff:".repeat(7)}ffff`];
    const many = times(5000, (i) => `10.70.${i >> 7}.${(i & 127) * 2}`);
    const ghosts = [0, 0, 63].map((dscp, i) =>
      workload(`ghost${i}`, {
        ipv4_nets: [...v4, ...(i === 0 ? many : [])].map((address) => `${address}/32`),
        ipv6_nets: v6.map((address) => `${address}/128`),
        qos_policies: [{ destination: "", dscp }],
      }),
    );
    await running.send(policy(OTHER, ALLOW), pod("b", OTHER), ...ghosts);
    assert.equal(await reaches("b"), true);
    for (const family of ["ip", "ip6"] as const) {
      const chains = [...(running.kernel.nft.readTable(family, "calico")?.chains.keys() ?? [])].join();
      assert.match(chains, /egress-dscp/);
    }
  });

  it("drops a pod's packets to the host's loopback addresses unless the host translated them", async () => {
    await lab.serve(undefined, 9097);
    lab.run("ip netns exec a sysctl -qw net.ipv4.conf.all.route_localnet=1");
    lab.run("ip -n a addr flush dev lo");
    lab.nft(
      "table ip other { chain pre { type nat hook prerouting priority -100; ip daddr 169.254.0.9 dnat to 127.0.0.1; }; }",
    );
    const outcomes = ["127.0.0.1", "127.9.9.9", "169.254.0.9"].map((address) => lab.connect("a", address, 9097));
    assert.deepEqual(await Promise.all(outcomes), ["timeout", "timeout", "connected"]);
  });
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
