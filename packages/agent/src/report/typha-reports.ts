import type { Rejection } from "@bulrush/calc";
import type { FlowRecord, ProtectionProblem } from "@bulrush/dataplane";
import { objectName } from "@bulrush/model";
import { FLOW_REPORT_LIMITS, NODE_REPORT_LIMITS, type NodeReport, type ReportedFlow } from "@bulrush/proto";

/** Builds the node report within the protocol's limits. It lists one policy per namespace ahead of the rest. */
export function nodeReport(
  flowLogs: boolean,
  problems: readonly ProtectionProblem[],
  rejections: readonly Rejection[],
): NodeReport {
  const limits = NODE_REPORT_LIMITS;
  const onePerNamespace = new Map(rejections.map((rejection) => [rejection.namespace, rejection])).values();
  const rejected = [...new Set([...onePerNamespace, ...rejections.slice(0, limits.rejected)])]
    .slice(0, limits.rejected)
    .map((rejection) => ({
      policy: objectName(rejection).slice(0, limits.policy).toWellFormed(),
      reason: rejection.reason.slice(0, limits.reason).toWellFormed(),
    }));
  const unprotectedPods = new Set(problems.flatMap(({ kind, subject }) => (kind === "UnprotectedPod" ? subject : [])))
    .size;
  return { type: "node-report", flowLogs, unprotectedPods, rejected, omitted: rejections.length - rejected.length };
}

/** Converts a flow log record to its wire form, in which text is printable ASCII. */
export function reportedFlow(record: FlowRecord): ReportedFlow {
  const { verdict, direction, source, destination, protocol, packets, destinationPort: port } = record;
  const ascii = (text: string): string => text.slice(0, FLOW_REPORT_LIMITS.text).replaceAll(/[^ -~]/g, "?");
  const rule = { tier: ascii(record.tier), policy: ascii(record.policy), rule: ascii(record.rule) };
  return { verdict, direction, source, destination, protocol, ...rule, packets, ...(port !== undefined && { port }) };
}
