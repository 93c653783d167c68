import { pluralize, truncate } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { V1ContainerStateTerminated, V1ContainerStatus, V1Pod, V1PodCondition } from "@kubernetes/client-node";
import { lastLogMessage } from "./log-message.ts";
import { usageError } from "../errors.ts";

/** Characters of a message from Kubernetes that are quoted. */
const MAX_MESSAGE_LENGTH = 300;

export function podName({ metadata }: V1Pod): string {
  return metadata?.name ?? "";
}

/** Returns whether the pod's containers are running, whether or not they are ready. */
export function isRunning({ status }: V1Pod): boolean {
  return status?.containerStatuses?.some(({ state }) => state?.running !== undefined) ?? false;
}

/** Returns whether the kubelet is still preparing the pod, for example its volumes. Its status then has no cause. */
export function isCreating(pod: V1Pod): boolean {
  return ["ContainerCreating", "PodInitializing"].includes(unreadyContainer(pod)?.state?.waiting?.reason ?? "");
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
export function unreadyReason(pod: V1Pod): string {
  const cause = unreadyCause(pod);
  return `pod ${podName(pod)} is not ready${cause === undefined ? "" : `: ${cause}`}`;
}

/** Returns the next step for a pod that is not ready, if its cause implies one. `program` is its key in the Helm values. */
export function unreadyRemedy(pod: V1Pod, program: "typha" | "agent" | "manager"): string | undefined {
  const container = unreadyContainer(pod);
  if (lastTermination(container)?.reason === "OOMKilled")
    return `Raise the Helm value ${program}.resources.limits.memory: see ${docsLink("how-to/scale-typha.md#sizing")}`;
  if (/Image/.test(container?.state?.waiting?.reason ?? ""))
    return "Check the Helm values under image, and that the node can pull from that registry";
  if (unscheduledCondition(pod) !== undefined)
    return "Add a node that fits, or change the requests, node selector or tolerations in the Helm values";
  return undefined;
}

/** Returns how often the pod's containers have restarted, with the last reason, such as "4 (OOMKilled)". */
export function describeRestarts({ status }: V1Pod): string {
  const restarted = status?.containerStatuses?.find(({ restartCount }) => restartCount > 0);
  if (restarted === undefined) return "0";
  const last = lastTermination(restarted);
  return last === undefined ? String(restarted.restartCount) : `${restarted.restartCount} (${exitReason(last)})`;
}

function unreadyCause(pod: V1Pod): string | undefined {
  const { status, spec } = pod;
  const unscheduled = unscheduledCondition(pod);
  if (unscheduled !== undefined) return reasonWithMessage(unscheduled);
  // The kubelet has evicted or rejected the pod.
  if (status?.phase === "Failed" && status.reason !== undefined) return reasonWithMessage(status);
  const container = unreadyContainer(pod);
  const waiting = container?.state?.waiting;
  const terminated = lastTermination(container);
  // Any other reason for waiting is newer than the previous run's result.
  const isRestarting = waiting === undefined || waiting.reason === "CrashLoopBackOff";
  if (container === undefined || terminated === undefined || !isRestarting)
    return waiting && reasonWithMessage(waiting);

  const restarts = pluralize(container.restartCount, "restart");
  if (terminated.reason === "OOMKilled") {
    const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
    const limit = containers.find(({ name }) => name === container.name)?.resources?.limits?.["memory"];
    return `OOMKilled (${limit === undefined ? "no memory limit" : `memory limit ${limit}`}, ${restarts})`;
  }
  // The chart makes the end of the log the termination message.
  const message = lastLogMessage(terminated.message ?? "");
  const state = waiting === undefined ? "" : ", CrashLoopBackOff";
  return `${exitReason(terminated)} (${restarts}${state})${message === undefined ? "" : `: ${message}`}`;
}

function unscheduledCondition({ status }: V1Pod): V1PodCondition | undefined {
  return status?.conditions?.find((each) => each.type === "PodScheduled" && each.status === "False");
}

function unreadyContainer({ status }: V1Pod): V1ContainerStatus | undefined {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return containers.find(({ ready }) => !ready);
}

function lastTermination(container: V1ContainerStatus | undefined): V1ContainerStateTerminated | undefined {
  return container?.state?.terminated ?? container?.lastState?.terminated;
}

/** The kubelet's reasons "Error" and "Completed" say less than the exit code. */
function exitReason({ reason = "Error", exitCode }: V1ContainerStateTerminated): string {
  return reason === "Error" || reason === "Completed" ? `exit code ${exitCode}` : reason;
}

function reasonWithMessage({ reason, message }: { readonly reason?: string; readonly message?: string }): string {
  const oneLine = message?.trim().replaceAll("\n", "; ");
  const parts = [reason, oneLine && truncate(oneLine, MAX_MESSAGE_LENGTH)];
  return parts.filter((part) => part).join(": ");
}
