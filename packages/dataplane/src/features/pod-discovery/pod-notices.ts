import type { MatchedSandbox } from "@bulrush/proto";
import type { PodNotice } from "../../api/protection.ts";
import type { ApplyContext } from "../../core/reconciler.ts";

/** How long a condition must last before it is reported. Every pod is blocked for a moment when it starts. */
const NOTICE_DELAY_MS = 5000;
/** The delay for a running pod that has left the datastore. A pod that was deleted stops within this time. */
const DEPARTED_DELAY_MS = 60_000;

/** A notice, and how long its condition must last. Default: {@link NOTICE_DELAY_MS}. */
export type DelayedNotice = PodNotice & { readonly delayMs?: number };

/** Describes what happens to a pod that has no endpoint. It is not blocked while the cluster has no policy. */
function consequence(isBlocked: boolean): { readonly kind: PodNotice["kind"]; readonly effect: string } {
  if (isBlocked) return { kind: "BlockedPod", effect: "has no network" };
  return { kind: "UnknownPod", effect: "will lose its network once the node enforces a policy" };
}

export function departedPod({ addresses, workload }: MatchedSandbox, isBlocked: boolean): DelayedNotice {
  const { kind, effect } = consequence(isBlocked);
  return {
    kind,
    subject: workload,
    message: `Pod ${workload} (${addresses.join(", ")}) ${effect}, because it still runs but its Pod was deleted or became invalid`,
    remedy: "Correct the Pod if it is among the rejected objects. Otherwise check why the kubelet does not stop it",
    delayMs: DEPARTED_DELAY_MS,
  };
}

/** The sandbox's pod is not among this node's endpoints. */
export function unknownPod({ addresses, workload }: MatchedSandbox, isBlocked: boolean): PodNotice {
  const { kind, effect } = consequence(isBlocked);
  return {
    kind,
    subject: workload,
    message: `Pod ${workload} (${addresses.join(", ")}) ${effect}, because its node has not received the pod or another node owns its address`,
    remedy: "Check that the node's agent is connected to Typha, and that the pod is not among the rejected objects",
  };
}

export function unpublishedPod({ addresses, workload }: MatchedSandbox): PodNotice {
  return {
    kind: "BlockedPod",
    subject: workload,
    message:
      `Pod ${workload} (${addresses.join(", ")}) cannot reach other nodes, because they do not know its address: ` +
      "the agent has not published it yet, or something else still has it",
    remedy:
      "Check the agent's log for failed writes to the API server, and whether another pod has the address. " +
      "If the pod waits in a postStart hook, give it an init container",
  };
}

export function unknownInterface(name: string, resultDirectory: string, isBlocked: boolean): PodNotice {
  const { kind, effect } = consequence(isBlocked);
  return {
    kind,
    subject: name,
    message: `The pod on interface ${name} ${effect}, because neither the container runtime nor a pod's status identifies it`,
    remedy: `If it belongs to a secondary network, give that network its own bridge. If no pod uses it, delete it. ${checkResults(resultDirectory)}`,
  };
}

/** A bridge counts as a pod bridge only because of its address, and has ports that no pod has used. */
export function overlappingBridge(name: string, isBlocked: boolean): PodNotice {
  const { kind, effect } = consequence(isBlocked);
  return {
    kind,
    subject: name,
    message: `Bridge ${name} has no known pod, but an address in the Node's pod CIDRs, so each of its guests is an unknown pod and ${effect}`,
    remedy:
      "If the bridge belongs to another program, such as libvirt or Docker, give it a subnet outside the pod CIDRs",
  };
}

export function reusedAddress(
  workload: string,
  addresses: readonly string[],
  resultDirectory: string,
  isBlocked: boolean,
): PodNotice {
  const { kind, effect } = consequence(isBlocked);
  return {
    kind,
    subject: workload,
    message: `Pod ${workload} (${addresses.join(", ")}) ${effect}, because its address is on a new interface that may be another pod's`,
    remedy: `Wait for the kubelet to update the pod's status. ${checkResults(resultDirectory)}`,
  };
}

export function discoveredPod(workload: string, resultDirectory: string): PodNotice {
  return {
    kind: "DegradedIdentity",
    subject: workload,
    message: `Pod ${workload} was identified by its status, because the container runtime has no record of it`,
    remedy: checkResults(resultDirectory),
  };
}

export function unmirroredPod({ workload }: MatchedSandbox): PodNotice {
  return {
    kind: "DegradedIdentity",
    subject: workload,
    message: `Static pod ${workload} has no mirror pod, so policies select it only by namespace, and only on its own node`,
    remedy: "Read the kubelet's log to learn why the API server refuses the mirror pod",
  };
}

function checkResults(directory: string): string {
  return `Check that the container runtime writes its CNI results to CNIResultDir (${directory}; chart value cni.resultDir)`;
}

/** Reports the notices whose condition has lasted long enough. */
export class LastingNotices {
  /** The current notices and the monotonic time at which each is due, by message. */
  #current = new Map<string, { readonly notice: PodNotice; readonly dueMs: number }>();

  set(notices: readonly DelayedNotice[], nowMs: number): void {
    this.#current = new Map(
      notices.map(({ delayMs = NOTICE_DELAY_MS, ...notice }) => {
        const dueMs = this.#current.get(notice.message)?.dueMs ?? nowMs + delayMs;
        return [notice.message, { notice, dueMs }];
      }),
    );
  }

  report(context: ApplyContext): void {
    for (const { dueMs, notice } of this.#current.values())
      if (dueMs <= context.nowMs) context.notices.push(notice);
      else context.requeueAt(dueMs);
  }
}
