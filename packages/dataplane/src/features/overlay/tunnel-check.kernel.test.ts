import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test, type TestContext } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { clusterRoute, encapsulation, IN_SYNC, tunnelEndpoint, workload } from "../../testing/messages.ts";
import { MAC_A, VXLAN_ENABLED } from "../../testing/vxlan-fixture.ts";

const node = (hostname: string, ipv4_addr: string): ToDataplane => ({
  msg: "HostMetadataUpdate",
  hostname,
  ipv4_addr,
  ipv6_addr: "",
  asnumber: "",
});
const NODE = node("oak", "192.168.7.1/24");
const plainPool = (cidr: string): ToDataplane => ({
  msg: "IPAMPoolUpdate",
  id: cidr.replace("/", "-"),
  pool: { cidr, masquerade: false, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
});
const localVtep = (host: string): ToDataplane => tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, ${host}`);

function start(t: TestContext, settings: Readonly<Record<string, string>> = {}) {
  const { send, status, stop, warnings } = startKernelDataplane({ FelixHostname: "oak", ...settings });
  t.after(stop);
  const problems = (): string =>
    (status()?.protection.problems ?? [])
      .map(({ kind, message, remedy }) => `${kind}: ${message}. ${remedy}`)
      .join("\n");
  return { send, problems, warnings };
}

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();
  const exists = (device: string): boolean => spawnSync("ip", ["link", "show", device]).status === 0;

  test("reports each missing prerequisite of VXLAN until the device exists", options, async (t) => {
    const { send, problems } = start(t);
    await send(VXLAN_ENABLED, IN_SYNC);
    assert.equal(problems(), "", "a host with no Node and no pods needs no tunnel");
    await send(node("oak", ""));
    assert.match(
      problems(),
      /^TunnelUnavailable: VXLAN tunnel vxlan.calico .* Node oak has no IPv4 address.*InternalIP/,
    );
    await send(NODE);
    assert.match(problems(), /has no IPv4 tunnel address.*tunnelAddresses/);
    await send(localVtep("192.168.9.9"));
    assert.match(problems(), /no interface has the node address 192.168.9.9/);
    lab.run("ip link add rival type vxlan id 4096 dstport 4789");
    await send(localVtep("192.168.7.1"));
    assert.match(problems(), /EEXIST|exists/);
    assert.equal(exists("vxlan.calico"), false);
    lab.run("ip link del rival");
    await waitFor("the problem clears", () => problems() === "");
    assert.equal(exists("vxlan.calico"), true);
  });

  test("does not report remote nodes that are joining or broken", options, async (t) => {
    const { send, problems } = start(t);
    const joining = [node("elm", ""), clusterRoute("10.65.1.0/26", { dst_node_name: "elm" })];
    // The kernel refuses to replace a forwarding entry for a multicast MAC address.
    const broken = tunnelEndpoint("fir", "10.65.2.0, 01:00:5e:00:00:01, 192.168.7.3");
    await send(VXLAN_ENABLED, NODE, localVtep("192.168.7.1"), ...joining, broken, IN_SYNC);
    assert.equal(problems(), "");
  });

  test("needs no IPv6 tunnel on an IPv4 node until a pod has an IPv6 address", options, async (t) => {
    const { send, problems } = start(t);
    await send(encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true }), NODE, localVtep("192.168.7.1"), IN_SYNC);
    assert.equal(problems(), "");
    await send(workload("a", { ipv6_nets: ["fd65::1/128"] }));
    assert.match(problems(), /vxlan-v6.calico .* has no IPv6 address/);
  });

  test("reports IPIP without kernel support or a tunnel address, until it is disabled", options, async (t) => {
    const { send, problems } = start(t);
    await send(encapsulation({ ipip_enabled: true }), NODE, IN_SYNC);
    assert.match(problems(), exists("tunl0") ? /tunl0.*no IPv4 tunnel address/ : /tunl0.*modprobe ipip/);
    await send(encapsulation());
    assert.equal(problems(), "");
  });

  test(
    "reports a node address that the host loses, also after a restart, until the Node is corrected",
    options,
    async (t) => {
      lab.run("ip addr add 192.168.8.1/24 dev eth0");
      const stale = [VXLAN_ENABLED, node("oak", "192.168.8.1/24"), localVtep("192.168.8.1"), IN_SYNC];
      const report =
        /no interface has the node address 192.168.8.1.* annotation projectcalico.org\/IPv4Address of Node oak/;
      await t.test("while running", async (running) => {
        const { send, problems } = start(running);
        await send(...stale);
        assert.equal(problems(), "");
        lab.run("ip addr del 192.168.8.1/24 dev eth0");
        await waitFor("the problem appears", () => report.test(problems()));
      });
      const { send, problems } = start(t);
      await send(...stale);
      assert.match(problems(), report);
      await send(NODE, localVtep("192.168.7.1"));
      assert.equal(problems(), "");
    },
  );

  test("reports a stale address of either family if it programs unencapsulated routes", options, async (t) => {
    const { send, problems } = start(t, { ProgramClusterRoutes: "Enabled" });
    const pools = [plainPool("10.65.0.0/16"), plainPool("fd65::/64")];
    await send(encapsulation({ no_encap_needed: true }), ...pools, node("oak", "192.168.9.9/24"), IN_SYNC);
    assert.match(problems(), /^StaleNodeAddress: .* node address 192.168.9.9\. .*IPv4Address[^\n]*$/);
    await send({ ...NODE, ipv6_addr: "FD07:0::1/64" } as ToDataplane);
    assert.match(problems(), /^StaleNodeAddress: .* node address fd07::1\. .*IPv6Address[^\n]*$/);
    lab.run("ip addr add fd07::1/64 dev eth0 nodad");
    await waitFor("the problem clears", () => problems() === "");
  });

  test(
    "only warns about a foreign node address that a BGP daemon uses, and not at all for policy only",
    options,
    async (t) => {
      const { send, problems, warnings } = start(t);
      const count = (): number => warnings.filter((message) => message.includes("node address")).length;
      await send(encapsulation(), node("oak", "203.0.113.9/32"), IN_SYNC);
      assert.deepEqual([problems(), count()], ["", 0]);
      await send(plainPool("10.65.0.0/16"));
      await send(node("elm", "192.168.7.2/24"));
      assert.deepEqual([problems(), count()], ["", 1]);
    },
  );

  for (const type of ["IPIP", "WireGuard"])
    test(`reports a stale node address for ${type}, and only warns if NAT may explain it`, options, async (t) => {
      const { send, problems, warnings } = start(t, { WireguardEnabled: String(type === "WireGuard") });
      await send(encapsulation({ ipip_enabled: type === "IPIP" }), node("oak", "203.0.113.9/24"), IN_SYNC);
      assert.doesNotMatch(problems(), /node address/);
      assert.match(warnings.join(), /No interface has the node address/);
      await send(node("oak", "192.168.7.9/24"));
      assert.match(problems(), /^StaleNodeAddress: .* node address 192.168.7.9\. /m);
    });

  test("reports WireGuard without kernel support or a published key", options, async (t) => {
    const { send, problems } = start(t, { WireguardEnabled: "true" });
    await send(NODE, IN_SYNC);
    assert.match(
      problems(),
      exists("wireguard.cali") ? /not encrypted.*public key/ : /not encrypted.*modprobe wireguard/,
    );
  });
});
