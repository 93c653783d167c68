/** The problems of Typha's replicas: discovery, readiness, connection limits and certificates. */
import { compareStrings, formatList, pluralize } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { ClientView, FleetProblem, PeerState, ReplicaReport } from "@bulrush/proto/admin";
import { canMoveTo } from "../limits/connection-limit.ts";
import type { FleetFacts, Replica } from "./fleet-facts.ts";
import { error, warning } from "./fleet-problem.ts";
import { seconds } from "./problem-text.ts";
import { reviewProblem } from "./review-failure.ts";

/** A replica that has not listed the datastore after this time counts as stuck. */
const MAX_STARTUP_MS = 120_000;
/** The reasons for not being ready that every replica has while it starts. */
const STARTUP_REASON =
  /^reading the datastore|^waiting for the datastore$|^The datastore is not open yet| has not reported$/;
const DAY_MS = 86_400_000;
/** Shorter than the time at which cert-manager renews a 90-day certificate, 30 days before expiry. */
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;
const CAPACITY_REMEDY =
  "Run bulrushctl limits. Then raise the upper bound with bulrushctl limits set or in typha.cfg, or add replicas";

/**
 * @problem FleetUnknown No Typha responds. Remedy: Check that Typha is running and that you may reach it. See
 * docs/reference/rbac.md.
 * @problem DiscoveryFailed Typha cannot list its replicas. Remedy: Let it list EndpointSlices, or set `TYPHA_PEERS`.
 * @problem NodesUnknown Typha has not read the Nodes yet. Remedy: Check its access to the datastore.
 */
export function discoveryProblems(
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
export function replicaProblems(
  replica: Replica,
  hasReadyReplica: boolean,
  isNeeded: boolean,
  nowMs: number,
): FleetProblem[] {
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
export function rejectedHosts(states: readonly PeerState[]): string[] {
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
export function clientsRejected(hosts: readonly string[]): FleetProblem {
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
