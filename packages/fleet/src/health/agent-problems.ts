/** The problems of agents: those that are missing or late, and those that they report themselves. */
import { formatList } from "@bulrush/base";
import type { ClientView, FleetProblem, ReplicaReport } from "@bulrush/proto/admin";
import type { ClusterFacts } from "./fleet-facts.ts";
import { error, warning } from "./fleet-problem.ts";
import { inspectPod, LAG_REMEDY, seconds } from "./problem-text.ts";

/** An agent lags if it has not applied a change of this age. */
export const MAX_UNAPPLIED_MS = 10_000;

/**
 * @problem NoAgents No enforcing agent is connected, and no Node is expected to run one. Remedy: Check that the
 * agent's node selector and affinity match a node.
 */
export function noAgents(hasShadows: boolean): FleetProblem {
  return error(
    "NoAgents",
    "agents",
    hasShadows
      ? "Only agents in shadow mode are connected"
      : "No agent is connected, and no Node is expected to run one",
    "Start an enforcing agent. In Kubernetes, check that the agent's node selector and affinity match a node",
  );
}

/**
 * @problem AgentMissing No agent is connected from a node that should run one. Remedy: Check the agent's pod and log
 * on that node.
 */
export function missingAgents(
  nodes: readonly string[],
  unexpected: readonly string[],
  cluster: ClusterFacts,
): FleetProblem[] {
  const pods = new Map(cluster.unreadyAgents.map((each) => [each.node, each]));
  const remedy =
    unexpected.length > 0
      ? `Check the agent on the node, and that FELIX_FELIXHOSTNAME is the Node's name: agents are connected as ${formatList(unexpected)}`
      : "Check that the agent runs there and can reach Typha's port. If the node should run no agent, change TYPHA_AGENTNODESELECTOR";
  return nodes.map((node) => {
    const message = `No agent is connected from node ${node}`;
    const unready = pods.get(node);
    return unready === undefined
      ? error("AgentMissing", node, message, remedy)
      : error("AgentMissing", node, `${message}: ${unready.reason}`, inspectPod(unready, cluster));
  });
}

/**
 * During a migration, Calico protects the nodes that are not yet expected to run an agent.
 *
 * @problem AgentInShadowMode A node's agent programs no rules. Remedy: Finish migrating the node.
 */
export function shadowAgent(node: string, isExpected: boolean): FleetProblem {
  const message = `The agent on node ${node} is in shadow mode and programs no rules`;
  return (isExpected ? error : warning)("AgentInShadowMode", node, message, "Finish migrating the node");
}

/**
 * Reports a tainted node, unless one of its enforcing `agents` gives the reason in a notice.
 *
 * @problem StartupTaintKept A node has the startup taint, so ordinary pods are not scheduled on it. This is normal while
 * the node starts. Remedy: Follow the reason in the message. See docs/how-to/kubernetes.md#if-a-node-keeps-the-taint.
 */
export function keptTaint(node: string, agents: readonly ClientView[], isShadow: boolean): FleetProblem[] {
  const notices = agents.flatMap(({ nodeReport }) => nodeReport?.notices?.listed ?? []);
  if (notices.some(({ kind }) => kind === "StartupTaintKept")) return [];
  const kept = (reason: string, remedy: string): FleetProblem[] => {
    const message = `Node ${node}: The startup taint keeps pods off the node, because ${reason}`;
    return [warning("StartupTaintKept", node, message, remedy)];
  };
  if (agents.length > 0) return kept("its agent has not removed it yet", "If this persists, read the agent's log");
  if (isShadow) return kept("its agent is in shadow mode", "Finish migrating the node, or remove the taint");
  return kept(
    "no agent is connected from it",
    "Check the agent's pod. If the node should run no agent, remove the taint",
  );
}

/**
 * @problem AgentsUnknown Some agents may be connected to a replica that does not respond. Remedy: Restore the replica,
 * or wait for the agents to move.
 */
export function unknownAgents(nodes: readonly string[]): FleetProblem[] {
  if (nodes.length === 0) return [];
  const message = `Cannot check the agents of ${formatList(nodes)}: they may be connected to a replica that does not respond`;
  return [error("AgentsUnknown", "Typha", message, "Restore the replica, or wait for the agents to move")];
}

/**
 * @problem AgentLagging An agent has not applied a change within 10 seconds. Remedy: Check its log and CPU usage.
 */
export function laggingAgent({ hostname, appliedSequence, unappliedMs = 0 }: ClientView): FleetProblem {
  const delay =
    appliedSequence === null
      ? `has applied nothing since it connected ${seconds(unappliedMs)} ago`
      : `has not applied a change from ${seconds(unappliedMs)} ago`;
  return error("AgentLagging", hostname, `The agent on node ${hostname} ${delay}`, LAG_REMEDY);
}

/**
 * @problem AgentDuplicate Several agents use one node name. Remedy: Stop the extra agent, or give each host its own
 * `FELIX_FELIXHOSTNAME`.
 */
export function duplicateAgent(node: string, connections: readonly ClientView[]): FleetProblem[] {
  if (connections.every(({ clientId }) => clientId === connections[0]?.clientId)) return [];
  const peers = connections.slice(0, 5).map(({ peer }) => peer);
  const message = `Several agents use the node name ${node}: ${peers.join(", ")}`;
  const remedy = "Stop the extra agent, or give each host its own FELIX_FELIXHOSTNAME";
  return [warning("AgentDuplicate", node, message, remedy)];
}

/**
 * @problem AgentStarting An agent has not reported its status yet. Remedy: Check again in a few seconds.
 */
export function startingAgent({ hostname, appliedSequence, unappliedMs = 0 }: ClientView): FleetProblem[] {
  if (appliedSequence !== null || unappliedMs > MAX_UNAPPLIED_MS) return [];
  // This is an error because an agent that crashes before each first report never starts to lag.
  const message = `The agent on node ${hostname} has not reported its status yet`;
  return [error("AgentStarting", hostname, message, "Check again in a few seconds")];
}

/** The problems that every agent has while it starts. */
const WHILE_STARTING: ReadonlySet<string> = new Set(["AgentMissing", "AgentStarting", "AgentPodNotReady"]);

/** With an autoscaler, nodes join all the time. */
export function tolerateStart(problem: FleetProblem, joining: ReadonlySet<string>): FleetProblem {
  const isRoutine = WHILE_STARTING.has(problem.kind) && joining.has(problem.subject);
  return isRoutine ? { ...problem, severity: "warning" } : problem;
}

/** Returns whether a replica has asked a client to leave so recently that the client may not have acknowledged since. */
export function isMovingClients({ events }: ReplicaReport, nowMs: number): boolean {
  return events.some(({ kind, at }) => kind === "shed" && nowMs - Date.parse(at) <= MAX_UNAPPLIED_MS);
}

export function agentProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  return (nodeReport?.protection.problems ?? []).map(({ kind, subject, message, remedy }) =>
    error(kind, kind === "UnprotectedPod" ? subject : hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

/** The notices that mean that a whole node does not follow policy. They concern every manifest. */
const LAPSES: ReadonlySet<string> = new Set(["EnforcementPaused", "FrozenRules"]);

export function severityOfNotice({ kind }: { readonly kind: string }): FleetProblem["severity"] {
  return LAPSES.has(kind) ? "error" : "warning";
}

export function lapseProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  const notices = nodeReport?.notices?.listed.filter(({ kind }) => LAPSES.has(kind)) ?? [];
  return notices.map(({ kind, message, remedy }) => error(kind, hostname, `Node ${hostname}: ${message}`, remedy));
}

/**
 * This is a warning, because some nodes cannot run the agent, such as those of Windows or Fargate.
 *
 * @problem NodesExcluded Some nodes have pods, but the agent's node selector or affinity excludes them, so Bulrush
 * enforces no policy for those pods. Remedy: Include the nodes in `agent.nodeSelector` and `agent.affinity`, or move
 * the pods.
 */
export function excludedProblem(nodes: readonly string[]): FleetProblem {
  const message = `Bulrush enforces no policy for the pods on ${formatList(nodes)}, which the agent's node selector excludes`;
  return warning("NodesExcluded", "pods", message, "Run the agent there, or move the pods");
}

/** A kind that only newer agents know is a warning. */
export function noticeProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  const notices = nodeReport?.notices?.listed.filter(({ kind }) => kind !== "UploadFailing" && !LAPSES.has(kind)) ?? [];
  return notices.map(({ kind, subject, message, remedy }) =>
    kind === "BlockedPod"
      ? error(kind, subject, `Node ${hostname}: ${message}`, remedy)
      : warning(kind, hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

/** Returns one warning for all agents that fail alike, as they do when the manager is down. Shadow agents count too. */
export function uploadProblems(agents: readonly ClientView[]): FleetProblem[] {
  const failures = agents.flatMap(({ hostname, nodeReport }) => {
    const notices = nodeReport?.notices?.listed.filter(({ kind }) => kind === "UploadFailing") ?? [];
    return notices.map((notice) => ({ hostname, ...notice }));
  });
  const byMessage = Map.groupBy(failures, ({ message }) => message);
  return [...byMessage.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const nodes = [...new Set(group.map(({ hostname }) => hostname))].sort();
    const where = `${nodes.length === 1 ? "Node" : "Nodes"} ${formatList(nodes)}`;
    return warning(first.kind, first.subject, `${where}: ${first.message}`, first.remedy);
  });
}

/** Returns the number of an agent's problems and notices that did not fit in its report. */
export function omittedProblems({ nodeReport: report }: ClientView): number {
  return report === undefined ? 0 : report.protection.omitted + report.omitted + (report.notices?.omitted ?? 0);
}
