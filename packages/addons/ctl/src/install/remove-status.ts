/** The manager writes a status to the policies that Kubernetes defines. After an uninstall, it would still say "Enforced". */
import { hasCode, messageOf } from "@bulrush/base";
import { type KubeTransport, listPages } from "@bulrush/kube";
import { KIND_BY_KEY, STATUS_ANNOTATION, STATUS_CONDITION } from "@bulrush/model";
import type { V1Condition, V1ObjectMeta } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube } from "../cluster/connection.ts";

/** The status of Calico's policies is an Event, which has a time and expires. */
const KINDS = [
  "KubernetesNetworkPolicy",
  "KubernetesClusterNetworkPolicy",
  "KubernetesAdminNetworkPolicy",
  "KubernetesBaselineAdminNetworkPolicy",
] as const;
/** Patches in flight. A cluster can have tens of thousands of policies. */
const CONCURRENCY = 16;

interface Policy {
  readonly metadata: V1ObjectMeta;
  readonly status?: { readonly conditions?: readonly V1Condition[] };
}

interface Patch {
  readonly path: string;
  readonly contentType: string;
  readonly body: object;
}

/**
 * Removes Bulrush's annotation or condition from every policy. Resolves with the failures, and never rejects for one.
 * Does nothing while Bulrush is installed, as when an operator cleans one node.
 */
export async function removePolicyStatus(io: CommandIo): Promise<string[]> {
  const transport = await openKube(kubernetesSettings(io));
  if (await isInstalled(transport)) return [];
  const failures: string[] = [];
  const note = (error: unknown): void => {
    // The kind is not installed, or the policy has just been deleted.
    if (!hasCode(error, "KUBE_NOT_FOUND")) failures.push(messageOf(error));
  };
  let removed = 0;
  for (const kind of KINDS) {
    const { plural, apiVersion: preferred, apiVersions = [preferred] } = KIND_BY_KEY[kind];
    for (const apiVersion of apiVersions) {
      const patches = await listPatches(transport, apiVersion, plural).catch(note);
      const queue = (patches ?? []).values();
      const work = async (): Promise<void> => {
        for (const patch of queue) await send(transport, patch).then(() => removed++, note);
      };
      await Promise.all(Array.from({ length: CONCURRENCY }, work));
    }
  }
  if (removed > 0) await io.out.write(`Removed the status of ${removed} ${removed === 1 ? "policy" : "policies"}\n`);
  return failures;
}

/** Every user may read Typha's ClusterRoleBinding, until the uninstall deletes both it and that right. */
function isInstalled(transport: KubeTransport): Promise<boolean> {
  const path = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/bulrush-typha";
  return transport.fetch({ op: "Get ClusterRoleBinding bulrush-typha", path }).then(
    () => true,
    () => false,
  );
}

async function listPatches(transport: KubeTransport, apiVersion: string, plural: string): Promise<Patch[]> {
  const patches: Patch[] = [];
  for await (const { objects } of listPages(
    transport,
    { apiVersion, plural },
    { signal: new AbortController().signal },
  ))
    for (const { metadata, status } of objects as Policy[]) {
      const scope = metadata.namespace ? `/namespaces/${metadata.namespace}` : "";
      const path = `/apis/${apiVersion}${scope}/${plural}/${metadata.name}`;
      if (metadata.namespace && metadata.annotations?.[STATUS_ANNOTATION] !== undefined) {
        const body = { metadata: { annotations: { [STATUS_ANNOTATION]: null } } };
        patches.push({ path, contentType: "application/merge-patch+json", body });
      }
      const index = status?.conditions?.findIndex(({ type }) => type === STATUS_CONDITION) ?? -1;
      if (index < 0) continue;
      // The test keeps another controller's condition, should the list have changed.
      const body = [
        { op: "test", path: `/status/conditions/${index}/type`, value: STATUS_CONDITION },
        { op: "remove", path: `/status/conditions/${index}` },
      ];
      patches.push({ path: `${path}/status`, contentType: "application/json-patch+json", body });
    }
  return patches;
}

function send(transport: KubeTransport, { path, contentType, body }: Patch): Promise<unknown> {
  const headers = { "content-type": contentType };
  return transport.fetch({ op: `Patch ${path}`, method: "PATCH", path, headers, body: JSON.stringify(body) });
}
