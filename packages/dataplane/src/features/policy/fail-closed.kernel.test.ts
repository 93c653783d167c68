import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const HOST6 = "fd07::1";
const EXT = "192.168.7.2";
const EXT6 = "fd07::2";
const Q = policyId("gnp/q");
const TCP = { name: "tcp" } as const;

/** Tests the traffic that is exempt from host endpoint policy, and the isolation of admin-down workloads. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const pod = (state: string): ToDataplane =>
    workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), profile_ids: ["open"], state });

  before(async () => {
    lab = new KernelLab();
    lab.addIpv6(HOST6, EXT6, "fd65::/64");
    lab.addPod("a", A);
    dataplane = startKernelDataplane();
    await Promise.all([lab.serve("a", 80), lab.serve("ext", 81), lab.serve(undefined, 7000)]);
    await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), pod("active"), IN_SYNC);
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("allows neighbor discovery in both directions on a host endpoint that allows only one port", async () => {
    const ports = (port: number) => ({ protocol: TCP, dst_ports: [{ first: port, last: port }] });
    await dataplane.send(
      policy(Q, [rule("allow", ports(7000))], [rule("allow", ports(81))]),
      hostEndpoint("eth0", { name: "eth0", tiers: [tier("default", [Q], [Q])] }),
    );
    const flushNeighbors = (): void => {
      lab.run("ip -6 neigh flush dev eth0");
      lab.run("ip -n ext -6 neigh flush dev eth0");
    };
    flushNeighbors();
    assert.equal(await lab.connect("ext", HOST6, 7000), "connected");
    flushNeighbors();
    assert.equal(await lab.connect(undefined, EXT6, 81), "connected");
    assert.equal(await lab.connect(undefined, EXT6, 82), "timeout");
    await dataplane.send({ msg: "HostEndpointRemove", id: "eth0" });
  });

  for (const hasHostEndpoint of [false, true])
    it(`blocks established flows of an admin-down workload, ${hasHostEndpoint ? "with" : "without"} a host endpoint`, async () => {
      if (hasHostEndpoint)
        await dataplane.send(hostEndpoint("eth0", { name: "eth0", forward_tiers: [tier("default", [Q], [Q])] }));
      await dataplane.send(policy(Q, [rule("allow")], [rule("allow")]), pod("active"));
      const inbound = await lab.openConnection("ext", A, 80);
      const outbound = await lab.openConnection("a", EXT, 81);
      assert.deepEqual([await inbound("one"), await outbound("one")], ["one", "one"]);
      await dataplane.send(pod("inactive"));
      assert.deepEqual([await inbound("two"), await outbound("two")], ["", ""]);
      await dataplane.send(pod("active"));
    });
});
