import * as v from "valibot";
import { doc, type Infer } from "../schema.ts";
import { bgp } from "./bgp-report.ts";
import { nodeProblem, protection } from "./problem.ts";
import { list, text, uint } from "./schema.ts";

/**
 * Size limits of a node report. Lengths are in UTF-8 bytes. The problems and the rejected policies always fit in a client
 * frame, and the sender must limit the notices to the bytes that remain.
 */
export const NODE_REPORT_LIMITS = { rejected: 10, policy: 400, reason: 500, notices: 20 } as const;

const count = uint(1_000_000);
const rejection = v.object({
  policy: doc(text(0, NODE_REPORT_LIMITS.policy), "Has the form `Kind namespace/name` or `Kind name`."),
  reason: text(0, NODE_REPORT_LIMITS.reason),
});

const notices = v.object({
  listed: doc(
    list(nodeProblem, NODE_REPORT_LIMITS.notices),
    "BlockedPod, StartupTaintKept, StateNotSaved, UploadFailing, PacketsDropped, PacketsWouldDrop, AddressRefused, MarkOverlap, MissingKernelFeature, UnknownPod, ConnectionsKept and DomainNamesIgnored notices, then at most one DegradedIdentity notice for the node.",
  ),
  omitted: doc(count, "BlockedPod notices that did not fit in listed."),
});

const nodeReport = v.object({
  flowLogs: doc(v.boolean(), "Whether the agent records flows."),
  protection,
  unprotectedPods: doc(count, "Running pods on which policy is not enforced, including those that protection omits."),
  rejected: doc(list(rejection, NODE_REPORT_LIMITS.rejected), "Policies that failed closed."),
  omitted: doc(count, "Policies that did not fit in rejected."),
  notices: v.exactOptional(doc(notices, "What needs attention although the agent is ready. Absent if nothing does.")),
});
/** An agent's status beyond its acks. */
export type NodeReport = Infer<typeof nodeReport>;

/** The fields of a report. The admin API shows them unchanged, so a new field is declared only here. */
export const reportSections = {
  nodeReport: v.exactOptional(doc(nodeReport, "Only agents report it.")),
  bgp: v.exactOptional(doc(bgp, "Only bulrush-bgp reports it.")),
};

export const report = v.object({ type: v.literal("report"), ...reportSections });
/**
 * A client's status beyond its acks. The client sends it on each connection, and again when it changes. A change precedes
 * the next ack, so the report is at least as recent as the acknowledged sequence number.
 */
export type Report = Omit<Infer<typeof report>, "type">;
