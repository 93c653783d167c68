/** Adopts policy in the namespaces around the shop, whose services must also work for clients that do not exist yet. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { CALL_TIMEOUT, IMAGE } from "./manifests.ts";
import { domainOf, EXTERNAL_PORT } from "./outside.ts";
import { WEBHOOK_NAMESPACE } from "./webhook.ts";

export const PLATFORM_DRAFT_FILE = "platform.yaml";
export const LATER_NAMESPACE = "later";

/** Drafts, checks, applies and confirms the policies of every namespace but the shop's and the tenant's. */
export async function adoptPlatform(cluster: Cluster): Promise<void> {
  const drafts: string[] = [];
  for (const namespace of ["kube-system", WEBHOOK_NAMESPACE, "monitoring", "ingress"]) {
    const { stdout, stderr } = await bulrushctl(cluster, `suggest -n ${namespace}`);
    progress(`The draft of ${namespace}:\n${stdout}\n${stderr}`);
    drafts.push(stdout);
  }
  cluster.controlPlane.write(PLATFORM_DRAFT_FILE, drafts.join("\n---\n"));
  for (const command of ["diff --live --recorded-only", "apply --confirm-within 10m", "wait", "confirm"])
    await bulrushctl(cluster, `${command} -f ${PLATFORM_DRAFT_FILE}`);
}

/** Deletes the pods that kubectl's `selection` lists, and waits until they are gone. Their successors may not be ready. */
export async function deletePods(cluster: Cluster, ...selection: string[]): Promise<void> {
  const listUids = async (): Promise<Set<string>> => {
    const text = await cluster.kubectl("get", "pods", ...selection, "--output=jsonpath={.items[*].metadata.uid}");
    return new Set(text.match(/\S+/g));
  };
  const old = await listUids();
  // kubectl waits by name, and can mistake a StatefulSet's next pod for the one that it deleted.
  await cluster.kubectl("delete", "pods", ...selection, "--ignore-not-found", "--wait=false");
  await waitFor("the deleted pods to end", async () => old.isDisjointFrom(await listUids()), CLUSTER_WAIT);
}

/** Asserts that a pod and a host-network pod of a new namespace can use cluster DNS. */
export async function expectDnsInNewNamespace(cluster: Cluster): Promise<void> {
  const args = ["call", CALL_TIMEOUT, `tcp/${domainOf("stranger")}:${EXTERNAL_PORT}`];
  const jobs = ["pod", "host"].map((name) => {
    const spec = {
      restartPolicy: "Never",
      hostNetwork: name === "host",
      dnsPolicy: "ClusterFirstWithHostNet",
      containers: [{ name: "main", image: IMAGE, args }],
    };
    const metadata = { name, namespace: LATER_NAMESPACE };
    return { apiVersion: "batch/v1", kind: "Job", metadata, spec: { backoffLimit: 0, template: { spec } } };
  });
  await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: LATER_NAMESPACE } }, ...jobs);
  await cluster.wait("condition=Complete", "-n", LATER_NAMESPACE, "jobs", "--all");
  for (const { metadata } of jobs)
    assert.equal(await cluster.kubectl("logs", "-n", LATER_NAMESPACE, `job/${metadata.name}`), "open", metadata.name);
}
