/** An install on a cluster whose default StorageClass never provisions a volume. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "../../harness/real-cluster/deadline.ts";
import { followGuide, USE_CTL } from "../../harness/real-cluster/guide.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { expectEnforcement, expectNoLeftovers, expectWebhook, NAMESPACE } from "./checks.ts";

/**
 * Helm's wait times out, so its post-install hooks do not run. Policy and the webhook must work regardless, `status` must
 * give the remedy, and an uninstall must leave only the claim. A second install then follows the remedy.
 */
export async function installWithoutVolume(cluster: Cluster, node: ClusterNode): Promise<void> {
  const metadata = { name: "broken", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } };
  await cluster.apply({
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata,
    provisioner: "example.com/x",
  });
  const rollOut = (name: string) =>
    cluster.kubectl("rollout", "status", NAMESPACE, `--timeout=${DEADLINE_SECONDS}s`, name);
  const status = (): Promise<string> => cluster.controlPlane.shell(`${USE_CTL}; bulrushctl status 2>&1 || true`);

  // The timeout also applies to the initialize hook, which must finish.
  await assert.rejects(followGuide(cluster, "install", { flags: "--timeout 90s" }), /deadline exceeded|timed out/);
  await rollOut("deployment/calico-typha");
  await rollOut("daemonset/bulrush-agent");
  await expectWebhook(cluster);
  await expectEnforcement(cluster, node);
  const remedy = /manager\.storage\.type=node/;
  await waitFor("status to give the remedy", async () => assert.match(await status(), remedy), CLUSTER_WAIT);
  assert.match(await status(), /Bulrush is unhealthy[^]*ManagerDown/);
  await followGuide(cluster, "uninstall");
  await expectNoLeftovers(cluster, node);
  await cluster.kubectl("get", NAMESPACE, "pvc/bulrush-manager");

  await followGuide(cluster, "install", { flags: "--wait=hookOnly" });
  await followGuide(cluster, "storage-node");
  await rollOut("deployment/bulrush-manager");
  await waitFor("status to be healthy", async () => assert.match(await status(), /Bulrush is healthy/), CLUSTER_WAIT);
  await followGuide(cluster, "uninstall");
  await cluster.kubectl("delete", "storageclass/broken");
}
