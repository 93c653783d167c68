/** Deploys the chart as Argo CD does: `helm template` without access to the cluster, and `kubectl apply` in phases. */
import assert from "node:assert/strict";
import { progress } from "@bulrush/testkit/tools/cache";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { REGISTRY } from "../../harness/real-cluster/images.ts";
import { BULRUSH_PODS, waitForRollout } from "../../harness/real-cluster/install.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { parseObjects, template } from "../../tests/deploy/chart.ts";
import { expectEnforcement, expectNoLeftovers, expectWebhook, NAMESPACE } from "./checks.ts";

/** The hooks that Argo CD maps to each of its phases. It ignores the others, such as `test`. */
const PHASES = {
  PreSync: ["pre-install", "pre-upgrade"],
  Sync: [""],
  /** These run during the Sync phase, before its objects are healthy. */
  SyncHooks: ["Sync"],
  PostDelete: ["post-delete"],
};

type Render = (phase: keyof typeof PHASES) => KubeObject[];

async function render(): Promise<Render> {
  const rendered = parseObjects(await template([`--set=image.repository=${REGISTRY}`]));
  // Argo CD leaves these out of every sync.
  const objects = rendered.filter(({ kind }) => !["Lease", "Event"].includes(kind));
  return (phase) =>
    objects.filter(({ metadata }) => {
      const annotations = (metadata["annotations"] ?? {}) as Record<string, string>;
      const hooks = annotations["argocd.argoproj.io/hook"] ?? annotations["helm.sh/hook"] ?? "";
      return hooks.split(",").some((hook) => PHASES[phase].includes(hook));
    });
}

function kubectlOn(cluster: Cluster, verb: string, items: readonly KubeObject[]): Promise<string> {
  const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  return cluster.controlPlane.run(["kubectl", verb, "-f", "-"], list);
}

async function runHooks(cluster: Cluster, hooks: readonly KubeObject[]): Promise<void> {
  const jobs = hooks.filter(({ kind }) => kind === "Job");
  await cluster.apply(...hooks.filter((hook) => !jobs.includes(hook)), ...jobs);
  // A hook that rotates the certificates waits 210 s for the kubelets.
  for (const { metadata } of jobs)
    await cluster.kubectl("wait", "--for=condition=Complete", "--timeout=5m", NAMESPACE, `job/${metadata.name}`);
}

async function sync(cluster: Cluster): Promise<void> {
  const objectsOf = await render();
  await runHooks(cluster, objectsOf("PreSync"));
  await cluster.apply(...objectsOf("Sync"));
  await runHooks(cluster, objectsOf("SyncHooks"));
  await waitForRollout(cluster);
  await kubectlOn(cluster, "delete", [...objectsOf("PreSync"), ...objectsOf("SyncHooks")]);
}

/** Syncs two renders of the defaults, rotates everything with a third, and deletes the application. */
export async function deployWithRenders(cluster: Cluster, node: ClusterNode): Promise<void> {
  const secrets = (): Promise<string> => cluster.kubectl("get", NAMESPACE, "secrets", "--output=jsonpath={..data}");
  const pods = (): Promise<string> =>
    cluster.kubectl("get", "pods", ...BULRUSH_PODS, "--output=jsonpath={..metadata.name} {..restartCount}");

  progress("Syncing the first render");
  await sync(cluster);
  await expectWebhook(cluster);
  await cluster.wait("create", NAMESPACE, "lease/bulrush-leader");
  const before = [await secrets(), await pods()];

  progress("Syncing the second render");
  // kubectl exits with 1 if there is a difference, which Argo CD would show as OutOfSync.
  await kubectlOn(cluster, "diff", (await render())("Sync"));
  await sync(cluster);
  assert.deepEqual([await secrets(), await pods()], before);
  await expectWebhook(cluster);
  await expectEnforcement(cluster, node);

  progress("Rotating the certificates and the token");
  await cluster.kubectl("delete", NAMESPACE, "secrets", "typha-certs", "typha-webhook-certs", "typha-webhook-token");
  await sync(cluster);
  assert.notEqual(await secrets(), before[0]);
  // A change of a pod makes the kubelet update its files now. A new agent must connect with the new certificate.
  await cluster.kubectl("annotate", "pods", ...BULRUSH_PODS, "rotated=true");
  await cluster.kubectl("delete", "pods", NAMESPACE, "--selector=k8s-app=bulrush-agent");
  await expectWebhook(cluster);
  await waitForRollout(cluster);
  await expectEnforcement(cluster, node);

  progress("Deleting the application");
  const objectsOf = await render();
  await kubectlOn(cluster, "delete", objectsOf("Sync"));
  await runHooks(cluster, objectsOf("PostDelete"));
  await kubectlOn(cluster, "delete", objectsOf("PostDelete"));
  await expectNoLeftovers(cluster, node);
}
