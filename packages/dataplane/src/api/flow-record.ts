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
}

/** A flow that a rule denied or logged. Supports structured cloning. */
export interface FlowRecord extends FlowSource {
  /** Time of the first packet, in Unix milliseconds. */
  readonly atMs: number;
  /** Workload name such as "default/web", or the interface name of a host endpoint. Empty if no longer known. */
  readonly endpoint: string;
  readonly interfaceName: string;
  readonly source: string;
  readonly destination: string;
  /** IP protocol name such as "tcp", or its number if it has no known name. */
  readonly protocol: string;
  readonly sourcePort?: number;
  readonly destinationPort?: number;
  readonly icmp?: { readonly type: number; readonly code: number };
  /** For an egress denial, the name for which the pod resolved the destination, and why that did not allow the flow. */
  readonly resolved?: { readonly name: string; readonly reason: string };
  /** Number of logged packets. Excludes packets above the rule's log rate limit. */
  readonly packets: number;
}

/** The flow log records of one reporting interval. */
export interface FlowBatch {
  /** Flows, ordered by the time of their first packet. */
  readonly flows: readonly FlowRecord[];
  /** Packets lost to a socket overflow or the batch size limit. A lower bound: overflows do not report a count. */
  readonly lost: number;
}
