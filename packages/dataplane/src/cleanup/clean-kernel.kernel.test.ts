import assert from "node:assert/strict";
import { test } from "node:test";
import { messageOf } from "@bulrush/base";
import { kernelTests } from "@bulrush/testkit";
import { testConfig } from "../testing/config.ts";
import { KernelLab } from "../testing/kernel-lab.ts";
import { cleanKernel } from "./clean-kernel.ts";

const LISTINGS = [
  "nft list tables",
  "ip -4 route show table all",
  "ip -6 route show table 1",
  "ip -details link show type bridge",
  "ip -4 rule",
  "ip -6 rule",
  "ip -o -4 address",
  "ip -4 neighbor show nud permanent",
];

const PRESERVED = [
  "ip link add cni0 type bridge",
  "ip link add docker0 type bridge nf_call_iptables 1 nf_call_ip6tables 1",
  "nft add table ip calicoish",
  "ip route replace 10.65.0.2 dev calia",
  "ip route add 10.0.99.0/24 via 10.65.0.2 dev calia proto bird",
  "ip neighbor replace 10.65.0.2 dev calia lladdr 02:00:00:00:00:02",
  "ip route add throw 10.70.0.0/24 table 1 proto static",
  "ip -6 route add throw fd70::/64 table 1 proto static",
  "ip rule add priority 99 not fwmark 0x1/0x1 table 1",
];

/**
 * Commands that create objects for cleanup to remove: pod bridge options, WireGuard routing and a standby table. The
 * end-to-end test covers the other object types.
 */
const REMOVED = [
  "nft add table bridge calico-bridge",
  "ip link set cni0 type bridge nf_call_iptables 1 nf_call_ip6tables 1 no_linklocal_learn 1",
  "nft add table ip6 calico-standby",
  "ip route add throw 10.71.0.0/24 table 1 proto 80",
  "ip -6 route add throw fd71::/64 table 1 proto 80",
  "ip -4 rule add priority 99 not fwmark 0x100000/0x100000 table 1 protocol 80",
  "ip -6 rule add priority 99 not fwmark 0x100000/0x100000 table 1 protocol 80",
];

kernelTests(import.meta.filename, () => {
  test("removes bridge options and routing rules, and keeps the pod's routes", {
    timeout: 60_000,
  }, (t) => {
    const lab = new KernelLab();
    t.after(() => lab.close());
    lab.addPod("a", "10.65.0.2", "fd65::2");
    const list = (): string[] => LISTINGS.map((command) => lab.run(command));
    for (const command of PRESERVED) lab.run(command);
    const before = list();
    for (const command of REMOVED) lab.run(command);

    const failures: string[] = [];
    cleanKernel(testConfig(), {
      removed: () => {},
      failed: (item, error) => failures.push(`${item}: ${messageOf(error)}`),
    });
    assert.deepEqual(failures, []);
    assert.deepEqual(list(), before);
  });
});
