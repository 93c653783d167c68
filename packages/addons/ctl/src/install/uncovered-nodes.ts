/** Cleaning a node that has an agent would remove its rules whenever that agent restarts. */
import { repellingTaints, selectsNode } from "@bulrush/kube/scheduling";
import type { TypedKubeClient } from "@bulrush/kube/typed-client";
import { AppsV1Api, CoreV1Api, type V1DaemonSet, type V1Node, type V1PodSpec } from "@kubernetes/client-node";
import { request } from "../cluster/connection.ts";
import { requestIfFound } from "./kubernetes.ts";

const AGENTS = "bulrush-agent";

/** Returns the pod of the agents' DaemonSet, or undefined if Bulrush has been uninstalled. Throws a CtlError. */
export async function findAgents(kube: TypedKubeClient, namespace: string): Promise<V1PodSpec | undefined> {
  const reading = kube.makeApiClient(AppsV1Api).readNamespacedDaemonSet({ namespace, name: AGENTS });
  const daemonSet = await requestIfFound(`get DaemonSet ${namespace}/${AGENTS}`, reading);
  return daemonSet?.metadata?.deletionTimestamp === undefined ? daemonSet?.spec?.template.spec : undefined;
}

/** Limits the cleanup's DaemonSet to its nodes that get no agent, and returns their number. Throws a CtlError. */
export async function restrictToUncoveredNodes(
  kube: TypedKubeClient,
  cleanup: V1DaemonSet,
  agents: V1PodSpec,
): Promise<number> {
  const pod = cleanup.spec?.template.spec ?? { containers: [] };
  const { items } = await request("list the Nodes", kube.makeApiClient(CoreV1Api).listNode());
  // Both DaemonSets also tolerate the taints that their controller adds, such as that of a cordon.
  const repelsOnlyAgents = (node: V1Node): boolean => {
    const taints = repellingTaints(agents, node.spec?.taints ?? []);
    return repellingTaints(pod, taints).length < taints.length;
  };
  const uncovered = items.filter(
    (node) => selectsNode(pod, node) && (!selectsNode(agents, node) || repelsOnlyAgents(node)),
  );
  // A field selector takes one value.
  const nodeSelectorTerms = uncovered.map(({ metadata }) => ({
    matchFields: [{ key: "metadata.name", operator: "In", values: [metadata?.name ?? ""] }],
  }));
  const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } };
  pod.affinity ??= {};
  pod.affinity.nodeAffinity = nodeAffinity;
  return uncovered.length;
}
