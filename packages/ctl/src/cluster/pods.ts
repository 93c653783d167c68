import type { V1Pod } from "@kubernetes/client-node";
import { usageError } from "../errors.ts";

export function podName({ metadata }: V1Pod): string {
  return metadata?.name ?? "";
}

/** Returns whether the pod's containers are running, whether or not they are ready. */
export function isRunning({ status }: V1Pod): boolean {
  return status?.containerStatuses?.some(({ state }) => state?.running !== undefined) ?? false;
}

export function isReady(pod: V1Pod): boolean {
  return pod.status?.conditions?.some(({ type, status }) => type === "Ready" && status === "True") ?? false;
}

/** Throws CTL_USAGE unless `name` is safe to use as a node name in a field selector or a file name. */
export function checkNodeName(name: string): void {
  if (!/^[a-z0-9][a-z0-9.-]*$/.test(name)) throw usageError(`"${name}" is not a node name`);
}

/** Returns a DaemonSet pod's node name, which is only in the node affinity until the pod is scheduled. */
export function nodeOf({ spec }: V1Pod): string {
  const [term] = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return spec?.nodeName ?? term?.matchFields?.[0]?.values?.[0] ?? "unknown";
}

/** Returns "pod NAME is not ready", with the cause if the pod's status has one. */
export function unreadyReason({ metadata, status }: V1Pod): string {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const { state, lastState } = containers.find(({ ready }) => !ready) ?? {};
  const unscheduled = status?.conditions?.find(
    (condition) => condition.type === "PodScheduled" && condition.status === "False",
  );
  const cause = unscheduled ?? state?.terminated ?? lastState?.terminated ?? state?.waiting;
  const detail = (cause?.message ?? cause?.reason)?.trim().replaceAll("\n", "; ");
  // The previous run's result does not say why the container has not started again.
  const waiting = state?.waiting?.reason === undefined || cause === state.waiting ? "" : ` (${state.waiting.reason})`;
  return `pod ${metadata?.name ?? ""} is not ready${detail === undefined ? "" : `: ${detail}`}${waiting}`;
}
