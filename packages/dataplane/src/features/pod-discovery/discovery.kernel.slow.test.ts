import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { CniLab, SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { assertPaths, cniPod } from "../../testing/cni-suite.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

kernelTests(import.meta.filename, () => {
  void describe("pod discovery when addresses do not come from the Node's pod CIDRs", {
    skip: SKIP_WITHOUT_CNI,
  }, () => {
    let lab: CniLab;
    let dataplane: KernelDataplane;
    const waitUntilBlocked = (veth: string) =>
      waitFor(`${veth} is a pod interface`, () => lab.run("nft list sets ip").includes(veth));
    /** Attaches a pod as the AWS VPC CNI does. */
    const attachAws = (pod: string, veth: string, address: string): void => {
      lab.addPod(pod, address);
      lab.run(`ip link set cali${pod} down`);
      lab.run(`ip link set cali${pod} name ${veth} up`);
      lab.run(`ip route add ${address} dev ${veth}`);
    };

    before(async () => {
      lab = new CniLab();
      await lab.serve("ext", 80);
      dataplane = startKernelDataplane({ FelixHostname: "node" });
      await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), profile("isolated", [], []), IN_SYNC);
    });
    after(async () => {
      lab.close();
      await dataplane.stop();
    });

    void test("blocks an AWS veth until its endpoint arrives, then applies the policy", async () => {
      attachAws("aws", "eni0123456789a", "10.65.1.2");
      await waitUntilBlocked("eni0123456789a");
      await assertPaths(lab, { closed: [["aws", ["192.168.7.2"]]] });
      await dataplane.send(
        workload("aws", { name: "cali0123456789a", ipv4_nets: ["10.65.1.2/32"], profile_ids: ["open"] }),
      );
      await assertPaths(lab, { open: [["aws", ["192.168.7.2"]]] });
    });

    void test("binds an endpoint that was declared before its interface", async () => {
      await dataplane.send(cniPod("first", 2, "isolated"));
      assert.equal(dataplane.status()?.protection.problems.length, 1);
      lab.attach("ptp", "first", 2);
      await waitFor("the pod is protected", () => dataplane.status()?.protection.problems.length === 0);
      await assertPaths(lab, { closed: [["first", ["192.168.7.2", "fd07::2"]]] });
    });

    void test("blocks a ptp veth that has the gateway address of a known pod", async () => {
      await waitUntilBlocked(lab.attach("ptp", "second", 3));
      await assertPaths(lab, { closed: [["second", ["192.168.7.2", "fd07::2"]]] });
    });

    void test("drops a spoofed source from a routed veth", async () => {
      await dataplane.send(cniPod("second", 3, "open"));
      lab.run("ip -n second addr add 10.65.1.2/32 dev eth0");
      const server = await lab.openUdpSocket("ext", "192.168.7.2", 53);
      (await lab.openUdpSocket("second", "10.65.1.2", 5000)).send("192.168.7.2", 53, "spoofed");
      (await lab.openUdpSocket("second", "10.65.0.3", 5000)).send("192.168.7.2", 53, "genuine");
      assert.equal(await server.receive(), "genuine");
    });

    void test("forwards to a remote pod that has an address from this Node's pod CIDR", async () => {
      lab.run("ip -n ext addr add 10.77.0.9/32 dev lo");
      await dataplane.send({
        msg: "HostMetadataUpdate",
        hostname: "node",
        ipv4_addr: "",
        ipv6_addr: "",
        asnumber: "",
        pod_cidrs: ["10.77.0.0/24"],
      });
      await assertPaths(lab, { open: [["aws", ["10.77.0.9"]]] });
    });
  });
});
