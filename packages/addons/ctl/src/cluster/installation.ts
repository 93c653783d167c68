import { hasCode, printable } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { KubeError, type KubeTransport } from "@bulrush/kube";
import type { V1ClusterRoleBinding, V1Pod } from "@kubernetes/client-node";
import { installationNamespace } from "../cli/cluster-options.ts";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { kubernetesSettings, openKube, request } from "./connection.ts";

/** The chart's pod labels. The name label excludes Calico's own Typha, which has the same `k8s-app`. */
export const TYPHA_PODS = "app.kubernetes.io/name=bulrush,k8s-app=calico-typha";
export const MANAGER_PODS = "app.kubernetes.io/name=bulrush,k8s-app=bulrush-manager";
export const AGENT_PODS = "app.kubernetes.io/name=bulrush,k8s-app in (bulrush-agent,bulrush-shadow)";
export const ENFORCING_AGENT_PODS = "app.kubernetes.io/name=bulrush,k8s-app=bulrush-agent";

const BINDING = "bulrush-typha";
const DEFAULT_NAMESPACE = "kube-system";
/** A request to find the installation or its pods fails if the API server is silent for this long. */
const DISCOVERY_TIMEOUT_MS = 15_000;

/** A release of the Bulrush chart in a cluster. */
export interface Installation {
  readonly transport: KubeTransport;
  readonly namespace: string;
}

/**
 * Connects to the selected cluster and finds the namespace of the Bulrush release.
 *
 * @throws CtlError CTL_INPUT, listing what was tried, if the cluster is unreachable or the release cannot be found.
 */
export async function findInstallation(args: Arguments, io: CommandIo): Promise<Installation> {
  const given = installationNamespace(args);
  if (given !== undefined && !/^[a-z0-9-]+$/.test(given)) throw usageError(`"${given}" is not a namespace name`);
  const transport = await openKube(kubernetesSettings(io));
  if (given !== undefined) return { transport, namespace: given };

  const tried: string[] = [];
  let refusal: unknown;
  /** Resolves with undefined if the user may not read the object or it does not exist. */
  const read = async <T>(operation: string, path: string, query = {}): Promise<T | undefined> => {
    try {
      return (await request(
        operation,
        transport.fetch({ op: operation, path, query, timeoutMs: DISCOVERY_TIMEOUT_MS }),
      )) as T;
    } catch (error) {
      const { cause, message } = error as Error;
      const isForbidden = cause instanceof KubeError && cause.data["status"] === 403;
      if (!hasCode(cause, "KUBE_NOT_FOUND") && !isForbidden) throw error;
      if (isForbidden) refusal = cause;
      tried.push(message);
      return undefined;
    }
  };
  // A tenant can give a pod Typha's labels, but cannot create a cluster-scoped binding. The chart lets every user read it.
  const binding = await read<V1ClusterRoleBinding>(
    `get ClusterRoleBinding ${BINDING}`,
    `/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/${BINDING}`,
  );
  const bound = binding?.subjects?.find(({ name }) => name === BINDING)?.namespace;
  if (bound !== undefined) return { transport, namespace: bound };

  // Only administrators can create pods in kube-system. Any other namespace may be a tenant's.
  const path = `/api/v1/namespaces/${DEFAULT_NAMESPACE}/pods`;
  const where = `namespace ${DEFAULT_NAMESPACE}`;
  const list = await read<{ items: V1Pod[] }>(`list pods in ${where}`, path, { labelSelector: TYPHA_PODS });
  if (list?.items.some(isScheduled)) return { transport, namespace: DEFAULT_NAMESPACE };
  if (list !== undefined) tried.push(`No pod in ${where} has the labels ${TYPHA_PODS}`);
  const { server } = await transport.credentials();
  const advice =
    refusal === undefined
      ? "Install the chart, select another cluster with --context, or set --bulrush-namespace or --admin."
      : `Set --bulrush-namespace, or ask for the permissions in ${docsLink("reference/rbac.md#bulrushctl")}`;
  throw inputError(
    `${[`Cannot find Bulrush in the cluster at ${server}:`, ...tried].map(printable).join("\n  ")}\n${advice}`,
    refusal,
  );
}

/** Lists the release's pods that have the labels, optionally on one node only. @throws CtlError CTL_INPUT. */
export async function listPods(
  { transport, namespace }: Installation,
  labelSelector: string,
  node?: string,
): Promise<readonly V1Pod[]> {
  const response = transport.fetch({
    op: "List pods",
    path: `/api/v1/namespaces/${namespace}/pods`,
    query: { labelSelector, fieldSelector: node && `spec.nodeName=${node}` },
    timeoutMs: DISCOVERY_TIMEOUT_MS,
  });
  return ((await request(`list pods in namespace ${namespace}`, response)) as { items: V1Pod[] }).items.filter(
    isScheduled,
  );
}

/**
 * Returns whether the release has `manager.enabled=false`, which the chart states on Typha's pods. Returns false if
 * that cannot be read, so that a manager that is merely gone stays a problem.
 */
export async function isManagerDisabled(installation: Installation): Promise<boolean> {
  const pods = await listPods(installation, TYPHA_PODS).catch(() => []);
  // During a rollout, the newest pod has the values that will remain.
  const createdMs = ({ metadata }: V1Pod): number => new Date(metadata?.creationTimestamp ?? 0).getTime();
  const newest = pods.toSorted((a, b) => createdMs(a) - createdMs(b)).at(-1);
  return newest?.metadata?.annotations?.["bulrush.io/manager"] === "disabled";
}

/** Returns false for a mirror pod, which any kubelet can create with any labels in any namespace. */
function isScheduled({ metadata }: V1Pod): boolean {
  return metadata?.annotations?.["kubernetes.io/config.mirror"] === undefined;
}
