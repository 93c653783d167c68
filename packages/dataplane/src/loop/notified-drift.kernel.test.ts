import assert from "node:assert/strict";
import { after, before, it, mock } from "node:test";
import type { RouteEvent } from "@bulrush/netlink";
import { kernelTests, ManualClock, waitFor } from "@bulrush/testkit";
import type { InspectableDataplane } from "../api/handle.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { testConfig } from "../testing/config.ts";
import { KernelLab } from "../testing/kernel-lab.ts";
import { encapsulation, IN_SYNC, ipSet, profile, rule, tunnelEndpoint, workload } from "../testing/messages.ts";
import { MAC_A, MAC_B, MAC_C } from "../testing/vxlan-fixture.ts";
import { createDataplane } from "./dataplane.ts";

/** With every refresh disabled, only a notification can lead to a repair. */
const SETTINGS = {
  FelixHostname: "oak",
  NftablesRefreshInterval: "0",
  IpsetsRefreshInterval: "0",
  RouteRefreshInterval: "0",
  InterfaceRefreshInterval: "0",
};

const VXLAN_DAMAGE = [
  "ip neigh del 10.65.1.0 dev vxlan.calico",
  "ip neigh del fd65:1:: dev vxlan-v6.calico",
  "ip neigh flush dev vxlan.calico nud permanent",
  `ip neigh replace 10.65.1.0 dev vxlan.calico lladdr ${MAC_C} nud permanent`,
  `ip neigh replace 10.65.1.0 dev vxlan.calico lladdr ${MAC_B} nud stale`,
  `ip neigh add 10.65.9.0 dev vxlan.calico lladdr ${MAC_C} nud permanent`,
  `bridge fdb del ${MAC_B} dev vxlan.calico`,
  `bridge fdb replace ${MAC_B} dev vxlan.calico dst 192.168.7.9`,
  `bridge fdb replace ${MAC_B} dev vxlan-v6.calico dst fd07::9`,
  `bridge fdb add ${MAC_C} dev vxlan.calico dst 192.168.7.9`,
  "ip address del 10.65.0.0/32 dev vxlan.calico",
  "ip address del fd65::/128 dev vxlan-v6.calico",
  "ip address add 10.65.0.0/31 dev vxlan.calico",
  "ip link set vxlan.calico mtu 1300",
  `ip link set vxlan.calico address ${MAC_C}`,
  "ip link set vxlan.calico type vxlan local 192.168.7.9",
  "ip link set vxlan.calico down",
  "ip link del vxlan.calico",
];

const NFTABLES_DAMAGE = [
  "add element ip calico cali40s-web { 10.9.9.9 }",
  "delete element ip calico cali40s-web { 10.65.1.2 }",
  "flush set ip calico cali40s-web",
  "insert rule ip calico filter-cali-tw-calia accept",
  "flush chain ip6 calico filter-cali-tw-calia",
  "add chain ip calico filter-FORWARD { policy drop; }",
  "add table ip calico { flags dormant; }",
  "flush table ip calico",
  "flush ruleset",
];

kernelTests(import.meta.filename, () => {
  const clock = new ManualClock();
  const lab = new KernelLab();
  const kernel = openHostKernel();
  const peerScans = mock.method(kernel.routes, "neighborsInParts").mock;
  const events: RouteEvent[] = [];
  let dataplane: InspectableDataplane;
  let markers = 0;

  /** Waits for the pending rtnetlink notifications, which arrive in order, and then lets time pass. */
  async function advance(durationMs: number): Promise<void> {
    markers++;
    const marker = `10.99.${markers >> 8}.${markers & 255}`;
    lab.run(`ip neigh add ${marker} dev eth0 lladdr ${MAC_C}`);
    await waitFor("the marker arrives", () =>
      events.some((event) => event.kind === "neighbor" && event.neighbor.address === marker),
    );
    await clock.advance(durationMs);
    await dataplane.send([]);
  }

  /** Completes the checks that follow the dataplane's own writes, which would also find later damage. */
  async function settle(): Promise<void> {
    for (let i = 0; i < 3; i++) await advance(10_000);
  }

  before(async () => {
    // Duplicate address detection would end, and notify, in the middle of a later test.
    lab.run("sysctl net.ipv6.conf.default.accept_dad=0");
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    lab.addPod("a", "10.65.0.2");
    dataplane = createDataplane({
      config: testConfig(SETTINGS),
      kernel: {
        ...kernel,
        openMonitor: (callbacks) =>
          kernel.openMonitor({
            ...callbacks,
            onEvents(batch) {
              events.push(...batch);
              callbacks.onEvents(batch);
            },
          }),
      },
      clock,
      random: () => 0,
      events: { onFatal: assert.ifError },
    });
    await dataplane.send([
      ipSet("s:web", "NET", "10.65.1.2/32"),
      profile("web", [rule("allow", { src_ip_set_ids: ["s:web"] })], []),
      workload("a", { ipv4_nets: ["10.65.0.2/32"], profile_ids: ["web"] }),
      encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }),
      tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, 192.168.7.1`, `fd65::, ${MAC_A}, fd07::1`),
      tunnelEndpoint("elm", `10.65.1.0, ${MAC_B}, 192.168.7.2`, `fd65:1::, ${MAC_B}, fd07::2`),
      IN_SYNC,
    ]);
  });
  after(async () => {
    await dataplane.stop();
    kernel.close();
    lab.close();
  });

  const tunnelState = (): string[] =>
    ["vxlan.calico", "vxlan-v6.calico"].flatMap((name) => {
      const link = kernel.routes.link(name);
      if (link === undefined) return [];
      return [
        JSON.stringify([link.up, link.mtu, link.mac, link.vxlan]),
        lab.run(`ip -brief address show dev ${name} scope global`),
        lab.run(`ip neigh show dev ${name} nud permanent`),
        lab.run(`bridge fdb show dev ${name}`),
      ];
    });

  it("does not read the VXLAN entries when only another device's neighbors change", async () => {
    await settle();
    peerScans.resetCalls();
    await advance(60_000);
    assert.equal(peerScans.callCount(), 0);
  });

  for (const command of VXLAN_DAMAGE)
    it(`reverts "${command}" within 10 s`, async () => {
      await settle();
      const expected = tunnelState();
      lab.run(command);
      assert.notDeepEqual(tunnelState(), expected);
      await advance(10_000);
      assert.deepEqual(tunnelState(), expected);
    });

  /** Lists the tables without the elements that packets have added, which no repair can restore. */
  const ruleset = (): string =>
    ["ip", "ip6"]
      .map((family) => lab.run(`nft --stateless list table ${family} calico`))
      .flatMap((listing) =>
        listing.replaceAll(/(?<=flags dynamic,timeout\n)\s*elements = \{[^}]*\}\n/g, "").split("\n"),
      )
      .sort()
      .join("\n");

  for (const command of NFTABLES_DAMAGE)
    it(`reverts "nft ${command}" without waiting for a timer`, async () => {
      await settle();
      const expected = ruleset();
      lab.nft(command);
      await waitFor("the ruleset is restored", () => ruleset() === expected);
    });
});
