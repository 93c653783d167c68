/** The flow record of a cluster without a StorageClass, from the install to the uninstall. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { FlowRecord } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { REPOSITORY } from "../harness/paths.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../harness/real-cluster/deadline.ts";
import { followGuide } from "../harness/real-cluster/guide.ts";
import { addNodes, installChart, skipWithoutRoot, waitForRollout } from "../harness/real-cluster/install.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { isolate } from "../harness/real-cluster/workloads.ts";
import { bulrushctl } from "./mistakes/clients.ts";
import type { Scenario } from "./scenario.ts";

const NAMESPACE = "--namespace=kube-system";
const DIRECTORY = "/var/lib/bulrush-flow-record";

/** Returns when the record began, which a new record cannot repeat. */
function recordStart(cluster: Cluster): Promise<number> {
  const read = async (): Promise<number> => {
    const { stdout } = await bulrushctl(cluster, "flows -A -o json");
    const { recordStartMs, nodes } = JSON.parse(stdout) as FlowRecord;
    assert.equal(nodes, cluster.nodes.length);
    return recordStartMs ?? assert.fail("The record has no start");
  };
  return waitFor("every node to have uploaded", read, CLUSTER_WAIT);
}

function nodeOf(cluster: Cluster, app: string): Promise<string> {
  return cluster.kubectl("get", "pods", NAMESPACE, `--selector=k8s-app=${app}`, "--output=jsonpath={..nodeName}");
}

async function replaceManager(cluster: Cluster): Promise<number> {
  const helm = (...args: string[]): Promise<string> => cluster.controlPlane.run(["helm", ...args, NAMESPACE, "--wait"]);
  const chart = join(REPOSITORY, "deploy/helm/bulrush");
  // As a new image would, this replaces the anchor together with the manager.
  const both = "--set=typha.tolerations[0].key=example.com/unused,typha.tolerations[0].operator=Exists";
  const replacements = {
    "a deleted pod": () => cluster.kubectl("delete", "pods", NAMESPACE, "--selector=k8s-app=bulrush-manager"),
    "an upgrade": () => helm("upgrade", "bulrush", chart, "--reset-then-reuse-values", both),
    "a rollback": () => helm("rollback", "bulrush", "1"),
  };
  const startMs = await recordStart(cluster);
  const node = await nodeOf(cluster, "bulrush-manager");
  for (const [cause, replace] of Object.entries(replacements)) {
    progress(`Replacing the manager on ${node} by ${cause}`);
    await replace();
    await waitForRollout(cluster);
    assert.equal(await nodeOf(cluster, "bulrush-manager"), node, cause);
    assert.equal(await recordStart(cluster), startMs, cause);
  }
  return Object.keys(replacements).length;
}

/** The record must not tie the manager to a node. */
async function drainManager(cluster: Cluster): Promise<void> {
  const node = await nodeOf(cluster, "bulrush-manager");
  progress(`Draining ${node}`);
  await cluster.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=3m");
  await waitForRollout(cluster);
  const next = await nodeOf(cluster, "bulrush-manager");
  assert.notEqual(next, node);
  const isFollowed = async (): Promise<boolean> => (await nodeOf(cluster, "bulrush-record-anchor")) === next;
  await waitFor("the anchor to follow the manager", isFollowed, CLUSTER_WAIT);
  await cluster.kubectl("uncordon", node);
}

/** A cordon evicts no anchor, so the manager must bring it along. */
async function moveManager(cluster: Cluster): Promise<void> {
  const node = await nodeOf(cluster, "bulrush-manager");
  progress(`Replacing the manager while ${node} is cordoned`);
  await cluster.kubectl("cordon", node);
  await cluster.kubectl("delete", "pods", NAMESPACE, "--selector=k8s-app=bulrush-manager");
  await waitForRollout(cluster);
  const next = await nodeOf(cluster, "bulrush-manager");
  await cluster.kubectl("uncordon", node);
  const isFollowed = async (): Promise<boolean> => (await nodeOf(cluster, "bulrush-record-anchor")) === next;
  await waitFor("the anchor to follow the manager", isFollowed, CLUSTER_WAIT);
  const { stdout } = await bulrushctl(cluster, "status");
  assert.ok(stdout.includes(`SQLite on ${next} (no volume)`), stdout);
  assert.match(stdout, new RegExp(`The manager left node ${node} `));
}

async function uninstall(cluster: Cluster): Promise<void> {
  await cluster.apply(isolate("nobody"));
  const annotations = (): Promise<string> =>
    cluster.kubectl("get", "networkpolicies.networking.k8s.io/nobody", "--output=jsonpath={.metadata.annotations}");
  await waitFor("the policy's status", async () => assert.match(await annotations(), /Enforced/), CLUSTER_WAIT);
  await followGuide(cluster, "uninstall");
  assert.doesNotMatch(await annotations(), /Enforced/);
  for (const { sandbox } of cluster.nodes) assert.equal(await sandbox.shell(`ls -A ${DIRECTORY}`), "");
}

export const recordOnNode: Scenario = {
  name: "record-on-node",
  summary: "Without a StorageClass, the flow record survives an upgrade and a rollback, and an uninstall deletes it",
  outsideLab: true,
  skip: skipWithoutRoot,
  run: () =>
    withCluster(async (cluster) => {
      await addNodes(cluster, "ptp", 2);
      await installChart(cluster, "ptp");
      const replacements = await replaceManager(cluster);
      await moveManager(cluster);
      await drainManager(cluster);
      await uninstall(cluster);
      return { replacements };
    }),
};
