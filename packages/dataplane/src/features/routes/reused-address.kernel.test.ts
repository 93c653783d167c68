import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { openConntrack } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { type DatagramSocket, KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, profile, rule, tier, workload, workloadRemove } from "../../testing/messages.ts";

const ADDRESS = "10.65.0.2";
const ADDRESS6 = "fd65::2";
const EXT = "192.168.7.2";
const EXT6 = "fd07::2";
const P = policyId("np/default/p");

/**
 * A pod with established external flows is removed, and a pod with a stricter policy reuses its address. No packet of
 * the old flows may reach the new pod.
 */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  const pod = (name: string, fields: Parameters<typeof workload>[1] = {}): ToDataplane =>
    workload(name, {
      ipv4_nets: [`${ADDRESS}/32`],
      ipv6_nets: [`${ADDRESS6}/128`],
      mac: lab.macOf(name),
      profile_ids: ["open"],
      ...fields,
    });
  /** Returns the conntrack entries of the pod's addresses, each as "source>destination". */
  const tracked = (): string[] => {
    const conntrack = openConntrack();
    const flows = conntrack.flows().map(({ original }) => `${original.source}>${original.destination}`);
    conntrack.close();
    return flows.filter((flow) => flow.includes(ADDRESS) || flow.includes(ADDRESS6)).sort();
  };

  /** Returns the host route for an address, or "" if there is none. `ip route get` would fail in that case. */
  const routeTo = (address: string): string =>
    lab.run(`ip ${address.includes(":") ? "-6" : "-4"} route show ${address}`);

  /** Returns an IP family's packet counts before and after Bulrush's forward rules. */
  const counts = (family: "ip" | "ip6"): { ahead: bigint; behind: bigint } => {
    const chains = dataplane.kernel.nft.readTable(family, "probe")?.chains;
    const packets = (chain: string): bigint => chains?.get(chain)?.rules[0]?.counter?.packets ?? 0n;
    return { ahead: packets("ahead"), behind: packets("behind") };
  };
  const resetCounters = (): void => {
    for (const family of ["ip", "ip6"])
      lab.nft(`add table ${family} probe; delete table ${family} probe;
        table ${family} probe {
          chain ahead { type filter hook forward priority -10; meta l4proto { tcp, udp } counter; }
          chain behind { type filter hook forward priority 10; meta l4proto { tcp, udp } counter; }
        }`);
  };

  /** Sends datagrams until one arrives. The first may be lost during neighbor resolution. */
  const sendUntilReceived = async (
    from: DatagramSocket | undefined,
    address: string,
    port: number,
    to: DatagramSocket | undefined,
  ): Promise<void> => {
    for (let tries = 0; tries < 10; tries++) {
      const received = to?.receive();
      from?.send(address, port, "x");
      if ((await received) !== "") return;
    }
    assert.fail(`no datagram arrived at ${address}`);
  };

  before(async () => {
    lab = new KernelLab();
    lab.addIpv6("fd07::1", EXT6, "fd65::/64");
    lab.addPod("a", ADDRESS, ADDRESS6);
    dataplane = startKernelDataplane();
    await lab.serve("a", 80);
    await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), policy(P, [], []), pod("a"), IN_SYNC);
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("a pod that reuses an address inherits no TCP or UDP flows, in IPv4 or IPv6", async () => {
    const outside = [await lab.openUdpSocket("ext", EXT, 5000), await lab.openUdpSocket("ext", EXT6, 5000)];
    const inside = [await lab.openUdpSocket("a", ADDRESS, 4000), await lab.openUdpSocket("a", ADDRESS6, 4000)];
    const addresses = [
      [ADDRESS, EXT],
      [ADDRESS6, EXT6],
    ] as const;
    const tcp = await lab.openConnection("ext", ADDRESS, 80);
    assert.equal(await tcp("one"), "one");
    for (const [i, [podAddress, externalAddress]] of addresses.entries()) {
      await sendUntilReceived(inside[i], externalAddress, 5000, outside[i]);
      await sendUntilReceived(outside[i], podAddress, 4000, inside[i]);
    }
    assert.deepEqual(tracked(), [`${ADDRESS}>${EXT}`, `${EXT}>${ADDRESS}`, `${ADDRESS6}>${EXT6}`].sort());

    // The new pod's route exists before its endpoint, as with a CNI plugin. Its policy denies both directions.
    lab.removePod("a");
    lab.addPod("b", ADDRESS, ADDRESS6);
    await dataplane.send(workloadRemove("a"), pod("b", { tiers: [tier("default", [P], [P])] }));
    await waitFor("the routes lead to the next pod", () =>
      [ADDRESS, ADDRESS6].every((address) => routeTo(address).includes("dev calib")),
    );
    assert.deepEqual(tracked(), []);

    // Send packets that match the old flows, in both directions.
    resetCounters();
    assert.equal(await tcp("three"), "");
    const successors = [await lab.openUdpSocket("b", ADDRESS, 4000), await lab.openUdpSocket("b", ADDRESS6, 4000)];
    for (const [i, [podAddress, externalAddress]] of addresses.entries()) {
      const family = podAddress.includes(":") ? "ip6" : "ip";
      const minPackets = counts(family).ahead + 4n;
      await waitFor(`${family} packets have arrived in both directions`, () => {
        successors[i]?.send(externalAddress, 5000, "x");
        outside[i]?.send(podAddress, 4000, "x");
        return counts(family).ahead >= minPackets;
      });
      assert.equal(counts(family).behind, 0n, family);
    }
    assert.deepEqual(tracked(), []);
  });
});
