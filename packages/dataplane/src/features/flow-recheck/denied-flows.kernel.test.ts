import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { type ConntrackFlow, openConntrack } from "@bulrush/netlink";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { strayAck } from "../../testing/raw-packets.ts";
import { IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const A6 = "fd65::2";
const EXT = "192.168.7.2";
const P = policyId("np/default/p");
const port = (number: number) => ({ first: number, last: number });

/**
 * Opens connections that policy denies while the nftables rules are missing, and checks that restoring the rules
 * terminates them.
 *
 * Each test has its own denied port. A terminated connection stays on the blocklist, which would stop a
 * later connection to the same port if the kernel chose the same source port.
 */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const initialMessages = () =>
    [
      policy(P, [rule("allow", { protocol: { name: "tcp" }, dst_ports: [port(80)] })]),
      profile("open", [], [rule("allow")]),
      workload("a", {
        ipv4_nets: [`${A}/32`],
        ipv6_nets: [`${A6}/128`],
        mac: lab.macOf("a"),
        profile_ids: ["open"],
        tiers: [tier("default", [P])],
      }),
      IN_SYNC,
    ] as const;
  const flows = (): readonly ConntrackFlow[] => {
    const conntrack = openConntrack();
    const found = conntrack
      .flows()
      .filter(({ original, reply }) =>
        [original.source, reply.source].some((address) => address === A || address === A6),
      );
    conntrack.close();
    return found;
  };
  /** The destination ports of the flows that can carry data. A blocked connection keeps its entry. */
  const tracked = (): readonly number[] =>
    flows()
      .filter(({ family, original, protocol }) => {
        const blocked = dataplane.kernel.nft.setElements(
          family === 4 ? "ip" : "ip6",
          "calico-blocklist",
          "blocked-flows",
        );
        const ends = [original.source, original.sourcePort, original.destination, original.destinationPort];
        return protocol !== 6 || blocked?.has(["tcp", ...ends].join(" . ")) !== true;
      })
      .map(({ original }) => original.destinationPort ?? 0)
      .sort((a, b) => a - b);
  const start = async (): Promise<void> => {
    // Revocation would end the same flows, and hide a missing recheck.
    dataplane = startKernelDataplane({ TerminateDeniedConnections: "false" });
    await dataplane.send(...initialMessages());
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
  };

  before(async () => {
    lab = new KernelLab();
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    lab.addPod("a", A, A6);
    // A separate table keeps conntrack enabled while Bulrush's tables are deleted, as kube-proxy's rules would.
    for (const family of ["ip", "ip6"])
      lab.nft(`table ${family} other { chain c { type filter hook forward priority 10; ct state new counter; }; }`);
    await Promise.all([lab.serve("a", 80, 81, 83, 84, 85), lab.serve("ext", 82)]);
    await start();
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("a repair terminates denied IPv4 and IPv6 connections and keeps allowed connections", async () => {
    const allowed = [await lab.openConnection("ext", A, 80), await lab.openConnection("a", EXT, 82)];
    // Stop the dataplane so that it cannot restore the tables before the connections are open.
    await dataplane.stop();
    lab.nft("delete table ip calico; delete table ip6 calico;");
    const denied = [await lab.openConnection("ext", A, 81), await lab.openConnection("ext", A6, 81)];
    for (const echo of [...allowed, ...denied]) assert.equal(await echo("one"), "one");
    assert.deepEqual(
      flows()
        .map(({ original }) => original.destinationPort)
        .sort((a = 0, b = 0) => a - b),
      [80, 81, 81, 82],
    );
    const { sourcePort = 0 } =
      flows().find(({ family, original }) => family === 4 && original.destinationPort === 81)?.original ?? {};
    await start();
    await waitFor("the denied connections are blocked", () => !tracked().includes(81));
    // The pod may send any egress traffic, but its next packet must not make conntrack recreate the terminated
    // connection as an outbound one.
    lab.nft(`table ip other { chain p { type filter hook prerouting priority -400; tcp sport 81 counter; }; }`);
    lab.sendIpv4("a", strayAck(A, EXT, 81, sourcePort));
    await waitFor(
      "the stray packet has arrived",
      () => !/counter packets 0 /.test(lab.run("nft list chain ip other p")),
    );
    assert.ok(flows().every(({ original }) => original.sourcePort !== 81));
    for (const echo of allowed) assert.equal(await echo("two"), "two");
    for (const echo of denied) assert.equal(await echo("two"), "");
    assert.deepEqual(tracked(), [80, 82]);
  });

  for (const [condition, change, deniedPort] of [
    ["the table was flushed", "flush table ip calico;", 83],
    ["the table was dormant", "table ip calico { flags dormant; }", 84],
  ] as const)
    it(`startup terminates a denied connection that was opened while ${condition}`, async () => {
      const allowed = await lab.openConnection("ext", A, 80);
      assert.equal(await allowed("one"), "one");
      await dataplane.stop();
      lab.nft(change);
      const denied = await lab.openConnection("ext", A, deniedPort);
      assert.equal(await denied("one"), "one");
      await start();
      await waitFor("the denied connection is blocked", () => !tracked().includes(deniedPort));
      assert.equal(await allowed("two"), "two");
      assert.equal(await denied("two"), "");
    });

  it("restores a deleted blocklist, and does not take that write for another external change", async () => {
    const reads = (): number => dataplane.status()?.counters.nftReads ?? 0;
    const isRestored = (): boolean => lab.run("nft list ruleset ip").includes("set blocked-flows");
    lab.nft("delete table ip calico-blocklist");
    await waitFor("the blocklist is restored", isRestored);
    await dataplane.send(profile("open", [], [rule("allow")]));
    const before = [dataplane.kernel.nft.generation(), reads()];
    // This takes longer than the pause between two repairs.
    assert.equal(await lab.connect("ext", A, 85), "timeout");
    assert.deepEqual([dataplane.kernel.nft.generation(), reads()], before);
  });

  it("a running dataplane reactivates a dormant table and repairs its chains", async () => {
    lab.nft(`table ip calico { flags dormant; }
      delete chain ip calico filter-INPUT; flush chain ip calico filter-FORWARD;`);
    const rules = (): string => lab.run("nft list table ip calico");
    await waitFor("the table is fully restored", () => {
      const text = rules();
      return (
        !text.includes("dormant") && text.includes("chain filter-INPUT") && /filter-FORWARD \{[^}]*jump/.test(text)
      );
    });
    assert.equal(await lab.connect("ext", A, 85), "timeout");
    assert.equal(await lab.connect("ext", A, 80), "connected");
  });

  it("a running dataplane terminates a denied flow that started while a chain was flushed", async () => {
    const echo = await lab.openConnection("ext", A, 80);
    const outside = await lab.openUdpSocket("ext", EXT, 4001);
    const isTracked = (): boolean => tracked().some((number) => number >= 5000);
    // The dataplane restores a flushed chain quickly, so repeat until a datagram passes while the chain is empty. Each
    // datagram is a new flow.
    let next = 5000;
    await waitFor("a datagram has passed the flushed chain", () => {
      lab.nft("flush chain ip calico filter-FORWARD");
      outside.send(A, next++, "x");
      return isTracked();
    });
    const isRestored = (): boolean => lab.run("nft list chain ip calico filter-FORWARD").includes("jump");
    await waitFor("the chain is restored and the flow is deleted", () => isRestored() && !isTracked());
    for (let port = 5000; port < next; port++) outside.send(A, port, "late");
    assert.equal(await echo("one"), "one");
    assert.ok(!isTracked());
  });
});
