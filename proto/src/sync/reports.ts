import * as v from "valibot";
import type { Infer } from "../admin/schemas.ts";
import { bgp } from "./bgp-report.ts";
import { reportedProblem } from "./protection-report.ts";
import { list, text, uint } from "./schema.ts";

/**
 * Size limits of a node report. Lengths are in UTF-16 code units. The rejected policies always fit in a client frame,
 * and the sender must limit the notices to the bytes that remain.
 */
export const NODE_REPORT_LIMITS = { rejected: 10, policy: 400, reason: 500, notices: 20 } as const;

const count = uint(1_000_000);
const rejection = v.object({ policy: text(0, NODE_REPORT_LIMITS.policy), reason: text(0, NODE_REPORT_LIMITS.reason) });

export const nodeReport = v.object({
  type: v.literal("node-report"),
  /** Whether the agent records flows. */
  flowLogs: v.boolean(),
  /** Number of running pods on which policy is not enforced, including those that the ack's report omits. */
  unprotectedPods: count,
  /** Policies that failed closed on the node. `policy` has the form `Kind namespace/name` or `Kind name`. */
  rejected: list(rejection, NODE_REPORT_LIMITS.rejected),
  /** Number of policies that did not fit in `rejected`. */
  omitted: count,
  /** Pods that need attention although the agent is ready. Absent if there are none. */
  notices: v.exactOptional(
    v.object({
      /**
       * BlockedPod, StateNotSaved, AddressRefused, ConnectionsKept and DomainNamesIgnored notices, then at most one
       * DegradedIdentity notice for the whole node.
       */
      listed: list(reportedProblem, NODE_REPORT_LIMITS.notices),
      /** Number of BlockedPod notices that did not fit in `listed`. */
      omitted: count,
    }),
  ),
  /** Only `bulrush-bgp` sends this field, and it leaves the others empty. */
  bgp: v.exactOptional(bgp),
});
/**
 * An agent's status beyond its acks. The agent sends it on each connection, and again when it changes. A change precedes
 * the next ack, so the report is at least as recent as the acknowledged sequence number.
 */
export type NodeReport = Infer<typeof nodeReport>;
