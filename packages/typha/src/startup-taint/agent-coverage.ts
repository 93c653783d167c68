import { repellingTaints, selectsNode } from "@bulrush/kube/scheduling";
import type { V1Node, V1PodSpec, V1Taint } from "@kubernetes/client-node";

/** The taints that Kubernetes, a cloud provider or Karpenter removes by itself. */
const TEMPORARY_TAINT =
  /^(node[.]kubernetes[.]io|node[.]cloudprovider[.]kubernetes[.]io)[/]|^karpenter[.]sh[/]unregistered$/;

/** Returns whether the agents' pod can run on a Node, at the latest once its temporary taints have gone. */
export function coversNode(pod: V1PodSpec, node: V1Node): boolean {
  const repelling = repellingTaints(pod, node.spec?.taints ?? []);
  return selectsNode(pod, node) && repelling.every(({ key }) => TEMPORARY_TAINT.test(key));
}

/** Returns whether a Node can run the agent. The others can accept a DaemonSet's pod, but never start it. */
export function isRealLinuxNode({ metadata, spec }: V1Node): boolean {
  const labels = metadata?.labels ?? {};
  const isLinux = (labels["kubernetes.io/os"] ?? "linux") === "linux";
  const hasVirtualType = labels["type"] === "virtual-kubelet" || labels["type"] === "kwok";
  const isFargate = labels["eks.amazonaws.com/compute-type"] === "fargate";
  return isLinux && !hasVirtualType && !isFargate && !spec?.taints?.some(marksVirtualNode);
}

function marksVirtualNode({ key, value }: V1Taint): boolean {
  if (key === "eks.amazonaws.com/compute-type") return value === "fargate";
  return key === "virtual-kubelet.io/provider" || key === "kwok.x-k8s.io/node";
}
