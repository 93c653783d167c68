import type { NodeProblem } from "@bulrush/proto";

/** Every kind of {@link ProtectionProblem}. These are also the `kind` label values of the agent's metric. */
export const PROTECTION_PROBLEM_KINDS = [
  "UnprotectedPod",
  "TunnelUnavailable",
  "StaleNodeAddress",
  "ForwardingBlocked",
  "LeftoverRules",
  "DomainNamesUnavailable",
  "UnprotectedHost",
  "UnmatchedHostEndpoint",
  "UnprotectedForwarding",
  "InvalidManifest",
] as const;

/** A condition on this node that leaves pod or host traffic unprotected or cut off. */
export type ProtectionProblem = NodeProblem<(typeof PROTECTION_PROBLEM_KINDS)[number]>;

/** Every kind of {@link PodNotice}. These are also the `kind` label values of the agent's metric. */
export const POD_NOTICE_KINDS = [
  "BlockedPod",
  "DegradedIdentity",
  "AddressRefused",
  "ConnectionsKept",
  "DomainNamesIgnored",
  "MarkOverlap",
  "PacketsDropped",
] as const;

/**
 * A local pod that needs attention although policy is enforced on it. Unlike a {@link ProtectionProblem}, it leaves the
 * agent ready. `subject` is the pod, as `namespace/name`, or its interface if the pod is unknown.
 *
 * - `BlockedPod`: the agent drops some or all of the pod's traffic for a reason other than policy.
 * - `DegradedIdentity`: the container runtime or the datastore did not say who the pod is.
 * - `AddressRefused`: an object, which `subject` describes, covers an address of a node or of the control plane.
 * - `ConnectionsKept`: a recent recheck kept connections with an uncertain verdict. `subject` is the node.
 * - `DomainNamesIgnored`: domain name rules open nothing for a pod that uses an untrusted resolver, or a host endpoint.
 * - `MarkOverlap`: the routing rule of another program, which `subject` names, depends on the ruleset's mark bits.
 * - `PacketsDropped`: a built-in rule, which `subject` names, keeps dropping the packets of a sender.
 */
export type PodNotice = NodeProblem<(typeof POD_NOTICE_KINDS)[number]>;

/** The local pod count and the reasons why policy is not enforced on this node. Any reason makes the agent unready. */
export interface Protection {
  /** Number of running local pods, protected or not. */
  readonly workloads: number;
  readonly problems: readonly ProtectionProblem[];
}

/** The policy enforcement status to report for local pods before the dataplane has first programmed the kernel. */
export const NOT_ASSESSED: Protection = { workloads: 0, problems: [] };

/** Returns the number of running local pods on which policy is not enforced. */
export function countUnprotected({ problems }: Protection): number {
  return new Set(problems.filter(({ kind }) => kind === "UnprotectedPod").map(({ subject }) => subject)).size;
}

/** Returns a phrase such as "14 of 14 local pods protected". */
export function protectionSummary(protection: Protection): string {
  return `${protection.workloads - countUnprotected(protection)} of ${protection.workloads} local pods protected`;
}
