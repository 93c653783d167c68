import { compareStrings, formatList, pluralize, printable } from "@bulrush/base";
import { isToolClient, SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { ClientView, FleetProblem, FleetView, PeerState, ReplicaReport } from "@bulrush/proto/admin";

/** A replica's response, or the reason why there is none. */
export type ReplicaResult<T> = { readonly name: string; readonly address: string | null } & (
  | { readonly value: T }
  | { readonly value?: undefined; readonly error: string; readonly isTerminating: boolean }
);

/** The inputs of {@link assessFleet}. */
export interface FleetFacts {
  readonly replicas: readonly ReplicaResult<PeerState>[];
  /** Why the list of replicas may be incomplete. */
  readonly discoveryError: string | undefined;
  /** The Nodes that should run an agent, or undefined if they are unknown. */
  readonly nodes: readonly string[] | undefined;
  /** Unix time, against which certificate expiry is checked. */
  readonly nowMs: number;
}

/** An agent lags if it has not applied a change of this age. */
const MAX_UNAPPLIED_MS = 10_000;
const DAY_MS = 86_400_000;
/** Shorter than the time at which cert-manager renews a 90-day certificate, 30 days before expiry. */
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;
/** Limit per kind, so that one tenant's invalid objects cannot hide a missing agent. */
const MAX_PROBLEMS_PER_KIND = 50;
const MAX_PROBLEMS = 500;

/** Computes the fleet's totals and problems. Takes time linear in the number of clients and nodes. */
export function assessFleet(facts: FleetFacts): FleetView {
  const { replicas, nodes, nowMs } = facts;
  const states = replicas.flatMap(({ value }) => value ?? []);
  const clients = states
    .flatMap((state) => state.clients)
    .filter((client) => client.syncer === "felix" && !isToolClient(client));
  const byNode = Map.groupBy(
    clients.filter(({ info }) => info !== SHADOW_AGENT_INFO),
    ({ hostname }) => hostname,
  );
  // An agent that is moving between replicas has two connections. Only the one with the latest report counts.
  const agents = [...byNode.values()].map((connections) => connections.reduce(latestReport));
  const shadows = new Set(clients.flatMap(({ info, hostname }) => (info === SHADOW_AGENT_INFO ? hostname : [])));
  const absent = nodes?.filter((node) => !byNode.has(node)) ?? [];
  const isComplete = facts.discoveryError === undefined && states.length === replicas.length;
  const lagging = agents.filter(({ unappliedMs = 0 }) => unappliedMs > MAX_UNAPPLIED_MS);
  const objects = objectProblems(states, agents);
  const all = [
    ...discoveryProblems(facts),
    ...replicas.flatMap(replicaProblems),
    ...certificateProblems(states, nowMs),
    ...(isComplete ? absent.map((node) => missingAgent(node, shadows.has(node))) : unknownAgents(absent)),
    ...lagging.map(laggingAgent),
    ...[...byNode].flatMap(([node, connections]) => duplicateAgent(node, connections)),
    ...agents.flatMap(agentProblems),
    ...agents.flatMap(noticeProblems),
    ...objects,
  ];
  const problems = selectProblems(all);
  return {
    healthy: all.every(({ severity }) => severity !== "error"),
    typhas: replicas.map(({ name, address, value }) => ({ name, address, report: value?.report ?? null })),
    agents: {
      expected: nodes?.length ?? null,
      connected: agents.length,
      missing: isComplete ? absent.length : 0,
      unknown: isComplete ? 0 : absent.length,
      lagging: lagging.length,
    },
    pods: {
      running: sum(agents, ({ protection }) => protection?.workloads ?? 0),
      unprotected: sum(agents, unprotectedPods),
    },
    rejectedObjects: new Set(objects.flatMap(({ severity, subject }) => (severity === "error" ? subject : []))).size,
    problems,
    omittedProblems:
      all.length -
      problems.length +
      sum(
        agents,
        ({ protection, nodeReport }) => Math.min(1e6, protection?.omitted ?? 0) + (nodeReport?.omitted ?? 0),
      ) +
      sum(agents, ({ nodeReport }) => nodeReport?.notices?.omitted ?? 0),
  };
}

function latestReport(a: ClientView, b: ClientView): ClientView {
  if ((a.appliedSequence === null) !== (b.appliedSequence === null)) return a.appliedSequence === null ? b : a;
  return a.connectedAt > b.connectedAt ? a : b;
}

function unprotectedPods({ nodeReport, protection }: ClientView): number {
  return Math.max(
    nodeReport?.unprotectedPods ?? 0,
    protection?.problems.filter(({ kind }) => kind === "UnprotectedPod").length ?? 0,
  );
}

function discoveryProblems({ discoveryError, nodes }: FleetFacts): FleetProblem[] {
  const problems: FleetProblem[] = [];
  if (discoveryError !== undefined)
    problems.push(
      error(
        "DiscoveryFailed",
        "Typha",
        `Cannot list the Typha replicas: ${discoveryError}`,
        "Check that Typha can list EndpointSlices in its namespace, or set TYPHA_PEERS",
      ),
    );
  if (nodes === undefined)
    problems.push(
      error(
        "NodesUnknown",
        "Typha",
        "Cannot check for missing agents: this Typha has not read the Nodes yet",
        "Check Typha's access to the datastore",
      ),
    );
  return problems;
}

function replicaProblems(replica: ReplicaResult<PeerState>): FleetProblem[] {
  const { name, address } = replica;
  const terminating = warning(
    "TyphaTerminating",
    name,
    `Typha ${name} is shutting down`,
    "Wait for its clients to move to other replicas",
  );
  if (replica.value === undefined)
    return replica.isTerminating
      ? [terminating]
      : [
          error(
            "TyphaUnreachable",
            name,
            `Typha ${name} does not respond${name === address ? "" : ` at ${address}`}: ${replica.error}`,
            "Check that the replica is running, and that the other replicas can reach its sync port",
          ),
        ];
  const { report, staleMs } = replica.value;
  if (report.status.state === "draining") return [terminating];
  const problems = limitProblems(name, report);
  if (staleMs !== null)
    problems.unshift(
      error(
        "TyphaStale",
        name,
        `Typha ${name} has had no response from the datastore for ${seconds(staleMs)}`,
        "Check the datastore, and the network between it and this replica",
      ),
    );
  else if (!report.status.ready)
    problems.unshift(
      error(
        "TyphaNotReady",
        name,
        `Typha ${name} is not ready`,
        "Read the replica's log, or the table that its /readiness returns",
      ),
    );
  return problems;
}

function limitProblems(name: string, { streams, limit, status }: ReplicaReport): FleetProblem[] {
  const remedy = "Run bulrushctl limits for the recommended replicas and bounds";
  if (streams >= status.connections.limit)
    return [
      error(
        "TyphaFull",
        name,
        `Typha ${name} has reached its upper limit of ${status.connections.limit} connections and rejects new clients`,
        remedy,
      ),
    ];
  return streams > limit
    ? [warning("TyphaOverLimit", name, `Typha ${name} has ${streams} connections, above its limit of ${limit}`, remedy)]
    : [];
}

function certificateProblems(states: readonly PeerState[], nowMs: number): FleetProblem[] {
  const certificates = new Map(
    states.flatMap(({ report }) => report.certificates).map((each) => [JSON.stringify(each), each]),
  );
  return [...certificates.values()].flatMap(({ role, subject, notAfter }) => {
    const leftMs = Date.parse(notAfter) - nowMs;
    const name = `The ${role === "ca" ? "CA" : role} certificate (${subject})`;
    const remedy = "Renew the certificate; Typha and the agents load it without a restart";
    if (leftMs <= 0) return error("CertificateExpired", subject, `${name} expired at ${notAfter}`, remedy);
    return leftMs < CERTIFICATE_WARNING_MS
      ? warning("CertificateExpiring", subject, `${name} expires at ${notAfter}`, remedy)
      : [];
  });
}

function missingAgent(node: string, isShadow: boolean): FleetProblem {
  return isShadow
    ? error(
        "AgentInShadowMode",
        node,
        `The agent on node ${node} is in shadow mode and enforces nothing`,
        "Finish migrating the node",
      )
    : error(
        "AgentMissing",
        node,
        `No agent is connected from node ${node}`,
        "Check the agent's pod and log on the node. If the node should run no agent, change TYPHA_AGENTNODESELECTOR",
      );
}

function unknownAgents(nodes: readonly string[]): FleetProblem[] {
  if (nodes.length === 0) return [];
  const names = formatList(nodes);
  return [
    error(
      "AgentsUnknown",
      "Typha",
      `Cannot check the agents of ${names}: they may be connected to a replica that does not respond`,
      "Restore the replica, or wait for the agents to move",
    ),
  ];
}

function laggingAgent({ hostname, appliedSequence, unappliedMs = 0 }: ClientView): FleetProblem {
  const delay =
    appliedSequence === null
      ? `has applied nothing since it connected ${seconds(unappliedMs)} ago`
      : `has not applied a change from ${seconds(unappliedMs)} ago`;
  return error(
    "AgentLagging",
    hostname,
    `The agent on node ${hostname} ${delay}`,
    "Check the agent's log and CPU usage",
  );
}

function duplicateAgent(node: string, connections: readonly ClientView[]): FleetProblem[] {
  if (connections.every(({ clientId }) => clientId === connections[0]?.clientId)) return [];
  const peers = connections
    .slice(0, 5)
    .map(({ peer }) => peer)
    .join(", ");
  return [
    warning(
      "AgentDuplicate",
      node,
      `Several agents use the node name ${node}: ${peers}`,
      "Stop the extra agent, or give each host its own FELIX_FELIXHOSTNAME",
    ),
  ];
}

function agentProblems(agent: ClientView): FleetProblem[] {
  const { hostname, protection, appliedSequence, unappliedMs = 0 } = agent;
  // This is an error because an agent that crashes before each first report never starts to lag.
  if (appliedSequence === null && unappliedMs <= MAX_UNAPPLIED_MS)
    return [
      error(
        "AgentStarting",
        hostname,
        `The agent on node ${hostname} has not reported its status yet`,
        "Check again in a few seconds",
      ),
    ];
  const problems = protection?.problems ?? [];
  const count = unprotectedPods(agent);
  // The count and the problems arrive in separate messages.
  if (problems.length === 0 && count > 0)
    return [
      error(
        "UnprotectedPod",
        hostname,
        `Node ${hostname} has ${pluralize(count, "unprotected pod")}`,
        `Run bulrushctl endpoints --node ${hostname}`,
      ),
    ];
  return problems.map(({ kind, subject, message, remedy }) =>
    error(kind, kind === "UnprotectedPod" ? subject : hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

/** A kind that only newer agents know is a warning. */
function noticeProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  return (nodeReport?.notices?.listed ?? []).map(({ kind, subject, message, remedy }) =>
    kind === "BlockedPod"
      ? error(kind, subject, `Node ${hostname}: ${message}`, remedy)
      : warning(kind, hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

function objectProblems(states: readonly PeerState[], agents: readonly ClientView[]): FleetProblem[] {
  const stored = new Map(
    states.flatMap(({ objects }) => objects).map((object) => [`${object.isRejected} ${object.subject}`, object]),
  );
  const remedy = "Correct or delete the object; bulrushctl validate checks a manifest before it is applied";
  const failures = agents.flatMap(
    ({ hostname, nodeReport }) => nodeReport?.rejected.map((each) => ({ hostname, ...each })) ?? [],
  );
  return [
    ...[...stored.values()].map(({ subject, message, isRejected }) =>
      isRejected
        ? error("ObjectRejected", subject, message, remedy)
        : warning("ObjectWarning", subject, message, remedy),
    ),
    ...[...Map.groupBy(failures, ({ policy }) => policy)].map(([policy, [first, ...others]]) => {
      const where = `node ${first?.hostname}${others.length > 0 ? ` and ${others.length} more` : ""}`;
      return error(
        "PolicyFailedClosed",
        policy,
        `${policy} failed closed on ${where}: ${first?.reason}`,
        "Simplify or correct the policy; its pods lose traffic until then",
      );
    }),
  ];
}

/**
 * Bounds the list, errors first, and escapes the text that agents and tenants control. The cut is by rank within each
 * kind, so that every kind keeps its first problems.
 */
function selectProblems(all: readonly FleetProblem[]): FleetProblem[] {
  return [...Map.groupBy(all, ({ kind }) => kind).values()]
    .flatMap((group) => group.slice(0, MAX_PROBLEMS_PER_KIND).map((problem, rank) => ({ problem, rank })))
    .map((entry, position) => ({ ...entry, position }))
    .sort((a, b) => compareStrings(a.problem.severity, b.problem.severity) || a.rank - b.rank)
    .slice(0, MAX_PROBLEMS)
    .sort((a, b) => compareStrings(a.problem.severity, b.problem.severity) || a.position - b.position)
    .map(({ problem: { severity, kind, subject, message, remedy } }) => ({
      severity,
      kind: printable(kind),
      subject: printable(subject),
      message: printable(message),
      remedy: printable(remedy),
    }));
}

function error(kind: string, subject: string, message: string, remedy: string): FleetProblem {
  return { severity: "error", kind, subject, message, remedy };
}

function warning(kind: string, subject: string, message: string, remedy: string): FleetProblem {
  return { severity: "warning", kind, subject, message, remedy };
}

function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

function sum<T>(items: readonly T[], count: (item: T) => number): number {
  return items.reduce((total, item) => total + count(item), 0);
}
