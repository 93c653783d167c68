/** The one definition of a healthy fleet, for Typha's API, the console, `status`, `wait` and `helm test`. */
import { pushAll } from "@bulrush/base";
import type { ClientView, FleetView } from "@bulrush/proto/admin";
import { isAgent, isEnforcingAgent, latestOfEach } from "./agent-connections.ts";
import {
  agentProblems,
  duplicateAgent,
  excludedProblem,
  isMovingClients,
  keptTaint,
  laggingAgent,
  lapseProblems,
  MAX_UNAPPLIED_MS,
  missingAgents,
  noAgents,
  noticeProblems,
  omittedProblems,
  shadowAgent,
  startingAgent,
  tolerateStart,
  unknownAgents,
  uploadProblems,
} from "./agent-problems.ts";
import { assessBgp } from "./assess-bgp.ts";
import { clusterProblems, outgrownRequests } from "./cluster-problems.ts";
import type { ClusterFacts, FleetFacts, HealthScope } from "./fleet-facts.ts";
import {
  certificateProblems,
  clientsRejected,
  discoveryProblems,
  rejectedHosts,
  replicaProblems,
} from "./replica-problems.ts";
import {
  missingObjects,
  objectProblems,
  rolloutProblems,
  unconfirmedChanges,
  unlistedPolicies,
  withinScope,
} from "./rollout-problems.ts";
import { selectProblems } from "./select-problems.ts";
import { usageOf } from "./usage.ts";

const NO_CLUSTER: ClusterFacts = { namespace: "", unreadyTyphas: [], unreadyAgents: [] };

/**
 * Computes the fleet's totals and problems. Healthy means protected and observed: every replica responds and is in sync,
 * at least one agent is connected, and every expected node has an agent that keeps up and reports no problem. Takes time
 * linear in the number of clients and nodes.
 */
export function assessFleet(facts: FleetFacts, scope: HealthScope = {}): FleetView {
  const { replicas, nowMs } = facts;
  const nodes = scope.nodes ?? facts.nodes;
  const expected = new Set(nodes);
  const isSelected = (node: string): boolean => scope.nodes === undefined || expected.has(node);
  const isEnforcing = (client: ClientView): boolean => isEnforcingAgent(client) && isSelected(client.hostname);
  const states = replicas.flatMap(({ value }) => value ?? []);
  const clients = states.flatMap((state) => state.clients.filter((each) => isAgent(each) && isSelected(each.hostname)));
  const connections = clients.filter(isEnforcing);
  const byNode = Map.groupBy(connections, ({ hostname }) => hostname);
  // An agent that is moving between replicas has two connections. Only the one with the latest report counts.
  const agents = latestOfEach(byNode);
  // If two hosts use one node name, the report of one must not hide the problems of the other.
  const byProcess = Map.groupBy(connections, ({ hostname, clientId }) => `${hostname} ${clientId}`);
  const processes = latestOfEach(byProcess);

  // These nodes have only an agent in shadow mode.
  const shadows = new Set(clients.flatMap(({ hostname }) => (byNode.has(hostname) ? [] : hostname)));
  const absent = [...expected].filter((node) => !byNode.has(node));
  const withoutAgent = absent.filter((node) => !shadows.has(node));
  const unexpected = nodes === undefined ? [] : [...byNode.keys()].filter((node) => !expected.has(node));
  const isComplete = facts.discoveryError === undefined && states.length === replicas.length;
  const lagging = agents.filter(({ unappliedMs = 0 }) => unappliedMs > MAX_UNAPPLIED_MS);
  const objects = objectProblems(states, processes);
  const unconfirmed = states.flatMap((state) => state.unconfirmed);
  const ofObjects = [...processes.flatMap(noticeProblems), ...objects, ...unconfirmedChanges(unconfirmed, nowMs)];
  const { cluster = NO_CLUSTER } = facts;
  // Unless every replica has responded, an absent agent may be connected to one that has not.
  const missing = new Set(isComplete ? absent : []);
  const tainted = isComplete ? (facts.taintedNodes ?? []).filter(isSelected) : [];
  const excluded = (facts.excludedNodes ?? []).filter(
    (node) => isSelected(node) && !byNode.has(node) && !shadows.has(node),
  );
  const rejected = rejectedHosts(states).filter(isSelected);
  const bgp = assessBgp(states, isComplete ? [...expected] : [], isSelected);
  const usage = usageOf(states, clients);
  const hasReadyReplica = states.some(({ report }) => report.status.ready);
  const certificates = states.flatMap(({ report }) => report.certificates);
  // An agent that has just moved has acknowledged nothing on its new connection. A rollout has to wait for that anyway.
  const expectsNewConnections = !scope.isInstallation && states.some(({ report }) => isMovingClients(report, nowMs));
  // A replica that serves none of the named nodes does not affect their rollout. If it may, they are AgentsUnknown.
  const needsEveryReplica = scope.nodes === undefined || scope.manifests === undefined;
  const found = [
    // These come first, because they cause other problems.
    ...missingObjects(states, scope),
    ...discoveryProblems(facts, needsEveryReplica),
    ...replicas.flatMap((replica) => replicaProblems(replica, hasReadyReplica, needsEveryReplica, nowMs)),
    ...(rejected.length > 0 ? [clientsRejected(rejected)] : []),
    ...certificateProblems(certificates, nowMs),
    ...(nodes?.length === 0 && agents.length === 0 ? [noAgents(shadows.size > 0)] : []),
    ...(isComplete ? missingAgents(withoutAgent, unexpected, cluster) : unknownAgents(absent)),
    ...[...shadows].map((node) => shadowAgent(node, missing.has(node))),
    ...[...processes, ...clients.filter(({ hostname }) => shadows.has(hostname))].flatMap(lapseProblems),
    ...(excluded.length > 0 ? [excludedProblem(excluded)] : []),
    ...lagging.map(laggingAgent),
    ...[...byNode].flatMap(([node, connections]) => duplicateAgent(node, connections)),
    ...(expectsNewConnections ? [] : processes.flatMap(startingAgent)),
    ...processes.flatMap(agentProblems),
    ...uploadProblems(clients),
    ...tainted.flatMap((node) => keptTaint(node, byNode.get(node) ?? [], shadows.has(node))),
    // Routing does not decide whether manifests are enforced.
    ...(bgp?.problems ?? []).map((problem) => (scope.manifests ? withinScope(problem, scope) : problem)),
    ...clusterProblems(cluster, scope, (node) => isSelected(node) && !missing.has(node)),
    ...outgrownRequests(cluster, usage.size?.nodes ?? 0),
    ...ofObjects.map((problem) => withinScope(problem, scope)),
  ];
  const joining = new Set(scope.toleratesJoining ? cluster.joiningNodes : []);
  const all = found.map((problem) => tolerateStart(problem, joining));
  if (scope.manifests !== undefined) {
    pushAll(all, unlistedPolicies(processes, scope.manifests.policies));
    for (const replica of replicas) pushAll(all, rolloutProblems(replica, isEnforcing));
  }

  const problems = selectProblems(all);
  return {
    healthy: all.every(({ severity }) => severity !== "error"),
    typhas: replicas.map(({ name, address, value }) => ({ name, address, report: value?.report ?? null })),
    agents: {
      expected: nodes === undefined ? null : expected.size,
      connected: agents.length,
      missing: missing.size,
      unknown: absent.length - missing.size,
      lagging: lagging.length,
      ...(unexpected.length > 0 && { unexpected: unexpected.length }),
    },
    pods: {
      running: sum(agents, ({ nodeReport }) => nodeReport?.protection.workloads ?? 0),
      unprotected: sum(agents, ({ nodeReport }) => nodeReport?.unprotectedPods ?? 0),
    },
    ...(bgp && { bgp: bgp.totals }),
    usage,
    rejectedObjects: new Set(objects.flatMap(({ severity, subject }) => (severity === "error" ? subject : []))).size,
    ...(rejected.length > 0 && { rejectedClients: rejected.length }),
    problems,
    omittedProblems: all.length - problems.length + sum(agents, omittedProblems),
  };
}

function sum<T>(items: readonly T[], count: (item: T) => number): number {
  return items.reduce((total, item) => total + count(item), 0);
}
