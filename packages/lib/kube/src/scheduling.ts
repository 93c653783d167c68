/** The scheduler's rules for labels and taints: https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/. */
import type {
  V1LabelSelector,
  V1Node,
  V1NodeSelectorRequirement,
  V1NodeSelectorTerm,
  V1PodSpec,
  V1Taint,
  V1Toleration,
} from "@kubernetes/client-node";

type Labels = Readonly<Record<string, string | undefined>>;

const CORDON: V1Taint = { key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" };

export function canSchedule(pod: Partial<V1PodSpec>, node: V1Node): boolean {
  const taints = [...(node.spec?.taints ?? []), ...(node.spec?.unschedulable ? [CORDON] : [])];
  return selectsNode(pod, node) && repellingTaints(pod, taints).length === 0;
}

/** Returns whether a Node meets a pod's node selector and required node affinity. */
export function selectsNode({ nodeSelector = {}, affinity }: Partial<V1PodSpec>, node: V1Node): boolean {
  if (!selects({ matchLabels: nodeSelector }, node.metadata?.labels ?? {})) return false;
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return terms === undefined || terms.some((term) => matchesTerm(term, node));
}

/** Returns the taints that keep a pod from being scheduled. */
export function repellingTaints({ tolerations = [] }: Partial<V1PodSpec>, taints: readonly V1Taint[]): V1Taint[] {
  return taints
    .filter(({ effect }) => effect !== "PreferNoSchedule")
    .filter((taint) => !tolerations.some((toleration) => tolerates(toleration, taint)));
}

function tolerates({ key, effect, operator, value = "" }: V1Toleration, taint: V1Taint): boolean {
  if (key && key !== taint.key) return false;
  if (effect && effect !== taint.effect) return false;
  return operator === "Exists" || value === (taint.value ?? "");
}

function matchesTerm({ matchExpressions = [], matchFields = [] }: V1NodeSelectorTerm, { metadata }: V1Node): boolean {
  if (matchExpressions.length === 0 && matchFields.length === 0) return false;
  const fields = { "metadata.name": metadata?.name };
  return selects({ matchExpressions }, metadata?.labels ?? {}) && selects({ matchExpressions: matchFields }, fields);
}

export function selects({ matchLabels = {}, matchExpressions = [] }: V1LabelSelector, labels: Labels): boolean {
  const hasLabels = Object.entries(matchLabels).every(([key, value]) => labels[key] === value);
  return hasLabels && matchExpressions.every((requirement) => meets(requirement, labels[requirement.key]));
}

function meets({ operator, values = [] }: V1NodeSelectorRequirement, value: string | undefined): boolean {
  if (value === undefined) return operator === "NotIn" || operator === "DoesNotExist";
  switch (operator) {
    case "In":
      return values.includes(value);
    case "NotIn":
      return !values.includes(value);
    case "Gt":
      return Number(value) > Number(values[0]);
    case "Lt":
      return Number(value) < Number(values[0]);
    default:
      return operator === "Exists";
  }
}
