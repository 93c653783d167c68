import type { Rejection } from "@bulrush/calc";
import { countUnprotected, type Protection } from "@bulrush/dataplane";
import { objectName } from "@bulrush/model";
import {
  CLIENT_MESSAGE_LIMITS,
  degradedIdentitySummary,
  NODE_REPORT_LIMITS,
  type NodeReport,
  type NodeProblem,
  protectionReport,
  truncateProblem,
  truncateText,
} from "@bulrush/proto";

/** Most nodes have the same notices of these kinds, so each lists only a few. */
const LISTED_KINDS = [
  "EnforcementPaused",
  "FrozenRules",
  "StartupTaintKept",
  "StateNotSaved",
  "UploadFailing",
  "GateInactive",
  "PacketsDropped",
  "PacketsWouldDrop",
  "AddressRefused",
  "ConnectionsKept",
  "DomainNamesIgnored",
  "MarkOverlap",
  "MissingKernelFeature",
  "NodeFailsafePorts",
  "UnknownPod",
];
/** Notices of each kind in `LISTED_KINDS` in a report to Typha. BlockedPod notices are not subject to this limit. */
const MAX_PER_KIND = 3;

/**
 * Builds the node report within the protocol's limits. It lists one policy per namespace ahead of the rest.
 * `stateError` is the reason why the agent cannot save its state, if any.
 */
export function nodeReport(
  flowLogs: boolean,
  protection: Protection,
  rejections: readonly Rejection[],
  notices: readonly NodeProblem[],
  stateError = "",
): NodeReport {
  const limits = NODE_REPORT_LIMITS;
  const onePerNamespace = new Map(rejections.map((rejection) => [rejection.namespace, rejection])).values();
  const rejected = [...new Set([...onePerNamespace, ...rejections.slice(0, limits.rejected)])]
    .slice(0, limits.rejected)
    .map((rejection) => ({
      policy: truncateText(objectName(rejection), limits.policy),
      reason: truncateText(rejection.reason, limits.reason),
    }));
  const isPaused = notices.some(({ kind }) => kind === "EnforcementPaused");
  const unprotectedPods = isPaused ? protection.workloads : countUnprotected(protection);
  const omitted = rejections.length - rejected.length;
  const report = { flowLogs, protection: protectionReport(protection), unprotectedPods, rejected, omitted };
  const all = stateError === "" ? notices : [...notices, stateNotSaved(stateError)];
  return all.length === 0 ? report : { ...report, notices: noticesWithin(report, all) };
}

/**
 * @problem StateNotSaved An agent cannot write `StateDir`, so after a reboot its pods may have no network until it reaches
 * Typha. Remedy: Free some space, or make the directory writable and check the agent's SELinux type.
 */
function stateNotSaved(reason: string): NodeProblem {
  return {
    kind: "StateNotSaved",
    subject: "StateDir",
    message: `The agent cannot save its state, so after a reboot pods may have no network until it reaches Typha: ${reason}`,
    remedy: "Make StateDir writable and free some space. On SELinux hosts, check agent.podSecurityContext",
  };
}

/** Selects the notices that fit in one frame with the rest of the report, BlockedPod first. */
function noticesWithin(report: NodeReport, notices: readonly NodeProblem[]): NonNullable<NodeReport["notices"]> {
  const blocked = notices.filter(({ kind }) => kind === "BlockedPod");
  const fewOfEachKind = LISTED_KINDS.flatMap((listedKind) =>
    notices.filter(({ kind }) => kind === listedKind).slice(0, MAX_PER_KIND),
  );
  // One place remains for a blocked pod, and one for the summary of degraded identities.
  const others = fewOfEachKind.slice(0, NODE_REPORT_LIMITS.notices - 2);
  const listed = [
    ...blocked.slice(0, NODE_REPORT_LIMITS.notices - 1 - others.length),
    ...others,
    ...degradedIdentitySummary(notices),
  ].map(truncateProblem);
  // JSON includes the field names, so it is longer than the wire encoding.
  while (listed.length > 0 && Buffer.byteLength(JSON.stringify([report, listed])) > CLIENT_MESSAGE_LIMITS.maxBodyBytes)
    listed.pop();
  return { listed, omitted: blocked.length - listed.filter(({ kind }) => kind === "BlockedPod").length };
}
