import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { encapsulation, IN_SYNC, tunnelEndpoint } from "../../testing/messages.ts";
import { ELM, ELM_BLOCK, MAC_A, MAC_B, VXLAN_ENABLED } from "../../testing/vxlan-fixture.ts";

const DUAL_STACK = encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true });

/** Returns the messages that give this node its addresses. */
const nodeAt = (v4: string, v6 = ""): ToDataplane[] => [
  { msg: "HostMetadataUpdate", hostname: "oak", ipv4_addr: v4, ipv6_addr: v6, asnumber: "" },
  tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, ${v4}`, v6 ? `fd65::1, ${MAC_B}, ${v6}` : undefined),
];

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();

  /** Starts a dataplane on a host with eth0 (MTU 1500) and wg0 (MTU 1420). */
  function start(t: TestContext, settings: Readonly<Record<string, string>> = {}) {
    lab.run("ip link add wg0 mtu 1420 up type veth peer name wire");
    lab.run("ip link set wire up");
    lab.run("ip addr add 172.16.0.1/24 dev wg0");
    lab.run("ip addr add fd16::1/64 dev wg0 nodad");
    const directory = mkdtempSync(join(tmpdir(), "underlay-"));
    const MTUFile = join(directory, "mtu");
    const { kernel, send, status, stop, warnings } = startKernelDataplane({
      FelixHostname: "oak",
      MTUFile,
      ...settings,
    });
    t.after(async () => {
      await stop();
      lab.run("ip link del wg0");
      rmSync(directory, { recursive: true });
    });
    const mtuOf = (device: string) => kernel.routes.links().find(({ name }) => name === device)?.mtu;
    const problems = () => (status()?.protection.problems ?? []).map(({ message }) => message).join("\n");
    const routeMtu = () => Number(/mtu (\d+)/.exec(lab.run("ip route show 10.65.1.0/26"))?.[1]);
    /** Waits until the IPv4 tunnel, the route through it and the MTU file have these values. */
    const settlesAt = (mtu: number, podMtu = mtu) =>
      waitFor(
        `MTU ${mtu}`,
        () => mtuOf("vxlan.calico") === mtu && routeMtu() === mtu && readFileSync(MTUFile, "utf8") === String(podMtu),
      );
    return { mtuOf, problems, send, settlesAt, warnings };
  }

  test("follows the MTU of the device that has the node's address, whatever its name", options, async (t) => {
    const { problems, send, settlesAt } = start(t);
    await send(VXLAN_ENABLED, ...nodeAt("172.16.0.1"), ELM, ELM_BLOCK, IN_SYNC);
    await settlesAt(1370);
    assert.equal(problems(), "");
    lab.run("ip link set wg0 mtu 9000");
    await settlesAt(8950);
    lab.run("ip link set wg0 mtu 1280");
    await settlesAt(1230);
    await send(...nodeAt("192.168.7.1"));
    await settlesAt(1450);
    assert.equal(problems(), "");
  });

  test("uses the lowest MTU of the uplinks if the node's address is on the loopback device", options, async (t) => {
    const { send, settlesAt } = start(t);
    lab.run("ip addr add 172.31.0.1/32 dev lo");
    await send(VXLAN_ENABLED, ...nodeAt("172.31.0.1"), ELM, ELM_BLOCK, IN_SYNC);
    await settlesAt(1450);
    lab.run("ip route add default nexthop via 192.168.7.2 nexthop via 172.16.0.2");
    await settlesAt(1370);
    lab.run("ip route del default");
    await settlesAt(1450);
  });

  test("reports a configured MTU that the kernel refuses, and uses the nearest valid one", options, async (t) => {
    const { problems, send, settlesAt, warnings } = start(t, { VXLANMTU: "1450" });
    await send(VXLAN_ENABLED, ...nodeAt("172.16.0.1"), ELM, ELM_BLOCK, IN_SYNC);
    await settlesAt(1370);
    assert.match(problems(), /vxlan.calico has an unusable MTU: VXLANMTU is 1450, .* 68 to 1370 on wg0$/);
    lab.run("ip link set wg0 mtu 1500");
    await settlesAt(1450);
    await waitFor("the problem clears", () => problems() === "");
    assert.deepEqual(warnings, []);
  });

  test("keeps IPv6 at an MTU of 1280, and reports an underlay that cannot carry that", options, async (t) => {
    const { mtuOf, problems, send, settlesAt, warnings } = start(t);
    await send(DUAL_STACK, ...nodeAt("192.168.7.1", "fd16::1"), ELM, ELM_BLOCK, IN_SYNC);
    await settlesAt(1450, 1350);
    assert.deepEqual([mtuOf("vxlan-v6.calico"), problems()], [1350, ""]);
    lab.run("ip link set wg0 mtu 1300");
    await settlesAt(1450, 1280);
    await waitFor("the problem appears", () => /vxlan-v6.* underlay MTU of 1350, but has 1300/.test(problems()));
    assert.match(lab.run("ip addr show vxlan-v6.calico"), /mtu 1280 .* inet6 fd65::1/s);
    assert.deepEqual(warnings, []);
  });
});
