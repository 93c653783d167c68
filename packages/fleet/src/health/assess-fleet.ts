/** The one definition of a healthy fleet, for Typha's API, the console, `status`, `wait` and `helm test`. */
import { compareStrings, formatList, pluralize, printable, pushAll } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { BUILT_IN_TIERS, describeChanges, objectName } from "@bulrush/model";
import { isToolClient, SHADOW_AGENT_INFO, NODE_REPORT_LIMITS, type NodeReport } from "@bulrush/proto";
import { canMoveTo } from "../limits/connection-limit.ts";
import { assessBgp } from "./assess-bgp.ts";
import type { FleetProblem, FleetState, FleetView, PeerState, ReplicaReport, ClientView } from "@bulrush/proto/admin";
import { error, warning } from "./fleet-problem.ts";
import { type ReviewFailure, reviewProblem } from "./review-failure.ts";
import { usageOf } from "./usage.ts";

type Replica = FleetState["replicas"][number] & {
  /** The scope's manifests that the replica lacks, and the sequence number at which it first had all of them. */
  readonly compared?: { readonly lacking: readonly string[]; readonly sequence: number };
  /** Set if the replica refused the observer because it could not verify the token. */
  readonly reviewFailure?: ReviewFailure | undefined;
};

/** The observed state. `replicas` is empty, and `discoveryError` gives the reason, if no Typha responds. */
export interface FleetFacts extends FleetState {
  readonly replicas: readonly Replica[];
  readonly cluster?: ClusterFacts | undefined;
  /** Set if `replicas` is empty because Typha could not verify the observer's token. */
  readonly reviewFailure?: ReviewFailure | undefined;
  /** Unix time in milliseconds, against which certificate expiry is checked. */
  readonly nowMs: number;
}

interface UnreadyPod {
  readonly pod: string;
  /** Has the form "pod NAME is not ready: CAUSE". */
  readonly reason: string;
  /** The next step, if the cause implies one. */
  readonly remedy?: string | undefined;
}

/** The installation's state in Kubernetes. */
export interface ClusterFacts {
  readonly namespace: string;
  /** The number of Typha's pods that are ready. */
  readonly readyTyphas?: number;
  readonly unreadyTyphas: readonly (UnreadyPod & { readonly hasCrashed: boolean })[];
  readonly unreadyAgents: readonly (UnreadyPod & { readonly node: string })[];
  /** Why some agents may not be up to date. */
  readonly pendingRollout?: string | undefined;
  /** The most nodes that the chart's resource requests cover. Undefined if the user has set them. */
  readonly sizedForNodes?: number | undefined;
}

/** The question to assess. By default, it is whether all nodes and all objects are healthy. */
export interface HealthScope {
  /** Replaces the expected Nodes. The agents of other nodes are ignored. */
  readonly nodes?: readonly string[] | undefined;
  /** Also requires these manifests on every node. The problems of other objects become warnings. */
  readonly manifests?: {
    /** The `objectName` of each resource as written, and of each tier that a policy names. */
    readonly objects: ReadonlySet<string>;
    /** The `objectName` of each policy as agents know it. */
    readonly policies: ReadonlySet<string>;
  };
  /** Also requires up-to-date agents. The problems of single objects, which any tenant can cause, become warnings. */
  readonly isInstallation?: boolean;
}

/** An agent lags if it has not applied a change of this age. */
const MAX_UNAPPLIED_MS = 10_000;
/** A replica that has not listed the datastore after this time counts as stuck. */
const MAX_STARTUP_MS = 120_000;
/** The reasons for not being ready that every replica has while it starts. */
const STARTUP_REASON =
  /^reading the datastore|^waiting for the datastore$|^The datastore is not open yet| has not reported$/;
const DAY_MS = 86_400_000;
/** Shorter than the time at which cert-manager renews a 90-day certificate, 30 days before expiry. */
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;
/** Limit per kind, so that one tenant's invalid objects cannot hide a missing agent. */
const MAX_PROBLEMS_PER_KIND = 50;
/** Problems listed for the fleet, errors first. The rest are only counted. */
const MAX_PROBLEMS = 500;
/** Nodes or objects named in one problem's message. The rest are only counted. */
const MAX_NAMES = 20;
/** The requests have this much headroom, so an autoscaled cluster may exceed its size a little without a warning. */
const SIZE_TOLERANCE = 1.2;
const LAG_REMEDY = "Check the agent's log and CPU usage";
const CAPACITY_REMEDY =
  "Run bulrushctl limits. Then raise the upper bound with bulrushctl limits set or in typha.cfg, or add replicas";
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
  const rejected = rejectedHosts(states).filter(isSelected);
  const bgp = assessBgp(states, isComplete ? [...expected] : [], isSelected);
  const usage = usageOf(states, clients);
  const hasReadyReplica = states.some(({ report }) => report.status.ready);
  const certificates = states.flatMap(({ report }) => report.certificates);
  // An agent that has just moved has acknowledged nothing on its new connection. A rollout has to wait for that anyway.
  const expectsNewConnections = !scope.isInstallation && states.some(({ report }) => isMovingClients(report, nowMs));
  // A replica that serves none of the named nodes does not affect their rollout. If it may, they are AgentsUnknown.
  const needsEveryReplica = scope.nodes === undefined || scope.manifests === undefined;
  const all = [
    // These come first, because they cause other problems.
    ...missingObjects(states, scope),
    ...discoveryProblems(facts, needsEveryReplica),
    ...replicas.flatMap((replica) => replicaProblems(replica, hasReadyReplica, needsEveryReplica, nowMs)),
    ...(rejected.length > 0 ? [clientsRejected(rejected)] : []),
    ...certificateProblems(certificates, nowMs),
    ...(nodes?.length === 0 && agents.length === 0 ? [noAgents(shadows.size > 0)] : []),
    ...(isComplete ? missingAgents(withoutAgent, unexpected, cluster) : unknownAgents(absent)),
    ...[...shadows].map((node) => shadowAgent(node, missing.has(node))),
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

export function isAgent(client: ClientView): boolean {
  return client.syncer === "felix" && !isToolClient(client);
}

export function isEnforcingAgent(client: ClientView): boolean {
  return isAgent(client) && client.info !== SHADOW_AGENT_INFO;
}

/** Returns whether an agent has acknowledged a sequence number of the replica that serves it. */
export function hasApplied({ appliedSequence }: Pick<ClientView, "appliedSequence">, sequence: number): boolean {
  return (appliedSequence ?? -1) >= sequence;
}

/** Returns the namespace in a policy's `objectName`, or "" if the policy is cluster-scoped. */
export function namespaceOfPolicy(policy: string): string {
  return /^\S+ (.*)\//.exec(policy)?.[1] ?? "";
}

/** Stands for every namespace in the result of {@link unlistedNamespaces}. */
export const ANY_NAMESPACE = "*";

/** Returns the namespaces that may have a policy that failed closed on a node and did not fit in its report. */
export function unlistedNamespaces(report: Pick<NodeReport, "rejected" | "omitted"> | undefined): string[] {
  if (!report?.omitted) return [];
  // A report names one policy of every affected namespace before a second one of any.
  const listed = new Set(report.rejected.map(({ policy }) => namespaceOfPolicy(policy)));
  return listed.size >= NODE_REPORT_LIMITS.rejected ? [ANY_NAMESPACE] : [...listed];
}

/** Returns whether a replica has asked a client to leave so recently that the client may not have acknowledged since. */
function isMovingClients({ events }: ReplicaReport, nowMs: number): boolean {
  return events.some(({ kind, at }) => kind === "shed" && nowMs - Date.parse(at) <= MAX_UNAPPLIED_MS);
}

function latestOfEach(groups: ReadonlyMap<string, ClientView[]>): ClientView[] {
  return Array.from(groups.values(), (connections) => connections.reduce(latestReport));
}

/** Prefers a connection on which the agent has reported, and then the newer one. */
function latestReport(a: ClientView, b: ClientView): ClientView {
  const aHasReported = a.appliedSequence !== null;
  const bHasReported = b.appliedSequence !== null;
  if (aHasReported !== bHasReported) return aHasReported ? a : b;
  return a.connectedAt > b.connectedAt ? a : b;
}

/** Returns the number of an agent's problems and notices that did not fit in its report. */
export function omittedProblems({ nodeReport: report }: ClientView): number {
  return report === undefined ? 0 : report.protection.omitted + report.omitted + (report.notices?.omitted ?? 0);
}

/**
 * @problem ClusterInformationMissing The datastore has no ClusterInformation, so agents apply no changes. Remedy: Run
 * `bulrushctl initialize`.
 * @problem TierMissing A tier is built in or has policies, but does not exist. Its policies are evaluated last. Remedy:
 * Create the tier, or move its policies. `bulrushctl initialize` creates the built-in tiers.
 */
function missingObjects(states: readonly PeerState[], scope: HealthScope): FleetProblem[] {
  const reported = states.flatMap((state) => state.missingObjects ?? []);
  const distinct = new Map(reported.map((object) => [objectName(object), object]));
  const initialize = "Run bulrushctl initialize to create it";
  return Array.from(distinct, ([subject, { kind, name, policies }]) => {
    if (kind === "ClusterInformation") {
      const message = `${subject} does not exist, so agents apply no changes and new pods may have no network`;
      return error("ClusterInformationMissing", subject, message, initialize);
    }
    const remedy = Object.hasOwn(BUILT_IN_TIERS, name)
      ? initialize
      : `Create the tier, or move its policies. To find them, run kubectl get gnp,cnetpol -A --field-selector spec.tier=${name}`;
    if (policies === 0) return warning("TierMissing", subject, `The built-in ${subject} does not exist`, remedy);
    const members = policies === 1 ? "its policy is" : `its ${policies} policies are`;
    const message = `${subject} does not exist, so ${members} evaluated last, after the Allow rules of other tiers`;
    return withinScope(error("TierMissing", subject, message, remedy), scope);
  });
}

/**
 * @problem FleetUnknown No Typha responds. Remedy: Check that Typha is running and that you may reach it. See
 * docs/reference/rbac.md.
 * @problem DiscoveryFailed Typha cannot list its replicas. Remedy: Let it list EndpointSlices, or set `TYPHA_PEERS`.
 * @problem NodesUnknown Typha has not read the Nodes yet. Remedy: Check its access to the datastore.
 */
function discoveryProblems(
  { replicas, discoveryError, nodes, cluster, reviewFailure }: FleetFacts,
  needsEveryReplica: boolean,
): FleetProblem[] {
  if (replicas.length === 0) {
    if (reviewFailure !== undefined) return [reviewProblem(reviewFailure)];
    let remedy = "Check that Typha is running. On its host, run systemctl status bulrush-typha";
    if (cluster?.readyTyphas === 0)
      remedy = `Run kubectl -n ${cluster.namespace} describe deployment calico-typha, and check its replicas and events`;
    else if (cluster !== undefined)
      remedy = `Typha has ready pods, so check that you may reach them: see ${docsLink("reference/rbac.md#bulrushctl")}`;
    return [error("FleetUnknown", "Typha", discoveryError ?? "No Typha responds", remedy)];
  }
  const problems: FleetProblem[] = [];
  if (discoveryError !== undefined) {
    const remedy =
      "Check that the Service selects Typha's pods and that Typha can list its EndpointSlices, or check TYPHA_PEERS";
    const message = `Cannot list the Typha replicas: ${discoveryError}`;
    problems.push((needsEveryReplica ? error : warning)("DiscoveryFailed", "Typha", message, remedy));
  }
  if (nodes === undefined) {
    const message = "Cannot check for missing agents: this Typha has not read the Nodes yet";
    problems.push(error("NodesUnknown", "Typha", message, "Check Typha's access to the datastore"));
  }
  return problems;
}

/**
 * @problem TyphaTerminating A replica is shutting down, and does not respond or has no ready replica to hand its
 * clients to. Remedy: Wait for its replacement.
 * @problem TyphaUnreachable A replica does not respond. Remedy: Check that it is running, and that the other replicas
 * can reach its sync port.
 * @problem LimitsNotApplied A replica could not use new connection limit settings, and keeps its current ones. Remedy:
 * Correct the ConfigMap or the settings file.
 * @problem ScalingFailed A replica cannot scale its Deployment, so the replicas may not follow the node count. Remedy:
 * Grant `get` and `update` on `deployments/scale` to ServiceAccount `bulrush-typha`, or set `typha.replicas`.
 * @problem TyphaStale A replica receives no changes from the datastore. Remedy: Check the datastore and the network.
 * @problem TyphaStarting A replica that started less than two minutes ago is still reading the datastore, while
 * another is ready. Remedy: Wait.
 * @problem TyphaNotReady A replica is not ready. Remedy: Correct the cause in the message, or read its log.
 */
function replicaProblems(replica: Replica, hasReadyReplica: boolean, isNeeded: boolean, nowMs: number): FleetProblem[] {
  const { name, address } = replica;
  const terminating = (hasReadyReplica ? warning : error)(
    "TyphaTerminating",
    name,
    `Typha ${name} is shutting down${hasReadyReplica ? "" : ", and no other replica is ready"}`,
    "Wait for its replacement",
  );
  if (replica.value === undefined) {
    if (replica.isTerminating) return [terminating];
    if (replica.reviewFailure !== undefined)
      return [{ ...reviewProblem(replica.reviewFailure, name), severity: isNeeded ? "error" : "warning" }];
    const where = address === null || name === address ? "" : ` at ${address}`;
    const remedy = "Check that the replica is running, and that the other replicas can reach its sync port";
    const message = `Typha ${name} does not respond${where}: ${replica.error}`;
    return [(isNeeded ? error : warning)("TyphaUnreachable", name, message, remedy)];
  }
  const { report, staleMs, staleKinds = [] } = replica.value;
  if (report.status.state === "draining") return hasReadyReplica ? [] : [terminating];
  const cause = report.status.notReadyReason === undefined ? "" : `: ${report.status.notReadyReason}`;
  const problems = limitProblems(name, report);
  for (const problem of report.status.limits.problems) {
    const message = `Typha ${name} keeps its current limit settings: ${problem}`;
    const remedy = `Correct the ConfigMap or the settings file: see ${docsLink("how-to/scale-typha.md#invalid-settings")}`;
    problems.push(warning("LimitsNotApplied", name, message, remedy));
  }
  const scalingProblem = report.status.scaling?.problem;
  if (scalingProblem) {
    const message = `Typha ${name} cannot adjust the number of replicas: ${scalingProblem}`;
    const remedy = "Check that Role bulrush-typha allows get and update on deployments/scale, or set typha.replicas";
    problems.push(warning("ScalingFailed", name, message, remedy));
  }
  if (staleMs !== null || staleKinds.length > 0) {
    const message =
      staleMs === null
        ? `Typha ${name} has a stale watch of ${formatList(staleKinds, 5)}`
        : `Typha ${name} has had no response from the datastore for ${seconds(staleMs)}`;
    const remedy = "Check the datastore, Typha's permissions, and the network between it and this replica";
    problems.unshift(
      error("TyphaStale", name, cause === "" ? message : `Typha ${name} is out of date${cause}`, remedy),
    );
  } else if (hasReadyReplica && isStarting(report, nowMs)) {
    problems.unshift(warning("TyphaStarting", name, `Typha ${name} is starting${cause}`, "Wait until it is ready"));
  } else if (!report.status.ready) {
    const remedy = "Correct this cause, or read the replica's log";
    problems.unshift(error("TyphaNotReady", name, `Typha ${name} is not ready${cause}`, remedy));
  }
  return problems;
}

function isStarting({ status }: ReplicaReport, nowMs: number): boolean {
  const isNew = nowMs - Date.parse(status.startedAt) < MAX_STARTUP_MS;
  return isNew && STARTUP_REASON.test(status.notReadyReason ?? "");
}

/**
 * @problem TyphaFull A replica is at its upper connection limit and rejects new clients. Remedy: Add replicas or raise
 * the limit, as `bulrushctl limits` recommends.
 * @problem TyphaOverLimit A replica has more connections than its limit, and cannot move any. Remedy: Check that the
 * other replicas have capacity and are reachable.
 */
function limitProblems(name: string, { streams, limit, status }: ReplicaReport): FleetProblem[] {
  if (streams >= status.connections.limit) {
    const message = `Typha ${name} has reached its upper limit of ${pluralize(status.connections.limit, "connection")} and rejects new clients`;
    return [error("TyphaFull", name, message, CAPACITY_REMEDY)];
  }
  const peers = (status.balance?.peers ?? []).filter(({ acceptsClients }) => acceptsClients);
  const canMove = peers.some((peer) => canMoveTo(streams, { streams: peer.streams ?? 0, limit: peer.limit ?? 0 }));
  if (streams <= limit || canMove) return [];
  const message = `Typha ${name} has ${streams} connections, above its limit of ${limit}, and no other replica can take one`;
  return [warning("TyphaOverLimit", name, message, "Check that the other replicas have capacity and are reachable")];
}

/** Returns the host of each distinct client that a replica has rejected and that no replica serves. */
function rejectedHosts(states: readonly PeerState[]): string[] {
  const keyOf = ({ hostname, syncer }: Pick<ClientView, "hostname" | "syncer">): string => `${syncer} ${hostname}`;
  const rejected = states.flatMap((state) => state.rejected);
  if (rejected.length === 0) return [];
  const hosts = new Map(rejected.map((client) => [keyOf(client), client.hostname]));
  for (const { clients } of states) {
    for (const client of clients) hosts.delete(keyOf(client));
  }
  return [...hosts.values()];
}

/**
 * @problem ClientsRejected Clients were rejected at the upper connection limit, and no replica serves them. Remedy:
 * Add replicas or raise the limit, as `bulrushctl limits` recommends.
 */
function clientsRejected(hosts: readonly string[]): FleetProblem {
  const names = formatList([...new Set(hosts)].sort(compareStrings));
  const message = `Typha rejects ${pluralize(hosts.length, "client")} at its upper limit, from ${names}`;
  return error("ClientsRejected", "Typha", message, CAPACITY_REMEDY);
}

/**
 * @problem CertificateExpired A certificate has expired. Remedy: Renew it. See docs/how-to/rotate-certificates.md.
 * @problem CertificateExpiring A certificate expires within 14 days. Remedy: Renew it.
 */
export function certificateProblems(reported: ReplicaReport["certificates"], nowMs: number): FleetProblem[] {
  const certificates = new Map(reported.map((each) => [JSON.stringify(each), each]));
  return [...certificates.values()].flatMap(({ role, subject, notAfter }) => {
    const leftMs = Date.parse(notAfter) - nowMs;
    const name = `The ${role === "ca" ? "CA" : role} certificate (${subject})`;
    const remedy = `Renew the certificate, which needs no restart: see ${docsLink("how-to/rotate-certificates.md")}`;
    if (leftMs <= 0) return error("CertificateExpired", subject, `${name} expired at ${notAfter}`, remedy);
    return leftMs < CERTIFICATE_WARNING_MS
      ? warning("CertificateExpiring", subject, `${name} expires at ${notAfter}`, remedy)
      : [];
  });
}

/**
 * @problem NoAgents No enforcing agent is connected, and no Node is expected to run one. Remedy: Check that the
 * agent's node selector and affinity match a node.
 */
function noAgents(hasShadows: boolean): FleetProblem {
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
function missingAgents(nodes: readonly string[], unexpected: readonly string[], cluster: ClusterFacts): FleetProblem[] {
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
 * @problem AgentInShadowMode A node's agent enforces nothing. Remedy: Finish migrating the node.
 */
function shadowAgent(node: string, isExpected: boolean): FleetProblem {
  const message = `The agent on node ${node} is in shadow mode and enforces nothing`;
  return (isExpected ? error : warning)("AgentInShadowMode", node, message, "Finish migrating the node");
}

/**
 * Reports a tainted node, unless one of its enforcing `agents` gives the reason in a notice.
 *
 * @problem StartupTaintKept A node has the startup taint, so ordinary pods are not scheduled on it. This is normal while
 * the node starts. Remedy: Follow the reason in the message. See docs/how-to/startup-taint.md.
 */
function keptTaint(node: string, agents: readonly ClientView[], isShadow: boolean): FleetProblem[] {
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
function unknownAgents(nodes: readonly string[]): FleetProblem[] {
  if (nodes.length === 0) return [];
  const message = `Cannot check the agents of ${formatList(nodes)}: they may be connected to a replica that does not respond`;
  return [error("AgentsUnknown", "Typha", message, "Restore the replica, or wait for the agents to move")];
}

/**
 * @problem AgentLagging An agent has not applied a change within 10 seconds. Remedy: Check its log and CPU usage.
 */
function laggingAgent({ hostname, appliedSequence, unappliedMs = 0 }: ClientView): FleetProblem {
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
function duplicateAgent(node: string, connections: readonly ClientView[]): FleetProblem[] {
  if (connections.every(({ clientId }) => clientId === connections[0]?.clientId)) return [];
  const peers = connections.slice(0, 5).map(({ peer }) => peer);
  const message = `Several agents use the node name ${node}: ${peers.join(", ")}`;
  const remedy = "Stop the extra agent, or give each host its own FELIX_FELIXHOSTNAME";
  return [warning("AgentDuplicate", node, message, remedy)];
}

/**
 * @problem AgentStarting An agent has not reported its status yet. Remedy: Check again in a few seconds.
 */
function startingAgent({ hostname, appliedSequence, unappliedMs = 0 }: ClientView): FleetProblem[] {
  if (appliedSequence !== null || unappliedMs > MAX_UNAPPLIED_MS) return [];
  // This is an error because an agent that crashes before each first report never starts to lag.
  const message = `The agent on node ${hostname} has not reported its status yet`;
  return [error("AgentStarting", hostname, message, "Check again in a few seconds")];
}

function agentProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  return (nodeReport?.protection.problems ?? []).map(({ kind, subject, message, remedy }) =>
    error(kind, kind === "UnprotectedPod" ? subject : hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

/**
 * @problem RequestsOutgrown The cluster has more nodes than the chart sized its resource requests for. Remedy: Run
 * `helm upgrade`, and raise `nodeCount` if you set it.
 */
function outgrownRequests({ namespace, sizedForNodes = Infinity }: ClusterFacts, nodes: number): FleetProblem[] {
  if (nodes <= sizedForNodes * SIZE_TOLERANCE) return [];
  const message = `The cluster has ${nodes} nodes, but the chart set the resource requests for up to ${sizedForNodes}`;
  const remedy = `Run helm upgrade RELEASE CHART -n ${namespace} --reset-then-reuse-values with the installed chart version. If you set nodeCount, or use Argo CD or Flux, set nodeCount to ${nodes} or more`;
  return [warning("RequestsOutgrown", "resource requests", message, remedy)];
}

function inspectPod({ pod, remedy }: UnreadyPod, { namespace }: ClusterFacts): string {
  return remedy ?? `Run kubectl -n ${namespace} describe pod ${pod}, and read its log`;
}

/**
 * Reports the pods that are not ready. `missingAgents` names the pods of the nodes that `isReported` rejects.
 *
 * @problem TyphaPodNotReady A Typha pod is not ready. Remedy: Describe the pod and read its log.
 * @problem AgentPodNotReady An agent pod is not ready. Remedy: Describe the pod and read its log.
 * @problem AgentRollout Some agents may not be up to date. Remedy: Wait for the rollout of the DaemonSet.
 */
function clusterProblems(
  cluster: ClusterFacts,
  scope: HealthScope,
  isReported: (node: string) => boolean,
): FleetProblem[] {
  const { unreadyTyphas, unreadyAgents, pendingRollout } = cluster;
  const problems: FleetProblem[] = [];
  for (const unready of unreadyTyphas) {
    const { pod, reason, hasCrashed } = unready;
    // A pending or starting replica is only a warning, because the others serve its clients.
    const problem = hasCrashed ? error : warning;
    problems.push(problem("TyphaPodNotReady", pod, `Typha ${reason}`, inspectPod(unready, cluster)));
  }
  for (const unready of unreadyAgents) {
    const { node, reason } = unready;
    if (!isReported(node)) continue;
    problems.push(error("AgentPodNotReady", node, `On node ${node}: ${reason}`, inspectPod(unready, cluster)));
  }
  if (pendingRollout !== undefined) {
    const remedy = `Run kubectl -n ${cluster.namespace} rollout status daemonset/bulrush-agent`;
    const problem = scope.isInstallation ? error : warning;
    problems.push(problem("AgentRollout", "bulrush-agent", pendingRollout, remedy));
  }
  return problems;
}

/** Turns the problem of an object outside the scope into a warning. Otherwise one tenant could block every pipeline. */
function withinScope(problem: FleetProblem, { manifests, isInstallation }: HealthScope): FleetProblem {
  if (manifests === undefined && !isInstallation) return problem;
  const own = ["PolicyFailedClosed", "ChangeExpired"].includes(problem.kind) ? manifests?.policies : manifests?.objects;
  return own?.has(problem.subject) ? problem : { ...problem, severity: "warning" };
}

/**
 * Reports the nodes that could not list all policies that failed closed. It is an error if `policies` may be among
 * those.
 *
 * @problem PoliciesUnlisted More policies have failed closed on a node than its report can list. Remedy: Find them in
 * the agent's log, and correct them.
 */
function unlistedPolicies(agents: readonly ClientView[], policies: ReadonlySet<string>): FleetProblem[] {
  const own = new Set([...policies].map(namespaceOfPolicy));
  return agents.flatMap(({ hostname, nodeReport }) => {
    if (own.size === 0 || !nodeReport?.omitted) return [];
    const mayBeOwn = unlistedNamespaces(nodeReport).some((name) => name === ANY_NAMESPACE || own.has(name));
    const message = `Too many policies have failed closed on ${hostname} to check them all`;
    const remedy = "Read the agent's log, and correct them";
    return (mayBeOwn ? error : warning)("PoliciesUnlisted", hostname, message, remedy);
  });
}

/**
 * Reports what keeps the manifests from being in effect on a replica's agents.
 *
 * @problem TyphaNotQueried Some agents use a replica that `bulrushctl wait` could not query. Remedy: Use a
 * kubeconfig, or set `--admin` for every replica.
 * @problem ManifestsNotStored A replica does not have the manifests. Remedy: Check that these versions were applied to
 * this cluster. Create the tier, if the message names one.
 * @problem ManifestsNotApplied Some agents have not applied the manifests yet. Remedy: Check their logs and CPU usage.
 */
function rolloutProblems({ name, value, compared }: Replica, counts: (client: ClientView) => boolean): FleetProblem[] {
  const agents = value?.clients.filter(counts) ?? [];
  const names = (list: readonly ClientView[]): string =>
    formatList(
      list.map(({ hostname }) => hostname),
      MAX_NAMES,
    );
  if (compared === undefined) {
    const message = `Cannot check the agents of ${names(agents)}: Typha ${name} serves them and could not be queried`;
    const remedy = "Use a kubeconfig, or set --admin for each replica";
    return agents.length === 0 ? [] : [error("TyphaNotQueried", name, message, remedy)];
  }
  if (compared.lacking.length > 0) {
    const message = `Typha ${name} does not have the manifests' version of ${formatList(compared.lacking, MAX_NAMES)}`;
    return [error("ManifestsNotStored", name, message, "Check that these versions were applied to this cluster")];
  }
  const late = agents.filter((agent) => !hasApplied(agent, compared.sequence));
  const message = `Not yet applied on ${names(late)}, served by Typha ${name}`;
  return late.length === 0 ? [] : [error("ManifestsNotApplied", name, message, LAG_REMEDY)];
}

/** A kind that only newer agents know is a warning. */
function noticeProblems({ hostname, nodeReport }: ClientView): FleetProblem[] {
  const notices = nodeReport?.notices?.listed.filter(({ kind }) => kind !== "UploadFailing") ?? [];
  return notices.map(({ kind, subject, message, remedy }) =>
    kind === "BlockedPod"
      ? error(kind, subject, `Node ${hostname}: ${message}`, remedy)
      : warning(kind, hostname, `Node ${hostname}: ${message}`, remedy),
  );
}

/** Returns one warning for all agents that fail alike, as they do when the manager is down. Shadow agents count too. */
function uploadProblems(agents: readonly ClientView[]): FleetProblem[] {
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

/**
 * Returns a warning for each change that is pending at `nowMs` (Unix time), and an error for each policy whose change
 * has expired.
 *
 * @problem ChangePending A change will revert at its deadline. Remedy: If it works, run `bulrushctl confirm`.
 * @problem ChangeExpired Agents have reverted a change, but the datastore still has it. Remedy: Run `bulrushctl
 * rollback`. If a manager runs, read its log.
 */
export function unconfirmedChanges(unconfirmed: PeerState["unconfirmed"], nowMs: number): FleetProblem[] {
  const policies = new Map(unconfirmed.map((each) => [each.policy, each])).values();
  const { pending = [], expired = [] } = Object.groupBy(policies, (it) =>
    nowMs < it.deadlineMs ? "pending" : "expired",
  );
  const remedy = "The datastore still has the change. Run bulrushctl rollback. If a manager runs, read its log";
  return [
    ...describeChanges(pending, nowMs).map(({ subject, message }) =>
      warning("ChangePending", subject, message, "Check that the change works, then run bulrushctl confirm"),
    ),
    // An error's subject decides whose rollout it fails.
    ...expired
      .flatMap((each) => describeChanges([each], nowMs))
      .map(({ subject, message }) => error("ChangeExpired", subject, message, remedy)),
  ];
}

/**
 * @problem ObjectRejected A stored object is invalid or over its namespace's budget. Remedy: Correct or delete it, or
 * make room. See docs/reference/budgets.md.
 * @problem ObjectWarning A stored object has a problem, but is not rejected. Remedy: Correct or delete it.
 * @problem PolicyFailedClosed A node does not enforce a policy as written, usually because of a limit. Remedy: Narrow
 * the namespace's selectors, or combine policies that select the same pods. See docs/design/fail-closed.md.
 */
function objectProblems(states: readonly PeerState[], agents: readonly ClientView[]): FleetProblem[] {
  // Every replica reports the same objects.
  const reported = states.flatMap(({ objects }) => objects);
  const distinct = new Map(reported.map((object) => [`${object.isRejected} ${object.subject}`, object]));
  const problems: FleetProblem[] = [];
  for (const { subject, message, isRejected } of distinct.values()) {
    const remedy = "Correct or delete the object; bulrushctl validate checks a manifest before it is applied";
    if (isRejected) problems.push(error("ObjectRejected", subject, message, remedy));
    else problems.push(warning("ObjectWarning", subject, message, remedy));
  }

  const failures = agents.flatMap(
    ({ hostname, nodeReport }) => nodeReport?.rejected.map((each) => ({ hostname, ...each })) ?? [],
  );
  const byPolicy = Map.groupBy(failures, ({ policy }) => policy);
  for (const [policy, [first, ...others]] of byPolicy) {
    const more = others.length > 0 ? ` and ${others.length} more` : "";
    const message = `${policy} failed closed on node ${first?.hostname}${more}: ${first?.reason}`;
    const remedy = "Simplify or correct the policy; it is not enforced as written until then";
    problems.push(error("PolicyFailedClosed", policy, message, remedy));
  }
  return problems;
}

/**
 * Bounds the list, errors first, and escapes the text that agents and tenants control. The cut is by rank within each
 * kind, so that every kind keeps its first problems.
 */
function selectProblems(all: readonly FleetProblem[]): FleetProblem[] {
  const byKind = Map.groupBy(all, ({ severity, kind }) => `${severity} ${kind}`);
  const candidates: { problem: FleetProblem; rank: number; position: number }[] = [];
  for (const group of byKind.values()) {
    const firstOfKind = group.slice(0, MAX_PROBLEMS_PER_KIND);
    for (const [rank, problem] of firstOfKind.entries())
      candidates.push({ problem, rank, position: candidates.length });
  }
  candidates.sort((a, b) => errorsFirst(a.problem, b.problem) || a.rank - b.rank);
  const selected = candidates.slice(0, MAX_PROBLEMS);
  // Put the problems of each kind together again.
  selected.sort((a, b) => errorsFirst(a.problem, b.problem) || a.position - b.position);
  return selected.map(({ problem }) => escapeProblem(problem));
}

function errorsFirst(a: FleetProblem, b: FleetProblem): number {
  return compareStrings(a.severity, b.severity);
}

function escapeProblem({ severity, kind, subject, message, remedy }: FleetProblem): FleetProblem {
  return {
    severity,
    kind: printable(kind),
    subject: printable(subject),
    message: printable(message),
    remedy: printable(remedy),
  };
}

function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

function sum<T>(items: readonly T[], count: (item: T) => number): number {
  return items.reduce((total, item) => total + count(item), 0);
}
