import type { Address } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";
import type { ResolvedEnd } from "./host-endpoints.ts";

/** Returns the field of a policy or profile that has the rules of a direction. */
export function ruleListOf(direction: Direction): "inbound_rules" | "outbound_rules" {
  return direction === "ingress" ? "inbound_rules" : "outbound_rules";
}

/**
 * The source or destination of a flow: a workload name (`namespace/pod` in Kubernetes), a workload endpoint ID, a node
 * name, a host endpoint (`node/name`), or an IP address. An address resolves to its endpoint or node, if any.
 */
export type FlowEnd =
  | { readonly workload: string }
  | { readonly endpoint: WorkloadEndpointID }
  | { readonly host: string }
  | { readonly hostEndpoint: string }
  | { readonly address: string }
  /** A destination outside the cluster whose canonical domain name the source has just resolved. */
  | { readonly domain: string }
  | { readonly domain: string; readonly address: string }
  /** An end that is not in the state, such as a pod that the input does not list. */
  | { readonly assumed: ResolvedEnd };

/** A flow to evaluate, described by the first packet of its connection. */
export interface Flow {
  readonly source: FlowEnd;
  readonly destination: FlowEnd;
  /** A protocol number or case-insensitive name (tcp, udp, sctp, icmp, icmpv6, udplite). */
  readonly protocol: string | number;
  /** The destination port, for protocols that have ports. */
  readonly port?: number;
  /** The source port. If unset, the flow uses a port that no rule lists. */
  readonly sourcePort?: number;
  /** The ICMP type and code (default 0). If unset, the flow uses a type that no rule lists. */
  readonly icmp?: { readonly type: number; readonly code?: number };
  /**
   * The IP version. Defaults to the version of an address given in the flow. Without an address, defaults to 4, or to 6
   * if the source and destination have only IPv6 in common.
   */
  readonly ipVersion?: 4 | 6;
  /** Set if a node translates the destination (DNAT). `destination` and `port` are then those of the backend. */
  readonly original?: OriginalDestination;
  /** The canonical DNS names of the Services that the source looked up to find the destination. */
  readonly aliases?: readonly string[];
  readonly evidence?: Evidence;
}

/** Decides the conditions of rules for a past flow, whose addresses may have other owners now. */
export interface Evidence {
  /** Returns whether an IP set has the end with this address object, or undefined to look the address up. */
  isMember(setId: string, address: Address | undefined): boolean | undefined;
  /** Returns whether the source resolved the destination for any of the domain name patterns. */
  isResolved(patterns: readonly string[]): boolean;
  /** Returns whether to take a field that the flow lacks as one of `values`. */
  assume(field: string, values: string): boolean;
}

/** The destination that a client addressed, such as a Service's cluster IP and port. */
export interface OriginalDestination {
  /** Absent if it is not known, as for a manifest that leaves the cluster IP to the cluster. */
  readonly address?: string | undefined;
  readonly port?: number | undefined;
  /** The node that translates. Defaults to the source's node, or else the destination's. */
  readonly node?: string | undefined;
  /** Whether that node also replaces the source with its own address, if it sends the packet to another machine. */
  readonly masquerade?: boolean;
  /** The translation by another node, if the source node sends the packet untracked and the network delivers it there. */
  readonly untracked?: Pick<OriginalDestination, "node" | "masquerade">;
}

/**
 * The result of one evaluation step.
 *
 * - matched: all conditions of the rule match.
 * - not-matched: a condition of the rule does not match.
 * - omitted: the rule does not apply to this IP version.
 * - skipped: the policy is staged, or a staged policy replaces it.
 * - ended: a default action applied, such as the deny at the end of a tier.
 */
export type StepOutcome = "matched" | "not-matched" | "omitted" | "skipped" | "ended";

/** One step of policy evaluation: a rule, a skipped policy or a default action. */
export interface ExplainStep {
  /** The tier name, or "" for steps outside a tier, such as profile rules. */
  readonly tier: string;
  /** The policy ID (`kind/namespace/name`, or `kind/name` if global), `profile/name`, or "" for a default action. */
  readonly policy: string;
  /** The zero-based index in the ingress or egress rules, or null if the step is not a rule. */
  readonly rule: number | null;
  readonly outcome: StepOutcome;
  /** The action that this step of policy evaluation applied to the flow. */
  readonly action: "allow" | "deny" | "pass" | "log" | "none";
  /** A human-readable reason for the outcome, such as the condition that failed. */
  readonly why: string;
  /** See {@link Decision.by}. If set for a rule, `why` continues the sentence: "allows TCP port 80, but only from ...". */
  readonly by?: string;
}

/** A verdict with the tier, policy and rule that produced it. */
export interface Decision {
  readonly verdict: "allow" | "deny";
  /** The deciding tier, or "" if a profile or the final default deny decided. */
  readonly tier: string;
  /** The deciding policy in the format of {@link ExplainStep.policy}, or "" for a default action. */
  readonly policy: string;
  /** The zero-based index of the deciding rule after conversion, as in counters and flow logs, or null. */
  readonly rule: number | null;
  /**
   * The cause in the terms of Kubernetes policies, such as "NetworkPolicy shop/db ingress[0]". Absent if a Calico
   * policy, tier or built-in rule is the cause. `decidedBy` formats either kind.
   */
  readonly by?: string;
  /** A human-readable reason for the verdict. */
  readonly why: string;
}

/** The decision of one policy stage, such as preDNAT. The verdict "none" passes the packet to the next stage. */
export interface Outcome extends Omit<Decision, "verdict"> {
  readonly verdict: Decision["verdict"] | "none";
}

/** A policy that covers the flow's direction but does not select the endpoint. */
export interface UnselectedPolicy {
  readonly tier: string;
  readonly policy: string;
  /** The selector terms that the endpoint's labels do not satisfy. */
  readonly why: string;
}

/** The verdict of the source's egress policy or of the destination's ingress policy. */
export interface SideVerdict extends Decision {
  /**
   * The evaluation steps in order, ending with the deciding step. In a full explanation, a Kubernetes rule is one step,
   * however many rules it converts to.
   */
  readonly steps: readonly ExplainStep[];
  /** IDs of the Kubernetes NetworkPolicies that isolate the pod. Present only if the flow is denied for lack of a rule. */
  readonly isolatedBy?: readonly string[];
  /** One line of YAML with a rule that would allow the flow in any policy of `isolatedBy`. Only in a full explanation. */
  readonly missingRule?: string;
  /** The outcome if the deciding rule or tier default were removed. Absent for the final default deny. */
  readonly next?: Outcome;
  /** The outcome if staged policies were enforced. Absent if no staged policy affects the endpoint. */
  readonly staged?: Outcome;
  /** Up to 50 policies that do not select the endpoint. Present only in a full explanation. */
  readonly unselected?: readonly UnselectedPolicy[];
}

/** The verdict of one policy stage of a host endpoint on the flow's path. */
export interface HostVerdict extends Omit<SideVerdict, "verdict" | "unselected"> {
  /** The host endpoint ID, as `node/name`. */
  readonly endpoint: string;
  readonly direction: Direction;
  /**
   * The policy stage. A packet traverses untracked (doNotTrack), pre-dnat (preDNAT), and then either normal for the
   * host's own traffic or forward (applyOnForward) for forwarded traffic.
   */
  readonly stage: "untracked" | "pre-dnat" | "normal" | "forward";
  /** With "none", the packet continues to the next stage. */
  readonly verdict: "allow" | "deny" | "none";
}

/** An end of a flow that is a node. */
export interface NodeEnd {
  readonly name: string;
  /** The address in the packet. Absent if the node has none of the flow's IP version. */
  readonly address?: string;
  /** Describes a source address other than the primary one, such as "VXLAN tunnel address". */
  readonly role?: string;
}

/** The overall verdict of a flow. The flow is allowed unless a workload or host endpoint on its path denies it. */
export interface FlowVerdict {
  readonly verdict: "allow" | "deny";
  readonly ipVersion: 4 | 6;
  /** Present if the source is a node or one of its addresses. Likewise `destinationNode`. */
  readonly sourceNode?: NodeEnd;
  readonly destinationNode?: NodeEnd;
  /** The source's egress verdict. Absent if the source is not a known workload. */
  readonly egress?: SideVerdict;
  /** The destination's ingress verdict. Absent unless it is a known workload, or a built-in rule of its node denies. */
  readonly ingress?: SideVerdict;
  /** Host endpoint verdicts in path order. Absent if no host endpoint was evaluated. */
  readonly hosts?: readonly HostVerdict[];
  /** Assumptions and caveats that apply to the verdict, if any. */
  readonly notes?: readonly string[];
  /** The overall verdict if staged policies were enforced. Absent if no staged policy affects the flow. */
  readonly staged?: "allow" | "deny";
}
