/**
 * Kubernetes records who set a Deployment's replica count. If that client later omits the count, it is reset to 1, and
 * if another one applies a count, as a Helm rollback does, that is a conflict. This module deletes those records. The
 * API server records no owner when the scale of an unowned count changes, so Typha does not become one.
 */
import { KubeError } from "@bulrush/kube";
import type { V1Deployment, V1ManagedFieldsEntry } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube, request } from "../cluster/connection.ts";

const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

/** Leaves Typha's replica count as it is, without an owner. Does nothing before an install. @throws CtlError */
export async function releaseReplicas(io: CommandIo, namespace: string): Promise<void> {
  const transport = await openKube(kubernetesSettings(io));
  const name = `Deployment ${namespace}/calico-typha`;
  const path = `/apis/apps/v1/namespaces/${namespace}/deployments/calico-typha`;

  async function release(attemptsLeft: number): Promise<void> {
    try {
      const { metadata = {} } = (await transport.fetch({ op: "Get", path })) as V1Deployment;
      const { labels, annotations = {}, managedFields = [], resourceVersion } = metadata;
      // Calico's Deployment has the same name.
      if (labels?.["app.kubernetes.io/name"] !== "bulrush") return;
      for (const entry of managedFields) disownReplicas(entry);
      if (annotations[LAST_APPLIED]) annotations[LAST_APPLIED] = withoutReplicas(annotations[LAST_APPLIED]);
      const body = JSON.stringify({ metadata: { resourceVersion, managedFields, annotations } });
      const headers = { "content-type": "application/merge-patch+json" };
      await transport.fetch({ op: "Patch", method: "PATCH", path, headers, body });
      await io.out.write(`Released the replica count of ${name}\n`);
    } catch (error) {
      const status = error instanceof KubeError ? error.data["status"] : undefined;
      // The Deployment's status changes often during a rollout.
      if (status === 409 && attemptsLeft > 0) return release(attemptsLeft - 1);
      if (status !== 404) throw error;
    }
  }
  await request(`release the replica count of ${name}`, release(10));
}

/** Removes `spec.replicas`, in place, from the fields that a manager owns. */
function disownReplicas(entry: V1ManagedFieldsEntry): void {
  const fields = (entry.fieldsV1 ?? {}) as Record<string, Record<string, unknown>>;
  const specFields = fields["f:spec"] ?? {};
  delete specFields["f:replicas"];
  if (Object.keys(specFields).length === 0) delete fields["f:spec"];
}

/** Returns kubectl's last applied configuration without `spec.replicas`. */
function withoutReplicas(json: string): string {
  const applied = JSON.parse(json) as V1Deployment;
  delete applied.spec?.replicas;
  return `${JSON.stringify(applied)}\n`;
}
