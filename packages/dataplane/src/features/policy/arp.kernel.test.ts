import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, workload } from "../../testing/messages.ts";

const OWN = "10.65.0.2";
const OTHER = "10.65.0.3";

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  /** Returns the pod's neighbor entry for the address. The entry has a MAC address once an ARP reply has arrived. */
  const neighborEntry = (address: string): string => lab.run(`ip -n a neigh show ${address}`);
  const triggerArpRequest = (address: string): void => {
    lab.run("ip -n a neigh flush dev eth0");
    execFileSync("ip", ["netns", "exec", "a", "bash", "--norc", "-c", `echo x > /dev/udp/${address}/9`]);
  };

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", "10.65.0.9");
    // With a default route and no workload routes, proxy ARP on the host replies for every address.
    lab.run("ip route add default via 192.168.7.2 dev eth0");
    lab.run(`ip -n a route add 10.65.0.0/24 dev eth0`);
    dataplane = startKernelDataplane({ RouteSyncDisabled: "true" });
    const pod = workload("a", { ipv4_nets: [`${OWN}/32`], mac: lab.macOf("a") });
    await dataplane.send(pod, IN_SYNC);
    await waitFor("proxy ARP is enabled", () => lab.run("cat /proc/sys/net/ipv4/conf/calia/proxy_arp") === "1\n");
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("replies to ARP requests for other addresses but not for the workload's own", async () => {
    triggerArpRequest(OTHER);
    await waitFor("the host replies for another address", () =>
      neighborEntry(OTHER).includes("lladdr ee:ee:ee:ee:ee:ee"),
    );
    const dropped = (): bigint => {
      const chain = dataplane.kernel.nft.readTable("arp", "calico-arp")?.chains.get("filter-cali-arp-calia");
      return chain?.rules[0]?.counter?.packets ?? 0n;
    };
    triggerArpRequest(OWN);
    await waitFor("the ARP reply for the pod's own address is dropped", () => dropped() > 0n);
    assert.doesNotMatch(neighborEntry(OWN), /lladdr/);
  });
});
