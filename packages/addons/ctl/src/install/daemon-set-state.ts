import type { ClusterFacts } from "@bulrush/fleet";
import type { TypedKubeClient } from "@bulrush/kube/typed-client";
import { AppsV1Api, CoreV1Api, type V1Pod } from "@kubernetes/client-node";
import { isReady, nodeOf, podName, unreadyReason, unreadyRemedy } from "../cluster/pods.ts";
import { request } from "../cluster/connection.ts";

/** A DaemonSet's rollout, by node. */
export interface DaemonSetState {
  /** Number of nodes that should run a pod. */
  readonly desired: number;
  readonly ready: number;
  readonly unready: ClusterFacts["unreadyAgents"];
  /** The nodes whose pod is not ready, and has never failed. */
  readonly starting: readonly string[];
  readonly createdAt: Date | undefined;
  /** False while the DaemonSet controller has pods left to create or replace. */
  readonly rolledOut: boolean;
  readonly annotations: Readonly<Record<string, string>>;
}

/** Reads a DaemonSet, and its pods unless all are ready. @throws CtlError if a request fails. */
export async function readDaemonSetState(
  kube: TypedKubeClient,
  namespace: string,
  name: string,
): Promise<DaemonSetState> {
  const { metadata, spec, status } = await request(
    `get DaemonSet ${namespace}/${name}`,
    kube.makeApiClient(AppsV1Api).readNamespacedDaemonSet({ namespace, name }),
  );
  const { desiredNumberScheduled: desired = 0, updatedNumberScheduled = 0, numberReady = 0 } = status ?? {};
  const annotations = metadata?.annotations ?? {};
  const createdAt = metadata?.creationTimestamp;
  const isObserved = status?.observedGeneration === metadata?.generation;
  // Listing the pods of a large cluster is expensive.
  if (isObserved && Math.min(updatedNumberScheduled, numberReady) >= desired)
    return { desired, ready: desired, unready: [], starting: [], createdAt, rolledOut: true, annotations };
  const labels = Object.entries(spec?.selector.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`);
  const { items } = await request(
    `list the pods of DaemonSet ${namespace}/${name}`,
    kube.makeApiClient(CoreV1Api).listNamespacedPod({ namespace, labelSelector: labels.join(",") }),
  );
  // Pods of an earlier DaemonSet with this name may still be terminating.
  const pods = items.filter((pod) => pod.metadata?.ownerReferences?.some(({ uid }) => uid === metadata?.uid));
  const unready = pods
    .filter((pod) => !isReady(pod))
    .map((pod) => ({
      node: nodeOf(pod),
      pod: podName(pod),
      reason: unreadyReason(pod),
      remedy: unreadyRemedy(pod, "agent"),
    }));
  const isStarting = (pod: V1Pod): boolean =>
    !isReady(pod) && (pod.status?.containerStatuses ?? []).every(({ restartCount }) => restartCount === 0);
  const starting = pods.filter(isStarting).map(nodeOf);
  const rolledOut = isObserved && Math.min(pods.length, updatedNumberScheduled) >= desired;
  return { desired, ready: pods.length - unready.length, unready, starting, createdAt, rolledOut, annotations };
}
