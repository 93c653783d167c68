import { maxOf, must } from "@bulrush/base";
import { formatProblem, type Problem } from "@bulrush/convert";
import {
  BUILT_IN_TIERS,
  formatKey,
  type Key,
  objectName,
  type PolicyKey,
  rollbackOf,
  type Update,
} from "@bulrush/model";
import { isEnforcingAgent, isPausedAgent, limitOf } from "@bulrush/fleet";
import type { PeerState, ReplicaCompareRequest, Rollout, RolloutRequest } from "@bulrush/proto/admin";
import { syncTlsSettings } from "../config/load-typha-config.ts";
import type { TyphaConfig } from "../config/typha-table.ts";
import { certificateViews } from "../fleet/certificates.ts";
import { Fleet } from "../fleet/fleet.ts";
import type { History, LoadSample } from "../fleet/history.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import type { TyphaService } from "../rebalance/typha-service.ts";
import { resolvePeers, type TyphaReplica } from "../rebalance/typha-endpoints.ts";
import type { PeerViews } from "../server/sync-endpoint.ts";
import type { TlsFiles } from "../server/tls-material.ts";
import type { AdminViews } from "./admin-api.ts";
import { clientsView, type Components, loadView, scopeView, storedProblems } from "./views.ts";

interface FleetComponents extends Components {
  readonly config: TyphaConfig;
  readonly instance: string;
  readonly views: AdminViews;
  readonly history: History;
  readonly service: TyphaService;
  readonly isInCluster?: boolean;
  readonly tlsFiles: () => TlsFiles | undefined;
}

export interface FleetParts {
  /** This replica's own views, which other replicas and the manager request. */
  readonly local: PeerViews & { readonly rollout: (request: RolloutRequest) => Rollout };
  readonly fleet: Fleet;
  /** Returns the current load, and the latency since the previous call. */
  readonly measure: () => Omit<LoadSample, "at">;
}

/** Connects the fleet views to this replica's components. */
export function createFleet(components: FleetComponents): FleetParts {
  const { clock, config, instance, server, settings, pipelines, nodes, history, views } = components;
  const felix = must(
    pipelines.find(({ type }) => type === "felix"),
    "the felix pipeline",
  );
  const propagation = server.propagation("felix");
  const load = () => ({ streams: server.sessions().length, limit: limitOf(loadView(components)) });
  const excludedNodes = (): string[] | undefined => {
    const withPods = nodes.excludedNodes().filter((node) => felix.stream.scopes?.hasWorkloads(node));
    return withPods.length > 0 ? withPods : undefined;
  };
  const local = {
    state(isBrief = false): PeerState {
      const clientCertificates = server.sessions().flatMap(({ transport }) => transport.certificate ?? []);
      const certificates = certificateViews(components.tlsFiles(), clientCertificates);
      const ageMs = Math.round(maxOf(pipelines.map((pipeline) => pipeline.upstreamAgeMs())));
      const staleKinds = [...new Set(pipelines.flatMap((pipeline) => pipeline.staleKinds()))];
      const missingObjects = findMissingObjects(felix);
      return {
        instance,
        report: { status: views.status(), ...load(), propagation: propagation.view(), certificates, ...history.view() },
        clients: isBrief ? [] : views.clients().clients,
        rejected: server.rejectedClients(),
        objects: objectViews(storedProblems(components)),
        ...(missingObjects.length > 0 && { missingObjects }),
        ...(felix.cache.wasInSync && { usage: storedUsage(felix, nodes.count ?? 0) }),
        ...(config.BGPRequired && { requiresBgp: true }),
        unconfirmed: unconfirmedViews(pipelines.flatMap((each) => [...each.unconfirmed.values()])),
        staleMs: settings.staleAfterMs > 0 && ageMs > settings.staleAfterMs ? ageMs : null,
        ...(settings.staleAfterMs > 0 && staleKinds.length > 0 && { staleKinds }),
      };
    },
    scope: (node: string) => scopeView(components, node),
    // A sequence number means nothing to the clients of another process at this address.
    compare: (request: ReplicaCompareRequest) => (request.instance === instance ? views.compare(request) : undefined),
    rollout: (request: RolloutRequest): Rollout => ({
      ...felix.policies.view(request),
      agents: clientsView(server, pipelines, clock.nowMs())
        .clients.filter(isEnforcingAgent)
        .map(({ hostname, appliedSequence, nodeReport }) => ({
          hostname,
          appliedSequence,
          ...(nodeReport && (nodeReport.rejected.length > 0 || isPausedAgent({ nodeReport })) && { nodeReport }),
        })),
      nodes: request.wantsNodes ? nodes.agentNodes() : undefined,
      excludedNodes: request.wantsNodes ? excludedNodes() : undefined,
    }),
  };
  let sampled = 0;
  return {
    local,
    fleet: new Fleet({
      clock,
      instance,
      name: settings.serverName,
      tls: syncTlsSettings(config),
      listReplicas: (signal) => listReplicas(components, signal),
      local,
      nodes: () => nodes.agentNodes(),
      taintedNodes: () => nodes.taintedNodes(),
      excludedNodes,
    }),
    measure() {
      const { p99Ms } = propagation.view(sampled);
      sampled = propagation.added;
      return { ...load(), p99Ms };
    },
  };
}

async function listReplicas(
  { config, service, isInCluster }: FleetComponents,
  signal: AbortSignal,
): Promise<readonly TyphaReplica[]> {
  const hasService = isInCluster === true || config.ConnectionRebalancingMode === "kubernetes";
  if (config.Peers.length > 0 || !hasService) return resolvePeers(config.Peers);
  const replicas = await service.list(signal);
  // With this mode, the Service should list at least this replica, even before it is ready.
  if (replicas.length === 0 && config.ConnectionRebalancingMode === "kubernetes")
    throw new Error(
      `Service ${config.K8sNamespace}/${config.K8sServiceName} has no endpoints, so agents find no Typha`,
    );
  return replicas;
}

function storedUsage(felix: Pipeline, nodes: number): NonNullable<PeerState["usage"]> {
  const { workloadEndpoints: pods, hostEndpoints, policies, tiers } = must(felix.stream.scopes, "scopes").counts;
  const services = felix.kinds().find(({ kind }) => kind === "KubernetesService")?.keys ?? 0;
  return { size: { nodes, pods, services, hostEndpoints, policies, tiers }, features: felix.features.list() };
}

/** Missing objects that are listed. A tenant's policies can name any number of tiers. */
const MAX_MISSING = 100;

/** Returns the ClusterInformation if it is missing, and the missing tiers that are built in or have enforced policies. */
function findMissingObjects({
  cache,
  lacksReadyFlag,
  status,
  tiers,
}: Pipeline): NonNullable<PeerState["missingObjects"]> {
  if (status !== "in-sync") return [];
  const isMissing = (key: Key): boolean => cache.head.snapshot.get(formatKey(key)) === undefined;
  const missing: NonNullable<PeerState["missingObjects"]>[number][] = [];
  if (lacksReadyFlag) missing.push({ kind: "ClusterInformation", name: "default", policies: 0 });
  for (const name of new Set([...Object.keys(BUILT_IN_TIERS), ...tiers.counts.keys()])) {
    const policies = tiers.counts.get(name)?.enforced ?? 0;
    const isNeeded = policies > 0 || Object.hasOwn(BUILT_IN_TIERS, name);
    if (isNeeded && isMissing({ type: "Tier", name })) missing.push({ kind: "Tier", name, policies });
  }
  return missing.slice(0, MAX_MISSING);
}

/** Unconfirmed changes that are listed, earliest deadline first. The rest are left out. */
const MAX_UNCONFIRMED = 1000;

function unconfirmedViews(policies: readonly Update[]): PeerState["unconfirmed"] {
  return policies
    .map((update) => {
      const { deadlineMs, previous } = must(rollbackOf(update), "a rollback");
      return { policy: objectName(update.key as PolicyKey), deadlineMs, hasPrevious: previous !== undefined };
    })
    .sort((a, b) => a.deadlineMs - b.deadlineMs)
    .slice(0, MAX_UNCONFIRMED);
}

/** Returns one entry per object or file: its first blocking error, or else its first problem. */
function objectViews(problems: readonly Problem[]): PeerState["objects"] {
  const objects = new Map<string, PeerState["objects"][number]>();
  for (const problem of problems) {
    const { kind, namespace, name = "", source, severity, enforceable } = problem;
    const subject = kind === undefined ? (source?.file ?? "datastore") : objectName({ kind, namespace, name }).trim();
    const isRejected = severity === "error" && enforceable !== true;
    const known = objects.get(subject);
    if (known === undefined || (isRejected && !known.isRejected))
      objects.set(subject, { subject, message: formatProblem(problem), isRejected });
  }
  return [...objects.values()];
}
