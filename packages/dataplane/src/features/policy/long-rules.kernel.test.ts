import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import type { DataplaneRule } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, ipSet, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const EXT = "192.168.7.2";
const P = policyId("np/default/p");

const otherCidrs = (count: number): string[] => Array.from({ length: count }, (_, i) => `20.${i >> 8}.${i & 255}.0/28`);
const otherCidrs6 = (count: number): string[] => Array.from({ length: count }, (_, i) => `fd99:${i.toString(16)}::/44`);
const evenPorts = Array.from({ length: 3000 }, (_, i) => ({ first: 2000 + 2 * i, last: 2000 + 2 * i }));
const setIds = Array.from({ length: 100 }, (_, i) => `s:${i}`);
const SETS = [ipSet("s:ext", "NET", EXT), ...setIds.map((id) => ipSet(id, "NET"))];

/** Policy rules with more entries than the kernel's 128 expressions per rule, and whether they allow port 80. */
const cases: readonly (readonly [title: string, fields: Partial<DataplaneRule>, passes: boolean])[] = [
  ["300 excluded source CIDRs, none matching", { not_src_net: [...otherCidrs(300), ...otherCidrs6(300)] }, true],
  ["excluded source CIDRs, the first matching", { not_src_net: [`${EXT}/32`, ...otherCidrs(300)] }, false],
  ["excluded source CIDRs, the last matching", { not_src_net: [...otherCidrs(300), `${EXT}/32`] }, false],
  [
    "100 excluded CIDRs on each side and two allowed source CIDRs",
    { src_net: ["192.168.0.0/16", "11.0.0.0/8"], not_src_net: otherCidrs(100), not_dst_net: otherCidrs(100) },
    true,
  ],
  ["100 excluded IP sets, none matching", { not_src_ip_set_ids: setIds }, true],
  ["excluded IP sets, the last matching", { not_src_ip_set_ids: [...setIds, "s:ext"] }, false],
  ["3,000 excluded ports, none matching", { not_dst_ports: evenPorts }, true],
  ["excluded ports, the first matching", { not_dst_ports: [{ first: 80, last: 80 }, ...evenPorts] }, false],
];

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let running: KernelDataplane | undefined;
  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    await lab.serve("a", 80);
  });
  afterEach(() => running?.stop());
  after(() => lab.close());

  it("enforces a policy rule with more exclusions than fit in one nftables rule", async () => {
    running = startKernelDataplane();
    const pod = workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), tiers: [tier("default", [P])] });
    await running.send(...SETS, policy(P, []), pod, IN_SYNC);
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
    for (const [title, fields, passes] of cases) {
      await running.send(policy(P, [rule("log", fields), rule("allow", { protocol: { name: "tcp" }, ...fields })]));
      assert.equal(await lab.connect("ext", A, 80), passes ? "connected" : "timeout", title);
    }
  });
});
