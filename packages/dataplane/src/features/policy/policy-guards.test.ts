import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { LogPacket } from "@bulrush/netlink";
import { formatRule } from "@bulrush/nftables/testing";
import type { ToDataplane } from "@bulrush/proto";
import { POLICY_GUARDS } from "@bulrush/verdict/node";
import type { KernelFeature } from "../../config/kernel-features.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { encapsulation, FIRST_POLICY, IN_SYNC, NO_POLICY, profile, rule, workload } from "../../testing/messages.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";
import { formatFlowPrefix } from "./render/flow-prefix.ts";

const NODE: ToDataplane = {
  msg: "HostMetadataUpdate",
  hostname: "oak",
  ipv4_addr: "192.168.7.1/24",
  ipv6_addr: "",
  asnumber: "",
  pod_cidrs: ["10.65.0.0/24"],
};

/** Returns every rule of a node that has a bridged pod, a routed pod and two tunnels, after each message in turn. */
function rulesAfter(messages: readonly ToDataplane[], settings = {}, missing: readonly KernelFeature[] = []): string[] {
  const base = testConfig({ FelixHostname: "oak", DefaultEndpointToHostAction: "ACCEPT", ...settings });
  const config = { ...base, missingFeatures: new Set(missing) };
  const endpoints = new WorkloadEndpoints();
  const interfaces = new Interfaces();
  const managers = new RulesetManagers({ config, endpoints, interfaces, log: () => undefined });
  managers.pods.setNetwork({
    cidrs: ["10.65.0.0/24"],
    allocation: ["10.65.0.0/24"],
    interfaces: ["cni0", "veth3"],
    external: ["eth0"],
    bridges: ["cni0"],
    gateways: ["10.65.0.1", "fd65::1"],
    bridgeSubnets: ["10.65.0.0/24"],
    gatewayMacs: ["02:00:00:00:00:01"],
    podPorts: ["veth2"],
    otherPorts: [],
    foreign: ["docker0"],
  });
  managers.fixed.setTunnelDevices([
    { name: "flannel.1", type: "VXLAN", protocol: 17, port: 8472, peers: ["192.168.7.2"] },
    { name: "mirror", type: "GRE", protocol: 47, peers: [] },
  ]);
  const bridged = { kind: "bridged", bridge: "cni0", mac: "02:00:00:00:00:02" } as const;
  for (const [host, attachment] of [
    [2, bridged],
    [3, { kind: "routed" }],
  ] as const) {
    const nets = { ipv4_nets: [`10.65.0.${host}/32`], ipv6_nets: [`fd65::${host}/128`] };
    const update = workload(`pod${host}`, { ...nets, name: `veth${host}`, profile_ids: ["open"] });
    assert.ok(update.msg === "WorkloadEndpointUpdate");
    endpoints.put({ id: update.id, endpoint: update.endpoint, attachment });
  }
  for (const message of [NODE, profile("open", [rule("allow")], [rule("allow")]), ...messages]) {
    endpoints.onUpdate(message);
    managers.onUpdate(message);
    managers.completeDeferredWork();
  }
  return managers.allTables.flatMap((table) =>
    [...table.state().chains.values()].flatMap(({ name, rules }) =>
      rules.map((each) => `${table.family} ${name}: ${formatRule(each, table.family)}`),
    ),
  );
}

const dropsIn = (rules: readonly string[]) => rules.filter((text) => / goto cali-(drop|deny|refuse)-/.test(text));
const namesIn = (rules: readonly string[], pattern: RegExp) =>
  new Set(rules.flatMap((text) => pattern.exec(text)?.[1] ?? []));
const DROPPED = / goto cali-[a-z]+-(\S+)/;

describe("the policy guards beside another pod network", () => {
  for (const missing of [[], ["fib-ip", "fib-ip6"]] as const) {
    const kernel = missing.length === 0 ? "" : ", on a kernel that cannot look up routes";

    it(`drop only to loopback and on Calico's interfaces without a policy${kernel}`, () => {
      const drops = dropsIn(rulesAfter([NO_POLICY], {}, missing));
      const others = drops.filter((text) => !/[io]ifname "cali\*"/.test(text));
      assert.deepEqual(namesIn(others, DROPPED), new Set(["loopback-destination"]));
    });

    it(`follow the first and the last policy${kernel}`, () => {
      assert.deepEqual(rulesAfter([NO_POLICY, FIRST_POLICY], {}, missing), rulesAfter([], {}, missing));
      assert.deepEqual(
        rulesAfter([NO_POLICY, FIRST_POLICY, NO_POLICY], {}, missing),
        rulesAfter([NO_POLICY], {}, missing),
      );
    });
  }

  it("count whatever they drop with a policy, and let the packet continue", () => {
    const dropped = namesIn(dropsIn(rulesAfter([])), DROPPED);
    dropped.delete("loopback-destination");
    // Revocation is not a guard, and has no rules without a policy.
    dropped.delete("revoked-connection");
    const rules = rulesAfter([NO_POLICY]);
    assert.deepEqual(namesIn(rules, / jump cali-count-(\S+)/), dropped);
    // That guard needs an uplink, which only the kernel tests have.
    assert.deepEqual(dropped.add("outside-source"), new Set(POLICY_GUARDS));
    assert.deepEqual(
      rules.filter((text) => / cali-count-\S+: .*\b(accept|drop|goto)\b/.test(text)),
      [],
    );
  });

  it("only count on the interfaces of the AWS VPC CNI", () => {
    const drops = dropsIn(rulesAfter([NO_POLICY], { InterfacePrefix: "eni" }));
    assert.deepEqual(namesIn(drops, DROPPED), new Set(["loopback-destination"]));
  });

  it("drop the packets of the agent's own tunnel from a veth that forges a peer's address", () => {
    const drops = dropsIn(rulesAfter([NO_POLICY, encapsulation({ vxlan_enabled: true })]));
    assert.ok(drops.some((text) => /"veth\*".* fib .* 4789 .*cali-drop-spoofed-source/.test(text)));
  });

  for (const settings of [{ NetworkingEnabled: "true" }, { NetworkingMode: "BGP" }])
    it(`never only count with ${JSON.stringify(settings)}`, () => {
      const rules = rulesAfter([NO_POLICY], settings);
      assert.deepEqual(
        rules.filter((text) => text.includes("cali-count-")),
        [],
      );
      assert.ok(namesIn(dropsIn(rules), DROPPED).has("tunnel-not-peer"));
    });
});

describe("the packets that a guard only counts", () => {
  async function start(settings = {}) {
    const host = new FakeHost();
    const idle = { read: () => 0, close() {} };
    const listeners: ((packet: LogPacket) => void)[] = [];
    host.flowSockets = {
      *dumpFlows() {},
      openFlowEvents: () => idle,
      openPacketLog({ groups, onPacket }) {
        if (groups.includes(1)) listeners.push(onPacket);
        return idle;
      },
    };
    let packets = 0n;
    const rules = host.nft.rules.bind(host.nft);
    host.nft.rules = (family, name, chain) =>
      rules(family, name, chain).map((each) =>
        chain === "cali-count-spoofed-source" ? { ...each, counter: { packets, bytes: 0n } } : each,
      );
    const dataplane = host.start(settings);
    await host.send(dataplane, NO_POLICY, IN_SYNC);
    const prefix = formatFlowPrefix({
      verdict: "log",
      direction: "ingress",
      tier: "",
      policy: "",
      rule: "spoofed-source",
    });
    const count = async (times: number) => {
      for (let i = 0; i < times; i++) {
        packets++;
        for (const listener of listeners)
          listener({ prefix, bytes: new Uint8Array(), source: "192.0.2.9", destination: "10.65.0.2", protocol: 17 });
        await host.clock.advance(5000);
        await host.settle();
      }
    };
    const warnings = () => host.status?.notices?.map(({ kind, message }) => `${kind}: ${message}`);
    return { host, dataplane, count, warnings };
  }
  const WARNING =
    "PacketsWouldDrop: With the cluster's first policy, the built-in rule spoofed-source would start to drop packets from a pod with a source address that is not the pod's";

  it("cause a warning until the first policy, and are neither flows nor drops", async () => {
    const { host, dataplane, count, warnings } = await start({ FlowLogsLocalReporter: "Enabled" });
    await count(2);
    assert.deepEqual(warnings(), []);
    await count(6);
    assert.deepEqual(warnings(), [`${WARNING}, such as from 192.0.2.9 to 10.65.0.2`]);
    await host.send(dataplane, FIRST_POLICY);
    assert.deepEqual(warnings(), []);
    assert.deepEqual(host.status?.counters.drops, {});
    await dataplane.stop();
    assert.deepEqual(
      host.flowBatches.flatMap(({ flows }) => flows),
      [],
    );
  });

  it("cause a warning without flow logs, until they end", async () => {
    const { host, dataplane, count, warnings } = await start({ FlowLogsLocalReporter: "Disabled" });
    await count(13);
    assert.deepEqual(warnings(), [WARNING]);
    assert.deepEqual(host.status?.counters.drops, {});
    await host.advance(75_000);
    assert.deepEqual(warnings(), []);
    await dataplane.stop();
  });
});
