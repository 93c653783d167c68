import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, ipSet, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const B = "10.65.0.3";
const EXT = "192.168.7.2";
const P = policyId("np/default/p");
const OPEN = profile("open", [rule("allow")], [rule("allow")]);

/** Each test starts a new dataplane on the kernel state that the previous test left. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let running: KernelDataplane | undefined;

  const pod = (name: "a" | "b", fields: Parameters<typeof workload>[1] = {}): ToDataplane =>
    workload(name, {
      ipv4_nets: [`${name === "a" ? A : B}/32`],
      mac: lab.macOf(name),
      profile_ids: ["open"],
      ...fields,
    });
  const start = async (settings: Readonly<Record<string, string>>, ...messages: readonly ToDataplane[]) => {
    const started = startKernelDataplane(settings);
    running = started;
    await started.send(OPEN, pod("a"), pod("b"), ...messages, IN_SYNC);
    const routes = (): string => lab.run("ip route");
    await waitFor("pods have routes", () => [A, B].every((address) => routes().includes(`${address} dev cali`)));
    return started;
  };
  /** Runs an `nft list` command and returns the packet counters in its output, in order. */
  const counts = (command: string): number[] =>
    [...lab.run(command).matchAll(/counter packets (\d+)/g)].map(([, packets]) => Number(packets));

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    lab.addPod("b", B);
    await Promise.all([lab.serve("a", 80), lab.serve("b", 80), lab.serve("ext", 80)]);
  });
  afterEach(() => running?.stop());
  after(() => lab.close());

  it("ignores the egress rules of an ingress-only policy", async () => {
    const { send } = await start({});
    await send(policy(P, [rule("allow")], [rule("deny")]), pod("a", { tiers: [tier("default", [P], [])] }));
    assert.equal(await lab.connect("a", B, 80), "connected");
    await send(pod("a", { tiers: [tier("default", [P], [P])] }));
    assert.equal(await lab.connect("a", B, 80), "timeout");
  });

  for (const [variant, protocol] of [
    ["with", { protocol: { name: "tcp" } }],
    ["without", {}],
  ] as const)
    it(`matches a named port only in its own protocol, ${variant} a protocol in the rule`, async () => {
      const named = rule("allow", { ...protocol, dst_named_port_ip_set_ids: ["n:web"] });
      const selectedPod = pod("b", { tiers: [tier("default", [P])] });
      const { send } = await start({}, ipSet("n:web", "IP_AND_PORT", `${B},udp:80`), policy(P, [named]), selectedPod);
      assert.equal(await lab.connect("a", B, 80), "timeout");
      await send(ipSet("n:web", "IP_AND_PORT", `${B},udp:80`, `${B},tcp:80`));
      assert.equal(await lab.connect("a", B, 80), "connected");
    });

  it("drops packets to an unused Service IP, which loop if the Service CIDR is not configured", async () => {
    const services = (...cidrs: readonly string[]): ToDataplane => ({
      msg: "GlobalBGPConfigUpdate",
      service_cluster_cidrs: cidrs,
      service_external_cidrs: [],
      service_loadbalancer_cidrs: [],
    });
    lab.run("ip route add 10.96.0.0/16 via 192.168.7.2");
    lab.run("ip -n ext route add 10.96.0.0/16 via 192.168.7.1");
    lab.run("ip netns exec ext sysctl -qw net.ipv4.ip_forward=1");
    lab.run("ip netns exec ext sysctl -qw net.ipv4.conf.all.send_redirects=0");
    lab.nft("table ip probe { chain c { type filter hook prerouting priority -400; ip daddr 10.96.0.9 counter; }; }");
    const { send } = await start({}, services("10.96.0.0/16"));
    const socket = await lab.openUdpSocket("a", A, 6000);
    socket.send("10.96.0.9", 9, "x");
    await waitFor("the packet arrives", () => (counts("nft list table ip probe")[0] ?? 0) >= 1);
    // If the first packet were looping, it would be counted again before the second packet arrives.
    socket.send("10.96.0.9", 9, "y");
    await waitFor("the second packet arrives", () => (counts("nft list table ip probe")[0] ?? 0) >= 2);
    assert.deepEqual(counts("nft list table ip probe"), [2]);
    await send(services("10.97.0.0/16"));
    socket.send("10.96.0.9", 9, "z");
    await waitFor("the packet loops", () => (counts("nft list table ip probe")[0] ?? 0) > 10);
    lab.nft("delete table ip probe");
  });

  it("uses source ports from NATPortRange for packets that leave the cluster", async () => {
    const pool: ToDataplane = {
      msg: "IPAMPoolUpdate",
      id: "pool",
      pool: { cidr: "10.65.0.0/16", masquerade: true, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
    };
    await start({ NATPortRange: "40000:40003" }, pool);
    lab.run(
      "ip netns exec ext nft -f -",
      `table ip probe { chain c { type filter hook input priority 0;
        ip saddr 192.168.7.1 udp dport 9 udp sport 40000-40003 counter;
        udp dport 9 ip saddr != 192.168.7.1 counter; udp dport 9 udp sport != 40000-40003 counter; }; }`,
    );
    const socket = await lab.openUdpSocket("a", A, 6001);
    socket.send(EXT, 9, "x");
    await waitFor("the packet arrives", () => counts("ip netns exec ext nft list table ip probe")[0] === 1);
    assert.deepEqual(counts("ip netns exec ext nft list table ip probe"), [1, 0, 0]);
    lab.run("ip netns exec ext nft delete table ip probe");
  });

  it("removes a range that another process added to an interval set", async () => {
    const networks = ipSet("s:nets", "NET", "10.9.0.0/24");
    const selectedPod = pod("b", { tiers: [tier("default", [P])] });
    const refresh = { IpsetsRefreshInterval: "1", NftablesRefreshInterval: "1" };
    await start(refresh, networks, policy(P, [rule("allow", { src_ip_set_ids: ["s:nets"] })]), selectedPod);
    const listRuleset = (): string => lab.run("nft list ruleset");
    const name = /set (cali40s-nets\S*) \{/.exec(listRuleset())?.[1];
    assert.ok(name !== undefined);
    lab.nft(`add element ip calico ${name} { 10.9.1.3-10.9.1.9 }`);
    await waitFor("the range is removed", () => !listRuleset().includes("10.9.1.3"));
    assert.match(listRuleset(), /10\.9\.0\.0\/24/);
  });
});
