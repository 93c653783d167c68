import type { BgpReport } from "./bgp-report.ts";
import type { ReportedProblem } from "./protection-report.ts";

/**
 * An agent's status beyond its acks. The agent sends it on each connection, and again when it changes. A change precedes
 * the next ack, so the report is at least as recent as the acknowledged sequence number.
 */
export interface NodeReport {
  readonly type: "node-report";
  readonly flowLogs: boolean;
  /** Number of running pods on which policy is not enforced, including those that the ack's report omits. */
  readonly unprotectedPods: number;
  /** Policies that failed closed on the node. `policy` has the form `Kind namespace/name` or `Kind name`. */
  readonly rejected: readonly { readonly policy: string; readonly reason: string }[];
  /** Number of policies that did not fit in `rejected`. */
  readonly omitted: number;
  /** Pods that need attention although the agent is ready. Absent if there are none. */
  readonly notices?: {
    /**
     * BlockedPod, StateNotSaved, AddressRefused, ConnectionsKept and DomainNamesIgnored notices, then at most one
     * DegradedIdentity notice for the whole node.
     */
    readonly listed: readonly ReportedProblem[];
    /** Number of BlockedPod notices that did not fit in `listed`. */
    readonly omitted: number;
  };
  /** Only `bulrush-bgp` sends this field, and it leaves the others empty. */
  readonly bgp?: BgpReport;
}

/** The denied flows of a version 1 agent. A server ignores the message and its fields. */
export interface FlowReport {
  readonly type: "flow-report";
}

/**
 * Size limits of a node report. Lengths are in UTF-16 code units. The rejected policies always fit in a client frame,
 * and the sender must limit the notices to the bytes that remain.
 */
export const NODE_REPORT_LIMITS = { rejected: 10, policy: 400, reason: 500, notices: 20 } as const;
