import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";

/** The rule that logged a packet, as encoded in its NFLOG prefix. */
export interface FlowSource {
  readonly verdict: "deny" | "log";
  readonly direction: "ingress" | "egress";
  /** Tier name. Empty if a profile or the endpoint's default deny produced the verdict. */
  readonly tier: string;
  /** Policy or profile, such as "np/default/allow-dns", "gnp/base" or "profile NAME". Empty for a default deny. */
  readonly policy: string;
  /** Rule position, such as "rule 0", or the reason for a default deny: "end of tier" or "no profile". */
  readonly rule: string;
  /** Set for a built-in drop. `rule` is then its name. */
  readonly builtIn?: {
    /** An address of the local pod that sent the packet, whatever source address the packet has. */
    readonly sender: string | undefined;
  };
}

/**
 * The totals of like connections in about one second, seen at one local end. Supports structured cloning.
 *
 * `count` and `answered` are increments, so a late reply has `count` 0 and `answered` 1. Both are 0 for the match
 * of a Log rule whose packet was neither tracked nor denied at this end.
 */
export interface ObservedFlow extends Omit<RecordedFlow, "source" | "destination" | "node"> {
  /** The canonical address before SNAT. */
  readonly source: string;
  /** The canonical address after DNAT. */
  readonly destination: string;
  /** The workload at the local end at the time, such as `namespace/pod`. Absent if that end is the host. */
  readonly workload?: string;
  /** The workload at the other end, if that was also on this host. */
  readonly peerWorkload?: string;
  /** The ends that have an address of this host. The datastore lacks some, such as those of a pod bridge or a DNS cache. */
  readonly hostEnds?: readonly ("source" | "destination")[];
  /** For an end on a pod's second veth, the pod's primary address. The datastore knows the pod only by that. */
  readonly primary?: { readonly [End in "source" | "destination"]?: string };
  /** The address of the Service that resolved `domain`, if the dataplane cannot tell whether it is trusted. */
  readonly resolver?: string;
  /**
   * Set for connections that were found in the conntrack table, and may have been counted before. `count` and
   * `answered` are then lower bounds of the flow's totals, not increments.
   */
  readonly isOngoing?: true;
}

/** The flows and losses since the previous batch. */
export interface FlowBatch {
  readonly flows: readonly ObservedFlow[];
  readonly gaps: readonly Omit<FlowGap, "node">[];
}
