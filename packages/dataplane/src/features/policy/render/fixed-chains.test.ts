import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BaseChain } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { testConfig } from "../../../testing/config.ts";
import { encapsulation, hostEndpoint, tunnelEndpoint, workload } from "../../../testing/messages.ts";
import { renderRuleset } from "../render-ruleset.ts";

/** The expected base chains of each IP family when every hook is in use. */
const BASE_CHAINS: Readonly<Record<string, Omit<BaseChain, "policy">>> = {
  // The agent's lease messages end before conntrack and other programs' rules see them.
  "conn-LEASE": { type: "filter", hook: "output", priority: -440 },
  "raw-PREROUTING": { type: "filter", hook: "prerouting", priority: -300 },
  "raw-OUTPUT": { type: "filter", hook: "output", priority: -300 },
  "mangle-PREROUTING": { type: "filter", hook: "prerouting", priority: -150 },
  "mangle-POSTROUTING": { type: "filter", hook: "postrouting", priority: -150 },
  // IPVS takes Service traffic at priority 99, between these two chains.
  "filter-INPUT-EARLY": { type: "filter", hook: "input", priority: 97 },
  "filter-INPUT": { type: "filter", hook: "input", priority: 101 },
  "filter-OUTPUT-LATE": { type: "filter", hook: "output", priority: 120 },
  // Policy for the packets that IPVS relays precedes kube-proxy's masquerade at priority 100.
  "filter-POSTROUTING": { type: "filter", hook: "postrouting", priority: 0 },
  // The marks are cleared after all other chains.
  "filter-INPUT-LATE": { type: "filter", hook: "input", priority: 120 },
  "filter-POSTROUTING-LATE": { type: "filter", hook: "postrouting", priority: 120 },
  "filter-FORWARD": { type: "filter", hook: "forward", priority: 0 },
  "filter-OUTPUT": { type: "filter", hook: "output", priority: 0 },
  // SNAT follows kube-proxy's chain at priority 100. Otherwise kube-proxy's masquerade marks would have no effect.
  "nat-POSTROUTING": { type: "nat", hook: "postrouting", priority: 110 },
};

const FIXTURE: readonly ToDataplane[] = [
  hostEndpoint("eth0", { name: "eth0" }),
  encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }),
  tunnelEndpoint("oak", "10.65.0.0, 66:00:00:00:00:0a, 192.168.0.1", "fd65::, 66:00:00:00:00:0a, fd00::1"),
  workload("a", {
    ipv4_nets: ["10.65.0.2/32"],
    ipv6_nets: ["fd65::2/128"],
  }),
];

function baseChains(messages: readonly ToDataplane[], table: string): Record<string, BaseChain> {
  const tables = renderRuleset(messages, testConfig({ FelixHostname: "oak" }));
  const found = tables.find(({ family, name }) => `${family} ${name}` === table);
  const chains = [...(found?.chains.values() ?? [])];
  return Object.fromEntries(chains.flatMap(({ base, name }) => (base === undefined ? [] : [[name, base]])));
}

describe("the base chains", () => {
  for (const family of ["ip", "ip6"] as const)
    it(`use the expected hooks and priorities in the ${family} table`, () => {
      const expected = Object.entries(BASE_CHAINS).map(([name, base]) => [name, { ...base, policy: "accept" }]);
      assert.deepEqual(baseChains(FIXTURE, `${family} calico`), Object.fromEntries(expected));
    });

  it("use no output policy, mangle or NAT on a host with only plain workloads", () =>
    assert.deepEqual(Object.keys(baseChains([workload("a")], "ip calico")).sort(), [
      "conn-LEASE",
      "filter-FORWARD",
      "filter-INPUT",
      "filter-INPUT-EARLY",
      "filter-INPUT-LATE",
      "filter-OUTPUT-LATE",
      "filter-POSTROUTING",
      "filter-POSTROUTING-LATE",
      "raw-PREROUTING",
    ]));

  it("include a single ARP chain in a separate table", () =>
    assert.deepEqual(baseChains(FIXTURE, "arp calico-arp"), {
      "filter-OUTPUT": { type: "filter", hook: "output", priority: 0, policy: "accept" },
    }));
});
