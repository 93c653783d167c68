/**
 * One fault makes several components report a problem, and each knows only its own symptom. This module chooses what a
 * person reads: the causes first, with their effect on traffic, and without the problems that follow from them. It
 * changes neither the list of problems nor the fleet's health.
 */
import type { FleetProblem, FleetView } from "@bulrush/proto/admin";

/** Returns what happens to traffic while no Typha is ready. A replica that is not ready still sends what it can read. */
export function outageEffect(connectedAgents: number): string {
  if (connectedAgents > 0)
    return "Running pods keep their policy. Some changes do not reach the agents, and no new agent is served";
  return "Running pods keep their policy. New pods do not start, unless the cluster has no policy";
}

/** A problem that is shown. Its severity is the highest among itself and the problems that follow from it. */
export interface Finding extends FleetProblem {
  /** The effect on traffic, if it is known and the message does not state it. */
  readonly effect?: string | undefined;
}

export interface Diagnosis {
  /** Errors first, and causes before other problems. */
  readonly findings: readonly Finding[];
  /** The problems that follow from a finding or from the outage. */
  readonly folded: readonly FleetProblem[];
}

interface Cause {
  /** The kinds that follow from this one. */
  readonly explains?: readonly string[];
  /** The kinds that follow from it if they are about the same replica. */
  readonly explainsOwn?: readonly string[];
}

/**
 * The kinds that can cause other problems, in the order in which they are shown. No kind that reports a node without
 * enforcement may be listed as following from one, and no kind may follow from a later one.
 */
const CAUSES: ReadonlyMap<string, Cause> = new Map<string, Cause>([
  ["APIServerUnreachable", { explainsOwn: ["TyphaPodNotReady"] }],
  ["APIServerRefusesTypha", {}],
  ["ClusterInformationMissing", { explains: ["TyphaNotReady", "NodesUnknown"] }],
  ["CertificateExpired", { explains: ["TyphaUnreachable"] }],
  ["TyphaStale", { explainsOwn: ["TyphaPodNotReady"] }],
  ["TyphaNotReady", { explainsOwn: ["TyphaPodNotReady"], explains: ["NodesUnknown"] }],
  ["TyphaStarting", { explainsOwn: ["TyphaPodNotReady"] }],
  ["TyphaPodNotReady", { explainsOwn: ["TyphaUnreachable"] }],
  ["FleetUnknown", {}],
  ["DiscoveryFailed", {}],
  ["TyphaUnreachable", {}],
  ["ClientsRejected", { explains: ["TyphaFull", "TyphaOverLimit"] }],
  ["ManagerVolumePending", { explains: ["ManagerDown", "UploadFailing"] }],
  ["ManagerNotReady", { explains: ["ManagerDown", "UploadFailing"] }],
  ["ManagerNotInSync", { explains: ["ManagerTaskFailing", "UploadFailing"] }],
]);
const CAUSE_ORDER = [...CAUSES.keys()];

/** The kinds that follow when no Typha is ready. The manager needs Typha to become ready. */
const FOLLOW_OUTAGE: ReadonlySet<string> = new Set([
  "AgentRollout",
  "ManagerDown",
  "ManagerNotInSync",
  "ManagerNotReady",
  "ManagerTaskFailing",
  "UploadFailing",
]);

const NO_UPDATES =
  "The node keeps its rules, and starts no new pods unless the cluster has no policy. If no agent has run since it booted, it may enforce nothing";
const OTHERS_SERVE = "None on traffic while another replica is ready and has room";
const NO_MANAGER =
  "None on traffic. Flows are not recorded, policies get no status, and reverted changes stay in the API";

/** The effects that hold while at least one Typha is ready. */
const EFFECTS: Readonly<Record<string, string>> = {
  APIServerUnreachable:
    "Running pods keep their policy. The nodes of an affected replica get no policy changes, and their new pods do not start, unless the cluster has no policy",
  TyphaStarting: OTHERS_SERVE,
  TyphaStale: OTHERS_SERVE,
  TyphaNotReady: OTHERS_SERVE,
  TyphaPodNotReady: OTHERS_SERVE,
  ClientsRejected: "These nodes keep the rules that they have, if any, and get no policy changes",
  TyphaFull: "None on the connected nodes. A new or restarted agent gets no policy unless another replica has room",
  AgentMissing: NO_UPDATES,
  AgentLagging: "The node enforces older policy, and its new pods may wait for their network",
  ManagerVolumePending: NO_MANAGER,
  ManagerNotReady: NO_MANAGER,
};

/**
 * Returns whether it is known that no Typha is ready. `readyPods` is the number of Typha's pods that Kubernetes reports
 * as ready, if it is known. A replica that does not respond proves nothing, because the fault may be the observer's.
 */
export function isOutage({ typhas }: Pick<FleetView, "typhas">, readyPods?: number): boolean {
  if (typhas.some(({ report }) => report?.status.ready)) return false;
  const haveAllResponded = typhas.length > 0 && typhas.every(({ report }) => report !== null);
  return haveAllResponded || readyPods === 0;
}

/** Orders the problems, and folds away those that follow from another. `isDown` is the result of {@link isOutage}. */
export function diagnose(problems: readonly FleetProblem[], isDown: boolean): Diagnosis {
  const hasPodProblem = problems.some(({ kind }) => kind === "TyphaPodNotReady");
  const followsOutage = ({ kind }: FleetProblem): boolean =>
    isDown && (FOLLOW_OUTAGE.has(kind) || (kind === "FleetUnknown" && hasPodProblem));
  const causes = problems.filter(({ kind }) => CAUSES.has(kind));
  const findings: Finding[] = [];
  const folded: FleetProblem[] = [];
  for (const problem of problems) {
    if (followsOutage(problem) || causes.some((cause) => explains(cause, problem))) {
      folded.push(problem);
      continue;
    }
    const causesOutage = isDown && problem.kind === "TyphaPodNotReady";
    const causesError = problems.some((other) => other.severity === "error" && explains(problem, other));
    const severity = causesOutage || causesError ? "error" : problem.severity;
    // The outage has one effect on every node, which the caller states once.
    findings.push({ ...problem, severity, effect: isDown ? undefined : EFFECTS[problem.kind] });
  }
  findings.sort((a, b) => Number(a.severity !== "error") - Number(b.severity !== "error") || rankOf(a) - rankOf(b));
  return { findings, folded };
}

function explains(cause: FleetProblem, problem: FleetProblem): boolean {
  const { explains: kinds = [], explainsOwn = [] } = CAUSES.get(cause.kind) ?? {};
  return kinds.includes(problem.kind) || (explainsOwn.includes(problem.kind) && cause.subject === problem.subject);
}

function rankOf({ kind }: FleetProblem): number {
  return CAUSES.has(kind) ? CAUSE_ORDER.indexOf(kind) : CAUSE_ORDER.length;
}
