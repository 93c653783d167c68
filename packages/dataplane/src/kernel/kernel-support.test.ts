import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatRuleset, NFT_ERROR_CODES, type NftConnection, NftError } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import type { ToDataplane } from "@bulrush/proto";
import { KERNEL_FEATURES } from "../config/kernel-features.ts";
import { enforcementRecord } from "../features/policy/enforcement-record.ts";
import { renderRuleset } from "../features/policy/render-ruleset.ts";
import { testConfig } from "../testing/config.ts";
import { FakeHost } from "../testing/fake-host.ts";
import { hostEndpoint, IN_SYNC, ipSetDelta, policy, policyId, rule, workload } from "../testing/messages.ts";
import { INITIAL_MESSAGES, POD, POLICY, PROFILE, SET } from "../testing/single-pod-fixture.ts";
import {
  type KernelOption,
  REQUIRED_OPTIONS,
  SMALLER_KERNELS,
  withoutOptions,
  withRun,
} from "../testing/smaller-kernel.ts";
import { checkKernelSupport } from "./kernel-support.ts";
import { probeKernel } from "./nftables/probe.ts";

const FORWARDING_4 = "net/ipv4/ip_forward";
const FORWARDING_6 = "net/ipv6/conf/all/forwarding";
const WARNING = "warn Disabling IPv6: the kernel does not support it (CONFIG_IPV6)";

function hostWithout(...options: readonly KernelOption[]): FakeHost {
  const host = new FakeHost();
  host.missingOptions = options;
  host.routes.setLink(2, "eth0");
  host.routes.setLink(5, "calia");
  return host;
}

// Covers the cases reported in projectcalico/felix#989, projectcalico/felix#1319, projectcalico/felix#1411 and
// projectcalico/calicoctl#968.
describe("a kernel without IPv6", () => {
  it("gets only IPv4 rules, and the dataplane becomes ready", async () => {
    const host = hostWithout("NF_TABLES_IPV6");
    host.sysctls.missing.add(FORWARDING_6);
    const dataplane = host.start({ WireguardEnabledV6: "true" });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES, { Ipv6Support: "false" }), "");
    assert.equal(host.table("ip6"), undefined);
    assert.deepEqual(host.routes.listing(), ["10.65.0.7/32 dev calia proto 3 metric 1024"]);
    assert.deepEqual(
      [host.status?.ready, host.fatal, host.logs.filter((line) => line === WARNING)],
      [true, [], [WARNING]],
    );
    await dataplane.stop();
  });

  it("gets IPv6 rules if it accepts them, because IPv6 may be loaded later", async () => {
    const host = hostWithout();
    host.sysctls.missing.add(FORWARDING_6);
    const dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.notEqual(host.table("ip6"), undefined);
    assert.deepEqual([host.status?.ready, host.logs.includes(WARNING)], [true, false]);
    await dataplane.stop();
  });

  for (const [condition, missing] of [
    ["IPv6 sysctls exist", []],
    ["no sysctls are visible", [FORWARDING_4, FORWARDING_6]],
  ] as const)
    it(`leaves the dataplane unready if IPv6 rules are rejected and ${condition}`, async () => {
      const host = hostWithout("NF_TABLES_IPV6");
      for (const path of missing) host.sysctls.missing.add(path);
      const dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.advance(30_000);
      assert.deepEqual([host.status?.ready, host.fatal, host.logs.includes(WARNING)], [false, [], false]);
      assert.deepEqual([host.nft.transactions, host.routes.listing()], [[], []]);
      await dataplane.stop();
    });

  // In projectcalico/felix#2360 and projectcalico/felix#1411, the kernel lacked a feature that an IPv6 rule needed.
  it("keeps updating IPv4 policy on a host that has enforced it, and reports a problem", async () => {
    const host = hostWithout();
    const first = host.start({ StateDir: "/state" });
    await host.send(first, ...INITIAL_MESSAGES);
    await first.stop();
    host.missingOptions = ["NF_TABLES_IPV6"];
    const second = host.start({ StateDir: "/state" });
    await host.send(second, ...INITIAL_MESSAGES, ipSetDelta("s:web", ["10.65.0.8/32"]));
    assert.ok(
      host
        .table()
        ?.sets.values()
        .some(({ elements }) => new Set(elements).has("10.65.0.8")),
    );
    assert.match(host.status?.protection.problems[0]?.message ?? "", /CONFIG_NF_TABLES_IPV6/);
    await second.stop();
  });
});

describe("a kernel without optional features", () => {
  const SETTINGS = {
    FelixHostname: "node",
    FlowLogsLocalReporter: "Enabled",
    NftablesFilterDenyAction: "REJECT",
    LogActionRateLimit: "5/second",
    WireguardEnabled: "true",
    WireguardEnabledV6: "true",
  };
  const dscp = [{ destination: "", dscp: 46 }];
  const EVERYTHING: readonly ToDataplane[] = [
    SET,
    PROFILE,
    POD,
    policy(policyId("np/default/p"), [rule("log"), rule("deny")]),
    { msg: "Encapsulation", ipip_enabled: true, vxlan_enabled: true, vxlan_enabled_v6: true, no_encap_needed: false },
    hostEndpoint("eth0", { name: "eth0", expected_ipv4_addrs: ["192.0.2.1"], qos_policies: dscp }),
    workload("b", {
      ipv4_nets: ["10.65.0.9/32"],
      ipv6_nets: ["fd65::9/128"],
      qos_policies: dscp,
      qos_controls: { ingressMaxConnections: 5, egressPacketRate: 10 },
    }),
    IN_SYNC,
  ];

  for (const [name, options] of Object.entries(SMALLER_KERNELS))
    it(`accepts the rules of tunnels, host endpoints, limits and logging: ${name}`, async () => {
      const host = hostWithout(...options);
      const dataplane = host.start(SETTINGS);
      await host.send(dataplane, ...EVERYTHING);
      assert.deepEqual([host.status?.ready, host.status?.rejectedPolicies], [true, []]);
      assert.ok(!host.logs.includes("warn Failed to apply nftables transaction"));
      assert.equal(host.status?.lacksBridgeFamily === true, options.includes("NF_TABLES_BRIDGE"));
      assert.ok(host.status?.notices?.some(({ kind }) => kind === "MissingKernelFeature"));
      await dataplane.stop();
    });

  it("drops what it cannot reject", () => {
    const host = hostWithout();
    const nft = withoutOptions(host.nft, ["NFT_REJECT"]);
    const { config } = checkKernelSupport(testConfig(SETTINGS), { nft, sysctls: host.sysctls });
    const [table = assert.fail()] = renderRuleset(EVERYTHING, config);
    assert.match(formatRuleset(table), /chain filter-cali-reject \{[^}]*\n\s*counter drop\n\s*\}/);
  });

  const ipv4Only = workload("a", { ipv4_nets: ["10.65.0.7/32"] });
  const limited = workload("b", { qos_controls: { ingressMaxConnections: 5 } });
  const vxlan = {
    msg: "Encapsulation",
    ipip_enabled: false,
    vxlan_enabled: true,
    vxlan_enabled_v6: false,
    no_encap_needed: false,
  } as const;
  for (const [option, condition, messages, isWeakened] of [
    ["NFT_CONNLIMIT", "a pod has a limit", [limited], true],
    ["NFT_CONNLIMIT", "no pod has a limit", [], false],
    ["NFT_FIB_IPV4", "the node has a tunnel", [vxlan], true],
    ["NFT_FIB_IPV4", "the node has no tunnel and only named interfaces", [], false],
    ["NFT_FIB_IPV6", "the node has a tunnel and a dual-stack pod", [vxlan], true],
    ["NFT_FIB_IPV6", "the node has a tunnel and only IPv4 pods", [vxlan, ipv4Only], false],
    ["NF_TABLES_BRIDGE", "no pod is on a bridge", [], false],
    ["NF_TABLES_INET", "the node has pods", [], true],
    ["NF_TABLES_ARP", "the node has pods", [], false],
  ] as const)
    it(`${isWeakened ? "refuses" : "accepts"} the loss of ${option} with AlwaysFailClosed if ${condition}`, async () => {
      for (const isHardened of [false, true]) {
        const host = hostWithout(option);
        const dataplane = host.start({ AlwaysFailClosed: String(isHardened) });
        await host.send(dataplane, SET, POLICY, PROFILE, POD, ...messages, IN_SYNC);
        const isProblem = host.status?.protection.problems.some(({ kind }) => kind === "UnsupportedKernel");
        const isNotice = host.status?.notices?.some(({ kind }) => kind === "MissingKernelFeature");
        assert.deepEqual([isProblem, isNotice], [isHardened && isWeakened, !(isHardened && isWeakened)]);
        await dataplane.stop();
      }
    });
});

describe("probeKernel()", () => {
  const outOfMemory = withRun(new FakeNft(), () => {
    const failures = [
      { index: 0, operation: "add-table ip", errno: 12, errnoName: "ENOMEM" },
      { index: 1, operation: "add-chain ip", errno: 2, errnoName: "ENOENT" },
    ];
    throw new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures });
  });

  /** Returns a kernel without NFT_LIMIT, whose first transaction goes to `first`. */
  function failingOnce(first: NftConnection): NftConnection {
    const nft = withoutOptions(new FakeNft(), ["NFT_LIMIT"]);
    const pending = [first];
    return withRun(nft, (transaction) => (pending.pop() ?? nft).run(transaction));
  }

  it("finds each feature missing on one of the kernels that are tested with real packets", () => {
    const kernels = [...Object.values(SMALLER_KERNELS), ...REQUIRED_OPTIONS.map((option) => [option])];
    const results = kernels.map((options) => [...probeKernel(withoutOptions(new FakeNft(), options))]);
    // A refused kernel enforces nothing, so it does not test the optional features that it also lacks.
    const tested = results.flatMap((missing) => {
      const required = missing.filter((feature) => KERNEL_FEATURES[feature].isRequired);
      return required.length > 0 ? required : missing;
    });
    assert.deepEqual(new Set(tested), new Set(Object.keys(KERNEL_FEATURES)));
  });

  it("finds exactly the missing features after a passing error", () => {
    assert.deepEqual([...probeKernel(failingOnce(outOfMemory))], ["limit"]);
  });

  it("does not take a module that failed to load once for missing", () => {
    assert.deepEqual([...probeKernel(failingOnce(withoutOptions(new FakeNft(), ["NFT_CT"])))], ["limit"]);
  });

  it("throws if no attempt is conclusive", () => {
    assert.throws(() => probeKernel(outOfMemory), { code: "DATAPLANE_PROBE" });
  });
});

describe("a kernel without a required feature", () => {
  it("stops the dataplane for a restart once the feature appears", async () => {
    const options: KernelOption[] = ["NFT_CT"];
    const host = hostWithout();
    host.missingOptions = options;
    const dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.clock.advance(60_000);
    assert.deepEqual([host.status?.phase, host.fatal.length], ["unsupported", 0]);
    assert.doesNotMatch(host.status?.protection.problems[0]?.remedy ?? "", /cleanup/);
    options.pop();
    await host.clock.advance(60_000);
    await host.settle();
    assert.match(host.fatal[0]?.message ?? "", /now has the required features/);
    assert.deepEqual(host.nft.transactions, []);
    await dataplane.stop();
  });

  it("names the cleanup command on a host that blocks its pods at startup", async () => {
    const host = hostWithout("NFT_CT");
    host.files.write(enforcementRecord("/state"), "");
    const dataplane = host.start({ StateDir: "/state" });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.match(host.status?.protection.problems[0]?.remedy ?? "", /bulrush-agent cleanup/);
    await dataplane.stop();
  });
});
