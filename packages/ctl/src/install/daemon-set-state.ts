import type { KubeClient } from "@bulrush/kube/client";
import { AppsV1Api, CoreV1Api, type V1Pod } from "@kubernetes/client-node";
import { request } from "./kubernetes.ts";

/** A DaemonSet's rollout, by node. */
export interface DaemonSetState {
  /** Number of nodes that should run a pod. */
  readonly desired: number;
  readonly ready: number;
  readonly unready: readonly { readonly node: string; readonly reason: string }[];
  /** False while the DaemonSet controller has pods left to create or replace. */
  readonly rolledOut: boolean;
}

/** Reads a DaemonSet and its pods. @throws CtlError if a request fails. */
export async function readDaemonSetState(kube: KubeClient, namespace: string, name: string): Promise<DaemonSetState> {
  const { metadata, spec, status } = await request(
    `get DaemonSet ${namespace}/${name}`,
    kube.makeApiClient(AppsV1Api).readNamespacedDaemonSet({ namespace, name }),
  );
  const labels = Object.entries(spec?.selector.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`);
  const { items } = await request(
    `list the pods of DaemonSet ${namespace}/${name}`,
    kube.makeApiClient(CoreV1Api).listNamespacedPod({ namespace, labelSelector: labels.join(",") }),
  );
  // Pods of an earlier DaemonSet with this name may still be terminating.
  const pods = items.filter((pod) => pod.metadata?.ownerReferences?.some(({ uid }) => uid === metadata?.uid));
  const unready = pods.filter((pod) => !isReady(pod)).map((pod) => ({ node: nodeOf(pod), reason: reasonOf(pod) }));
  const desired = status?.desiredNumberScheduled ?? 0;
  const updated = Math.min(pods.length, status?.updatedNumberScheduled ?? 0);
  const rolledOut = status?.observedGeneration === metadata?.generation && updated >= desired;
  return { desired, ready: pods.length - unready.length, unready, rolledOut };
}

function isReady(pod: V1Pod): boolean {
  return pod.status?.conditions?.some(({ type, status }) => type === "Ready" && status === "True") ?? false;
}

/** Returns a DaemonSet pod's node name, which is only in the node affinity until the pod is scheduled. */
function nodeOf({ spec }: V1Pod): string {
  const [term] = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return spec?.nodeName ?? term?.matchFields?.[0]?.values?.[0] ?? "unknown";
}

function reasonOf({ metadata, status }: V1Pod): string {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const { state, lastState } = containers.find(({ ready }) => !ready) ?? {};
  const unscheduled = status?.conditions?.find(
    (condition) => condition.type === "PodScheduled" && condition.status === "False",
  );
  const cause = unscheduled ?? state?.terminated ?? lastState?.terminated ?? state?.waiting;
  const detail = (cause?.message ?? cause?.reason)?.trim().replaceAll("\n", "; ");
  return `pod ${metadata?.name ?? ""} is not ready${detail === undefined ? "" : `: ${detail}`}`;
}
