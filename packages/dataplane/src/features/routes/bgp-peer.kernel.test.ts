import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const A6 = "fd65::2";
const PEERING = "10.0.0.9";
const PEERING6 = "fd00::9";
/** A CIDR that BIRD has learned from the workload. */
const LEARNED_CIDR = "10.99.0.0/24";

const CONFIG: ToDataplane = {
  msg: "GlobalBGPConfigUpdate",
  service_cluster_cidrs: [],
  service_external_cidrs: [],
  service_loadbalancer_cidrs: [],
  local_workload_peering_ip_v4: PEERING,
  local_workload_peering_ip_v6: PEERING6,
};

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const pod = (isPeer: boolean): ToDataplane =>
    workload("a", {
      ipv4_nets: [`${A}/32`],
      ipv6_nets: [`${A6}/128`],
      mac: lab.macOf("a"),
      ...(isPeer ? { local_bgp_peer: { bgp_peer_name: "p" } } : {}),
    });
  /** Returns the host-side veth's addresses, such as "10.0.0.9/32 link", except the IPv6 link-local address. */
  const addresses = (): string[] => {
    const [link] = JSON.parse(lab.run("ip -j addr show dev calia")) as [
      { addr_info: { local: string; prefixlen: number; scope: string; tentative?: boolean }[] },
    ];
    return link.addr_info
      .filter(({ local }) => !local.startsWith("fe80:"))
      .map(({ local, prefixlen, scope, tentative = false }) => `${local}/${prefixlen} ${scope}${tentative ? "?" : ""}`)
      .sort();
  };
  const BOTH = [`${PEERING}/32 link`, `${PEERING6}/128 global`];
  const hasBoth = (): boolean => addresses().join() === BOTH.join();

  before(() => {
    lab = new KernelLab();
    lab.addPod("a", A, A6);
    dataplane = startKernelDataplane();
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("adds the peering addresses to a BGP peer's interface and restores them when they are lost", async () => {
    await dataplane.send(CONFIG, pod(true), IN_SYNC);
    await waitFor("the peering addresses exist", hasBoth);
    lab.run(`ip addr del ${PEERING}/32 dev calia`);
    await waitFor("the deleted address is restored", hasBoth);
    assert.doesNotMatch(lab.run("ip -6 route show dev calia"), /fd00::9/, "the address has no prefix route");
    lab.run("ip link set calia down");
    await waitFor("the IPv6 address is removed from the down link", () => !addresses().join().includes(PEERING6));
    lab.run("ip link set calia up");
    await waitFor("the IPv6 address is restored", hasBoth);
  });

  it("removes peering addresses that are no longer configured at startup, and keeps foreign addresses", async () => {
    await dataplane.stop();
    lab.run("ip addr add 10.0.0.77/32 dev calia scope link");
    dataplane = startKernelDataplane();
    await dataplane.send(pod(true), IN_SYNC);
    await waitFor("the peering addresses are removed", () => addresses().join() === "10.0.0.77/32 link");
    await dataplane.stop();
    lab.run("ip addr del 10.0.0.77/32 dev calia");
    dataplane = startKernelDataplane();
    await dataplane.send(CONFIG, pod(true), IN_SYNC);
    await waitFor("the peering addresses are restored", hasBoth);
  });

  it("keeps the addresses and BIRD's route across a restart, until the workload stops peering", async () => {
    await dataplane.stop();
    lab.run(`ip route add ${LEARNED_CIDR} via ${A} dev calia onlink proto 12 metric 32`);
    const addressesBefore = lab.run("ip -o addr show dev calia");
    dataplane = startKernelDataplane();
    await dataplane.send(CONFIG, pod(true), IN_SYNC);
    await waitFor("the dataplane is in sync", () => dataplane.status()?.phase === "in-sync");
    assert.equal(lab.run("ip -o addr show dev calia"), addressesBefore);
    assert.match(lab.run("ip route show dev calia"), /10\.99\.0\.0\/24/);
    await dataplane.send(pod(false));
    await waitFor("the addresses are removed", () => addresses().length === 0);
    await waitFor("the learned route is removed", () => !lab.run("ip route show dev calia").includes("10.99.0.0/24"));
    // The kernel silently drops an interface's routes when its last address is removed.
    await waitFor(
      "the pod has its route and neighbor",
      () =>
        /10\.65\.0\.2/.test(lab.run("ip route show dev calia")) &&
        /PERMANENT/.test(lab.run(`ip neigh show ${A} dev calia`)),
    );
  });
});
