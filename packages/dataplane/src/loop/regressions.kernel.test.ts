import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, before, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { readRuleCounters } from "../features/policy/rule-counters.ts";
import { startKernelDataplane } from "../testing/kernel-dataplane.ts";
import { KernelLab } from "../testing/kernel-lab.ts";
import { icmpPacket } from "../testing/raw-packets.ts";
import { encapsulation, IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../testing/messages.ts";

const A = "10.65.0.2";
const HOST = "192.168.7.1";
const HOST6 = "fd07::1";
const EXT = "192.168.7.2";
const P = policyId("np/default/p");

/** Script that sends a UDP probe and prints "refused" on an ICMP error, or "timeout" after one second. */
const UDP_PROBE = `
const [address, port] = process.argv.slice(1);
const socket = require("node:dgram").createSocket(address.includes(":") ? "udp6" : "udp4");
const end = (outcome) => { console.log(outcome); process.exit(0); };
socket.on("error", (error) => end(error.code === "ECONNREFUSED" ? "refused" : error.code));
socket.connect(Number(port), address, () => {
  socket.send("x");
  // Some kernels report the ICMP error only on the next send.
  setTimeout(() => { try { socket.send("x"); } catch {} }, 200);
  setTimeout(() => end("timeout"), 1000);
});
`;

/** Regression tests for known Calico defects. Feature-specific regressions are tested next to their features. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;

  before(() => {
    lab = new KernelLab();
    lab.addIpv6(HOST6, "fd07::2", "fd65::/64");
    lab.addPod("a", A);
  });
  after(() => lab.close());

  it("matches ICMP type and code as a pair, including when negated", async () => {
    const dataplane = startKernelDataplane();
    const icmp = { ip_version: 4, protocol: { name: "icmp" } } as const;
    await dataplane.send(
      policy(P, [
        rule("deny", { ...icmp, icmp: { type: 8, code: 1 } }),
        rule("deny", { ...icmp, not_icmp: { type: 8, code: 0 } }),
        rule("allow", icmp),
      ]),
      profile("open", [rule("allow")], [rule("allow")]),
      workload("a", {
        ipv4_nets: [`${A}/32`],
        mac: lab.macOf("a"),
        profile_ids: ["open"],
        tiers: [tier("default", [P])],
      }),
      IN_SYNC,
    );
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
    // Three echo requests with different codes and one timestamp request. Conntrack treats each as a new flow.
    for (const [i, [type, code]] of (
      [
        [8, 0],
        [8, 1],
        [8, 2],
        [13, 0],
      ] as const
    ).entries())
      lab.sendIpv4("ext", icmpPacket(EXT, A, type, code, 100 + i));
    const counts = (): string =>
      readRuleCounters(dataplane.kernel.nft)
        .filter(({ policy: name, packets }) => name === "np/default/p" && packets > 0n)
        .map(({ packets, rule: ruleName }) => `${ruleName}: ${packets}`)
        .join(", ");
    await waitFor("all four packets are counted", () => /0: 1, .*1: 2, .*2: 1$/.test(counts()));
    await dataplane.stop();
  });

  const probe = (address: string): Promise<string> =>
    new Promise((resolve) => {
      const child = spawn("ip", ["netns", "exec", "ext", process.execPath, "-e", UDP_PROBE, address, "4789"]);
      let out = "";
      child.stdout.setEncoding("utf8").on("data", (chunk: string) => (out += chunk));
      child.on("close", () => resolve(out.trim()));
    });

  for (const [action, outcome] of [
    ["DROP", "timeout"],
    ["REJECT", "refused"],
  ] as const)
    it(`applies deny action ${action} to IPv4 and IPv6 VXLAN packets from unknown hosts`, async () => {
      const dataplane = startKernelDataplane({ NftablesFilterDenyAction: action });
      await dataplane.send(encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }), IN_SYNC);
      for (const address of [HOST, HOST6]) {
        // The kernel rate-limits ICMP errors, so several probes may be needed before one is answered with a rejection.
        if (outcome === "refused") await waitFor(`${address} rejects`, async () => (await probe(address)) === outcome);
        else assert.equal(await probe(address), outcome, address);
      }
      await dataplane.stop();
    });
});
