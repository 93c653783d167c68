import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

/** Interface name suffixes with unusual characters. With "cali", the first reaches the maximum length (IFNAMSIZ). */
const NAMES = ["0123456.9ab", "-x_y", "1"] as const;
const P = policyId("np/default/p");

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const addressOf = (i: number): string => `10.65.0.${i + 2}`;
  const pod = (name: string, i: number, interfaceName = `cali${name}`) =>
    workload(name, {
      name: interfaceName,
      ipv4_nets: [`${addressOf(i)}/32`],
      mac: lab.macOf(name),
      profile_ids: ["open"],
      tiers: [tier("default", [P])],
    });

  before(async () => {
    lab = new KernelLab();
    for (const [i, name] of NAMES.entries()) {
      lab.addPod(name, addressOf(i));
      await lab.serve(name, 80, 81);
    }
    dataplane = startKernelDataplane();
    const web = rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 80 }] });
    const pods = NAMES.map((name, i) => pod(name, i));
    await dataplane.send(policy(P, [web]), profile("open", [], [rule("allow")]), ...pods, IN_SYNC);
    const routes = (): string => lab.run("ip route");
    await waitFor("pods have routes", () => NAMES.every((_, i) => routes().includes(`${addressOf(i)} dev cali`)));
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  for (const [i, name] of NAMES.entries())
    it(`programs the policy, route and sysctls of a workload on cali${name}`, async () => {
      assert.equal(await lab.connect("ext", addressOf(i), 80), "connected");
      assert.equal(await lab.connect("ext", addressOf(i), 81), "timeout");
      assert.equal(lab.run(`cat /proc/sys/net/ipv4/conf/cali${name}/proxy_arp`), "1\n");
    });

  it("nft can parse its own listing of rules with unusual interface names", () => {
    for (const family of ["ip", "ip6"]) lab.run("nft -c -f -", lab.run(`nft list table ${family} calico`));
  });

  it("an interface that is renamed together with its endpoint keeps its policy under the new name", async () => {
    const index = NAMES.length - 1;
    const name = NAMES[index] ?? assert.fail();
    lab.run(`ip link set cali${name} down`);
    lab.run(`ip link set cali${name} name calinew`);
    lab.run("ip link set calinew up");
    await dataplane.send(pod(name, index, "calinew"));
    await waitFor("the route uses the new interface name", () =>
      lab.run("ip route").includes(`${addressOf(index)} dev calinew`),
    );
    await waitFor("the pod is reachable", async () => (await lab.connect("ext", addressOf(index), 80)) === "connected");
    assert.equal(await lab.connect("ext", addressOf(index), 81), "timeout");
  });
});
