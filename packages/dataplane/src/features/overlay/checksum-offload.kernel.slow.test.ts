import assert from "node:assert/strict";
import { test } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { encapsulation, IN_SYNC, tunnelEndpoint } from "../../testing/messages.ts";
import { MAC_A, MAC_B } from "../../testing/vxlan-fixture.ts";

const DEVICES = ["vxlan.calico", "vxlan-v6.calico", "eth0"];
const MESSAGES = [
  encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }),
  tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, 192.168.7.1`, `fd65::, ${MAC_B}, fd07::1`),
  IN_SYNC,
];

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();
  lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
  const offload = (): string =>
    DEVICES.map((device) => /tx-checksum-ip-generic: (\w+)/.exec(lab.run(`ethtool -k ${device}`))?.[1]).join();

  for (const override of ["", "ChecksumOffloadBroken=false", "MASQFullyRandom=true,ChecksumOffloadBroken="])
    test(`leaves checksum offload on with the override "${override}"`, options, async (t) => {
      const { send, stop } = startKernelDataplane({ FelixHostname: "oak", FeatureDetectOverride: override });
      t.after(stop);
      await send(...MESSAGES);
      assert.equal(offload(), "on,on,on");
    });

  test("keeps checksum offload off on the VXLAN devices with ChecksumOffloadBroken=true", options, async (t) => {
    const FeatureDetectOverride = "SNATFullyRandom=false,ChecksumOffloadBroken=true";
    const { send, stop } = startKernelDataplane({ FelixHostname: "oak", FeatureDetectOverride });
    t.after(stop);
    await send(...MESSAGES);
    assert.equal(offload(), "off,off,on");
    lab.run("ethtool -K vxlan.calico tx on");
    await waitFor("the change is reverted", () => offload() === "off,off,on");
    lab.run("ip link del vxlan-v6.calico");
    await waitFor("the device is recreated", () => lab.run("ip -br link").includes("vxlan-v6.calico"));
    await waitFor("the new device has no offload", () => offload() === "off,off,on");
  });
});
