import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { kernelTests, ManualClock } from "@bulrush/testkit";
import { hasPolicyRules } from "../cleanup/hand-over.ts";
import { blockWorkloads } from "../features/policy/startup-block.ts";
import { CniLab, POD_CIDRS, podAddresses, SKIP_WITHOUT_CNI } from "../testing/cni-lab.ts";
import { assertPaths, BASE, cniPod, SETTINGS } from "../testing/cni-suite.ts";
import { testConfig } from "../testing/config.ts";
import { startKernelDataplane } from "../testing/kernel-dataplane.ts";
import type { DatagramSocket } from "../testing/kernel-lab.ts";
import { IN_SYNC, profile, rule, workload } from "../testing/messages.ts";
import { REQUIRED_OPTIONS, SMALLER_KERNELS, withoutOptions } from "../testing/smaller-kernel.ts";
import { createDataplane } from "../loop/dataplane.ts";
import type { DataplaneStatus } from "../api/status.ts";
import { openHostKernel } from "./host-kernel.ts";
import { checkKernelSupport } from "./kernel-support.ts";

/** The last numbers of the addresses of an allowed client, another client and their server, for each CNI plugin. */
const GROUPS = [
  { plugin: "ptp", client: 2, other: 3, server: 4 },
  { plugin: "bridge", client: 12, other: 13, server: 14 },
] as const;

const nets = (host: number): string[] => podAddresses(host).map((ip) => (ip.includes(":") ? `${ip}/128` : `${ip}/32`));

const MESSAGES = [
  ...BASE,
  {
    msg: "IPAMPoolUpdate",
    id: "pool",
    pool: { cidr: "10.65.0.0/16", masquerade: true, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
  } as const,
  profile("from-clients", [rule("log"), rule("allow", { src_net: [...nets(2), ...nets(12)] })], [rule("allow")]),
  ...GROUPS.flatMap(({ client, other, server }) => [
    cniPod(`p${client}`, client, "open"),
    cniPod(`p${other}`, other, "open"),
    workload(`p${server}`, {
      ipv4_nets: nets(server).slice(0, 1),
      ipv6_nets: nets(server).slice(1),
      profile_ids: ["from-clients"],
      qos_controls: { ingressMaxConnections: 1000, ingressPacketRate: 10_000, ingressPacketBurst: 1000 },
    }),
  ]),
  IN_SYNC,
];

/** A server's UDP socket, and two that send to it from the allowed client's address. */
interface Senders {
  readonly plugin: string;
  readonly to: string;
  readonly server: DatagramSocket;
  readonly genuine: DatagramSocket;
  readonly forged: DatagramSocket;
}

kernelTests(import.meta.filename, () => {
  test("keeps IPv6 enabled if the kernel accepts IPv6 rules but has no IPv6 sysctls, and probes without writing", () => {
    const kernel = openHostKernel();
    try {
      // Simulate a kernel that was booted with ipv6.disable=1.
      const sysctls = {
        read: (path: string) => (path.startsWith("net/ipv6/") ? undefined : kernel.sysctls.read(path)),
        write: assert.fail,
      };
      const generation = kernel.nft.generation();
      const { config, required } = checkKernelSupport(testConfig(), { nft: kernel.nft, sysctls });
      assert.deepEqual([config.ipv6Support, required], [true, []]);
      assert.equal(kernel.nft.generation(), generation);
    } finally {
      kernel.close();
    }
  });

  describe("a kernel without some features", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: CniLab;
    const senders: Senders[] = [];

    before(async () => {
      lab = new CniLab();
      // The kernel's own reverse path filter would hide a missing source check.
      lab.run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0");
      for (const { client, other, plugin, server } of GROUPS) {
        for (const host of [client, other, server]) lab.attach(plugin, `p${host}`, host);
        await lab.serve(`p${server}`, 80);
        lab.run(
          `ip netns exec p${other} sysctl -qw net.ipv4.ip_nonlocal_bind=1 net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2`,
        );
        lab.run(`ip -n p${other} link set lo up`);
        for (const i of [0, 1] as const) {
          const [from, to] = [podAddresses(client)[i], podAddresses(server)[i]];
          lab.run(`ip -n p${other} addr add ${from} dev lo`);
          const [receiver, genuine, forged] = await Promise.all([
            lab.openUdpSocket(`p${server}`, to, 9000),
            lab.openUdpSocket(`p${client}`, from, 9001),
            lab.openUdpSocket(`p${other}`, from, 9002),
          ]);
          senders.push({ plugin, to, server: receiver, genuine, forged });
        }
      }
    });
    after(() => lab.close());

    /** Returns what the server receives of one datagram, or "" after `timeoutMs`. */
    const deliver = (each: Senders, sender: "genuine" | "forged", timeoutMs?: number): Promise<string> => {
      const received = each.server.receive(timeoutMs);
      each[sender].send(each.to, 9000, sender);
      return received;
    };

    test("passes every connection and forged datagram before a dataplane runs", async () => {
      await assertPaths(lab, { open: GROUPS.map(({ other, server }) => [`p${other}`, server]) });
      for (const each of senders) assert.equal(await deliver(each, "forged"), "forged", each.to);
    });

    test("does not take a table that filters nothing for policy rules", () => {
      lab.nft("table ip calico { chain filter-cali-FORWARD { drop; }; }");
      assert.equal(hasPolicyRules(), false);
      lab.nft("table ip calico { chain filter-FORWARD { type filter hook forward priority 0; }; }");
      assert.equal(hasPolicyRules(), false);
      lab.nft("add rule ip calico filter-FORWARD jump filter-cali-FORWARD");
      assert.equal(hasPolicyRules(), true);
      lab.nft("table ip calico { flags dormant; }");
      assert.equal(hasPolicyRules(), false);
      lab.nft("delete table ip calico");
    });

    for (const option of REQUIRED_OPTIONS)
      test(`writes nothing, stays up and names the option without ${option}`, async () => {
        const kernel = openHostKernel();
        const generation = kernel.nft.generation();
        let status: DataplaneStatus | undefined;
        const dataplane = createDataplane({
          config: testConfig(SETTINGS),
          kernel: { ...kernel, nft: withoutOptions(kernel.nft, [option]) },
          clock: new ManualClock(),
          random: () => 0,
          events: { onStatus: (next) => void (status = next), onFatal: assert.fail },
        });
        try {
          await dataplane.send(MESSAGES);
          assert.deepEqual([status?.phase, status?.ready], ["unsupported", false]);
          assert.match(status?.protection.problems[0]?.message ?? "", new RegExp(`lacks CONFIG_${option}\\.`));
          assert.equal(kernel.nft.generation(), generation);
          await assertPaths(lab, { open: GROUPS.map(({ other, server }) => [`p${other}`, server]) });
        } finally {
          await dataplane.stop();
          kernel.close();
        }
      });

    for (const option of ["NFT_CT", "NF_CONNTRACK_MARK", "NFT_COUNTER"] as const)
      test(`blocks pods after a reboot into a kernel without ${option}`, async (t) => {
        const kernel = openHostKernel();
        t.after(() => kernel.close());
        lab.nft("flush ruleset");
        blockWorkloads(withoutOptions(kernel.nft, [option]), { interfacePrefixes: ["cali"], podCidrs: POD_CIDRS });
        const [{ other, server }] = GROUPS;
        await assertPaths(lab, { closed: [[`p${other}`, server]] });
      });

    for (const [name, options] of Object.entries(SMALLER_KERNELS))
      test(`enforces policy and names what is missing on ${name}`, async () => {
        lab.nft("flush ruleset");
        const dataplane = startKernelDataplane(SETTINGS, options);
        try {
          await dataplane.send(...MESSAGES);
          const { notices = [], protection, ready } = dataplane.status() ?? assert.fail("No status");
          // Bridged pods can forge their source without the bridge family, so the node must not count as protected.
          const problems = options.includes("NF_TABLES_BRIDGE") ? ["UnsupportedKernel"] : [];
          const kinds = protection.problems.map(({ kind }) => kind);
          assert.deepEqual([ready, protection.workloads, kinds], [true, 6, problems]);
          assert.ok(!dataplane.warnings.includes("Failed to apply nftables transaction"));
          const notice = notices.find(({ kind }) => kind === "MissingKernelFeature");
          // The loss of these two is reported only on a node with a tunnel or a DSCP mark.
          const reported = options.filter((option) => option !== "NFT_COMPAT" && option !== "PAYLOAD_WRITES");
          for (const option of reported) {
            const report = option === "NF_TABLES_BRIDGE" ? protection.problems[0] : notice;
            assert.match(report?.message ?? "", new RegExp(`CONFIG_${option}\\b`));
          }

          for (const each of senders) assert.equal(await deliver(each, "genuine"), "genuine", each.to);
          // A node is reported as unprotected if, and only if, a forged datagram really arrives.
          const assertForgery = async (each: Senders): Promise<void> => {
            const isUnprotected = each.plugin === "bridge" && kinds.includes("UnsupportedKernel");
            if (isUnprotected) assert.equal(await deliver(each, "forged"), "forged", each.to);
            else assert.equal(await deliver(each, "forged", 1000), "", each.to);
          };
          await Promise.all([
            assertPaths(lab, {
              open: GROUPS.map(({ client, server }) => [`p${client}`, server]),
              closed: GROUPS.map(({ other, server }) => [`p${other}`, server]),
            }),
            ...senders.map(assertForgery),
          ]);
        } finally {
          await dataplane.stop();
        }
      });
  });
});
