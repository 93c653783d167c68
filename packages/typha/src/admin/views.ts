import { compareStrings, truncate } from "@bulrush/base";
import { formatProblem, type Problem } from "@bulrush/convert";
import { formatTimestamp } from "@bulrush/model";
import type { CacheView, ClientsView, ClientView, PropagationView, ScopeView, StatusView } from "@bulrush/proto/admin";
import { type DaemonRuntime, programVersion } from "@bulrush/runtime";
import type { BgpFeed } from "../bgp/bgp-feed.ts";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import type { LiveLimits } from "../config/live-limits.ts";
import type { DatastoreConnection } from "../pipeline/datastore-connection.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import type { Balancer } from "../rebalance/balancer.ts";
import type { NodeCounter } from "../rebalance/node-counter.ts";
import type { Scaler } from "../scale/scaler.ts";
import type { ClientSession } from "../server/client-session.ts";
import type { SyncServerSettings } from "../server/settings.ts";
import type { SyncServer } from "../server/sync-server.ts";
import type { AdminViews } from "./admin-api.ts";
import { compareWith } from "./compare.ts";

const VERSION = programVersion();
/** Characters of the reason why a replica is not ready. The health table has the rest. */
const MAX_REASON_LENGTH = 350;

export interface Components extends Pick<DaemonRuntime, "clock" | "health"> {
  readonly settings: SyncServerSettings;
  readonly datastore: DatastoreConnection;
  readonly pipelines: readonly Pipeline[];
  readonly server: SyncServer;
  readonly nodes: NodeCounter;
  readonly bgp: BgpFeed;
  readonly balancer: Balancer | undefined;
  readonly scaler: Scaler | undefined;
  readonly limits: LiveLimits;
  readonly stopping: AbortSignal;
}

/** Builds admin API responses from the current state of the components. */
export function adminViews(components: Components): AdminViews {
  const { clock, pipelines, server } = components;
  const startedAt = new Date(clock.nowMs()).toISOString();
  return {
    status: () => statusView(components, startedAt),
    clients: () => clientsView(server, pipelines, clock.nowMs(), true),
    caches: () => ({
      caches: pipelines.map((pipeline) => cacheView(pipeline, server.propagation(pipeline.type).view())),
    }),
    compare(request) {
      const pipeline = pipelines.find(({ type }) => type === request.syncer);
      return pipeline && compareWith(pipeline.cache, request, clock.nowMs(), pipeline.throttledPaths());
    },
  };
}

function statusView(components: Components, startedAt: string): StatusView {
  const { health, settings, datastore, limits, scaler, stopping } = components;
  const { live, ready, text } = health.summary();
  const cause = health.rows().find((row) => !row.ready);
  const startupState = datastore.problem === undefined ? "running" : "starting";
  return {
    name: settings.serverName,
    version: VERSION,
    startedAt,
    state: stopping.aborted ? "draining" : startupState,
    live,
    ready,
    health: text,
    ...(cause && { notReadyReason: truncate(cause.detail || `${cause.name} has not reported`, MAX_REASON_LENGTH) }),
    ...loadView(components),
    limits: limits.view(),
    ...(scaler && limits.hasFixedReplicas !== true && { scaling: { problem: scaler.problem ?? null } }),
    // Remove duplicates, because syncers that watch the same resource kind report the same problems.
    problems: [...new Set(storedProblems(components).map(problemLine))],
  };
}

/** Returns the current problems with stored resources. */
export function storedProblems({ datastore, pipelines, bgp }: Components): Problem[] {
  return [...datastore.manifestProblems, ...[...pipelines, bgp].flatMap((each) => each.problems())];
}

/** Returns the part of the status that describes the connections and their limit. */
export function loadView({ server, balancer }: Components): Pick<StatusView, "connections" | "balance"> {
  return {
    connections: { open: server.connectionCount, streaming: server.sessions().length, limit: server.maxConnections },
    balance: balancer?.view() ?? null,
  };
}

function problemLine(problem: Problem): string {
  const { sinceMs } = problem;
  return `${formatProblem(problem)}${sinceMs === undefined ? "" : ` (since ${formatTimestamp(sinceMs)})`}`;
}

/**
 * Lists the connected clients, oldest first, each with the newest sequence number of its cache.
 *
 * @param countsKeys Whether to include `scopeKeys`, which takes a pass over the keys of all scopes.
 */
export function clientsView(
  server: SyncServer,
  pipelines: readonly Pick<Pipeline, "type" | "cache">[],
  nowMs: number,
  countsKeys = false,
): ClientsView {
  const caches = new Map(pipelines.map(({ type, cache }) => [type, cache]));
  return {
    clients: server
      .sessions()
      .flatMap((session) => {
        const cache = session.hello && caches.get(session.hello.syncer);
        const view = cache && clientView(session, cache, server.isDuplicate(session), nowMs);
        if (view === undefined) return [];
        const scopeKeys = countsKeys ? session.stream?.countKeys() : undefined;
        return scopeKeys === undefined ? view : { ...view, scopeKeys };
      })
      // ISO 8601 timestamps of equal length sort chronologically.
      .toSorted((a, b) => compareStrings(a.connectedAt, b.connectedAt)),
  };
}

/**
 * Returns a client's admin API entry, or undefined until its handshake completes. `duplicate` means that another client
 * reports the same node name.
 */
function clientView(
  session: ClientSession,
  cache: SnapshotCache,
  duplicate: boolean,
  nowMs: number,
): ClientView | undefined {
  const { hello, stream } = session;
  if (hello === undefined || stream === undefined) return undefined;
  const progress = stream.progress();
  const unappliedSinceMs = progress.appliedSequence === undefined ? session.connectedAtMs : progress.unappliedSinceMs;
  return {
    connectionId: session.id,
    hostname: hello.hostname,
    syncer: hello.syncer,
    info: hello.info,
    ...(hello.programVersion !== undefined && { version: hello.programVersion }),
    clientId: hello.clientId,
    peer: session.transport.peer,
    connectedAt: new Date(session.connectedAtMs).toISOString(),
    inSnapshot: progress.inSnapshot,
    serverSequence: cache.head.sequence,
    sentSequence: progress.sentSequence,
    appliedSequence: progress.appliedSequence ?? null,
    ...session.report,
    unappliedMs: Math.max(0, Math.round(nowMs - (unappliedSinceMs ?? nowMs))),
    lagMs: Math.round(progress.lagMs),
    duplicate,
    sentBytes: stream.sentBytes,
  };
}

/** Explains the scope of a node's newest `felix` stream. Returns undefined if it has none on this replica. */
export function scopeView({ server, settings }: Components, node: string): ScopeView | undefined {
  const sessions = server.sessions().filter(({ hello }) => hello?.hostname === node && hello.syncer === "felix");
  const stream = sessions.findLast((session) => session.stream !== undefined)?.stream;
  if (stream === undefined) return undefined;
  const scopeKeys = stream.countKeys();
  const fullStream = { object: `Node ${node}`, reason: "It asked for the full stream", keys: scopeKeys ?? 0 };
  const causes = stream.explainScope() ?? (scopeKeys === undefined ? [] : [fullStream]);
  return { node, typha: settings.serverName, ...(scopeKeys !== undefined && { scopeKeys }), causes };
}

function cacheView(pipeline: Pipeline, propagation: PropagationView): CacheView {
  const { cache } = pipeline;
  const { head } = cache;
  return {
    syncer: cache.syncer,
    epoch: cache.epoch,
    sequence: head.sequence,
    status: pipeline.status,
    keys: cache.head.snapshot.size,
    upstreamAgeMs: Math.round(pipeline.upstreamAgeMs()),
    propagation,
    kinds: pipeline.kinds().map(({ kind, status, reason, code, sinceMs, invalid, upstreamAgeMs, keys }) => ({
      kind,
      status,
      reason: reason ?? null,
      code: code ?? null,
      since: sinceMs === undefined ? null : new Date(sinceMs).toISOString(),
      invalid: invalid?.items ?? 0,
      upstreamAgeMs: upstreamAgeMs === undefined ? null : Math.round(upstreamAgeMs),
      keys,
    })),
  };
}
