import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

const VPN_PEER = "100.64.0.2";

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();
  const start = async (t: TestContext, settings: Record<string, string>) => {
    const dataplane = startKernelDataplane(settings);
    t.after(dataplane.stop);
    const pod = workload("a", { ipv4_nets: ["10.65.0.1/32"], profile_ids: ["out"] });
    await dataplane.send(profile("out", [], [rule("allow")]), pod, IN_SYNC);
    return dataplane;
  };

  before(async () => {
    lab.addPod("a", "10.65.0.1");
    // Like Tailscale, a VPN routes its peers through table 52, except for packets with the mark 0x80000.
    lab.run(`ip -n ext addr add ${VPN_PEER}/32 dev eth0`);
    lab.run(`ip route add ${VPN_PEER} via 192.168.7.2 table 52`);
    lab.run("ip rule add pref 5210 fwmark 0x80000/0xff0000 lookup main");
    lab.run("ip rule add pref 5250 fwmark 0x80000/0xff0000 unreachable");
    lab.run("ip rule add pref 5270 table 52");
    await lab.serve("ext", 80);
  });
  after(() => lab.close());

  for (const [settings, overlaps] of [
    [{}, false],
    [{ IptablesMarkMask: "0xffff0000" }, true],
    [{ IptablesMarkMask: "0xffff0000", NftablesMarkMask: "0xff000000" }, false],
  ] as const)
    test(
      `a pod reaches a VPN peer, with ${overlaps ? "a" : "no"} mark overlap, with ${JSON.stringify(settings)}`,
      options,
      async (t) => {
        const { status } = await start(t, settings);
        assert.equal(await lab.connect("a", VPN_PEER, 80), "connected");
        assert.deepEqual(
          status()?.notices?.map(({ kind, subject }) => `${kind} ${subject}`) ?? [],
          overlaps ? ["MarkOverlap ip rule 5210"] : [],
        );
      },
    );

  test("rejects denied connections with IptablesFilterDenyAction=Reject", options, async (t) => {
    await lab.serve("a", 80);
    await start(t, { IptablesFilterDenyAction: "Reject" });
    assert.equal(await lab.connect("ext", "10.65.0.1", 80), "refused");
  });
});
