/** The stages of `real-cluster` in which a node beside another pod network reboots, with the chart's default values. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { EARLIER } from "../harness/earlier-release.ts";
import { REPOSITORY } from "../harness/paths.ts";
import { CONTROL_PLANE } from "../harness/real-cluster/addresses.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../harness/real-cluster/deadline.ts";
import { expectGate, expectPodsAfterReboot, hasGate, whileBulrushIsDown } from "../harness/real-cluster/gate.ts";
import { followGuide, USE_CTL } from "../harness/real-cluster/guide.ts";
import { buildEarlierRelease, REGISTRY, TYPHA_IMAGE } from "../harness/real-cluster/images.ts";
import { waitForRollout } from "../harness/real-cluster/install.ts";
import { isolate, pod } from "../harness/real-cluster/workloads.ts";

const NAMESPACE = "--namespace=kube-system";
const PORT = 8091;
/** Counts the datagrams that reach the control plane, which no reboot affects. */
const COUNTER = `table inet rebooted { chain input { type filter hook input priority 0; udp dport ${PORT} counter drop; }; }`;
/** Each datagram has its own socket, so that each is a new connection. */
const SENDER = `setInterval(() => {
  const socket = dgram.createSocket("udp4");
  socket.send("x", ${PORT}, "${CONTROL_PLANE[0]}", () => socket.close(() => console.log("sent")));
}, 50)`;

/** Checks that a cluster without policy has no gate, and that a rebooted node runs pods while Bulrush is down. */
export async function rebootWithoutPolicy(cluster: Cluster): Promise<void> {
  await cluster.kubectl("delete", "networkpolicies.networking.k8s.io", "--all", "--all-namespaces");
  await expectGate(cluster, false);
  await whileBulrushIsDown(cluster, () => expectPodsAfterReboot(cluster, cluster.node("node-1")));
}

/**
 * Reboots a node whose agent then stays down until the gate has refused a pod. That pod sends datagrams from the moment
 * it starts, and a policy denies them. None may arrive.
 */
export async function rebootWithLateAgent(cluster: Cluster): Promise<void> {
  progress("Rebooting node-1 under a deny policy, with an agent that starts late");
  const { controlPlane } = cluster;
  const node = cluster.node("node-1");
  const received = async (): Promise<number> =>
    Number(/packets (\d+)/.exec(await controlPlane.shell("nft list table inet rebooted"))?.[1]);
  await controlPlane.run(["nft", COUNTER]);
  await cluster.apply(pod("sender", node.name, { image: TYPHA_IMAGE, command: ["node", "-e", SENDER] }));
  await waitFor("a datagram to arrive without a policy", async () => (await received()) > 0, CLUSTER_WAIT);

  controlPlane.write("sender.json", isolate("sender"));
  await controlPlane.shell(`${USE_CTL}; kubectl apply -f sender.json; bulrushctl wait -f sender.json`);
  for (const each of cluster.nodes)
    assert(await hasGate(each), `${each.name} acknowledged the policy without the gate`);
  const before = await received();
  await whileBulrushIsDown(cluster, async () => {
    await cluster.reboot(node);
    const events = ["get", "events", "--field-selector=involvedObject.name=sender"];
    await waitFor(
      "the gate to refuse the pod",
      async () => assert.match(await cluster.kubectl(...events), /policy is not enforced on this node yet/),
      CLUSTER_WAIT,
    );
  });
  await waitFor(
    "the sender to run again",
    async () => {
      assert.equal(await cluster.kubectl("get", "pod/sender", "--output=jsonpath={..restartCount}"), "1");
      assert.match(await cluster.kubectl("logs", "sender"), /(sent\n){40}/);
    },
    CLUSTER_WAIT,
  );
  assert.equal(await received(), before, "A denied packet passed");

  await cluster.kubectl("delete", "networkpolicy/sender");
  await waitFor("a datagram to arrive again", async () => (await received()) > before, CLUSTER_WAIT);
  await cluster.kubectl("delete", "pod/sender");
  await controlPlane.shell("nft delete table inet rebooted");
}

/**
 * Installs the earlier release, upgrades it, and rolls it back under a policy. The node must reboot and run pods after
 * the rollback, and again after an uninstall of the current release.
 */
export async function rebootAfterRollback(cluster: Cluster): Promise<void> {
  const helm = (...args: string[]): Promise<string> => cluster.controlPlane.run(["helm", NAMESPACE, ...args, "--wait"]);
  const node = cluster.node("node-1");
  const earlier = await buildEarlierRelease();
  for (const archive of earlier.archives) await cluster.importImage(archive);
  progress(`Installing version ${EARLIER.version}`);
  await helm("install", "bulrush", earlier.chart, `--set=image.repository=${earlier.repository}`);
  await cluster.apply(isolate("nobody"));
  const upgrade = async (): Promise<void> => {
    progress("Upgrading");
    await helm("upgrade", "bulrush", join(REPOSITORY, "deploy/helm/bulrush"), `--set=image.repository=${REGISTRY}`);
    await waitForRollout(cluster);
    await expectGate(cluster, true);
  };

  await upgrade();
  progress("Rolling back");
  await helm("rollback", "bulrush", "1");
  await waitForRollout(cluster);
  await expectPodsAfterReboot(cluster, node);

  await upgrade();
  await followGuide(cluster, "uninstall");
  await expectPodsAfterReboot(cluster, node);
}
