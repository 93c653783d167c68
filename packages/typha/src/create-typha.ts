import type { AddressInfo } from "node:net";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { assert, must } from "@bulrush/base";
import type { LoadedConfig } from "@bulrush/config";
import { createSyncers, type DatastoreConfig } from "@bulrush/datastore";
import { formatKey } from "@bulrush/model";
import { SYNCER_TYPES, type SyncerType } from "@bulrush/proto";
import { ROUTES } from "@bulrush/proto/admin";
import { type Auth, type AuthDependencies, createAuth, serverPortAccess } from "@bulrush/server-runtime";
import type { DaemonRuntime, HttpServerHandle } from "@bulrush/runtime";
import { addFleetRoutes, type AdminViews, serveAdminApi } from "./admin/admin-api.ts";
import { createFleet, type FleetParts } from "./admin/create-fleet.ts";
import { TyphaHealth } from "./admin/health.ts";
import { adminViews, type Components } from "./admin/views.ts";
import { BgpFeed } from "./bgp/bgp-feed.ts";
import { LiveLimits } from "./config/live-limits.ts";
import { RANDOM_PORT, syncPort, syncServerSettings, syncTlsSettings } from "./config/load-typha-config.ts";
import type { TyphaConfig } from "./config/typha-table.ts";
import { History } from "./fleet/history.ts";
import { DatastoreConnection, type DatastoreOpeners } from "./pipeline/datastore-connection.ts";
import { registerFleetMetrics } from "./fleet/fleet-metrics.ts";
import { registerKindMetrics } from "./pipeline/kind-metrics.ts";
import { createPipelineMetrics } from "./pipeline/pipeline-metrics.ts";
import { Pipeline } from "./pipeline/pipeline.ts";
import { allPeersRefuse, drainToReplicas } from "./rebalance/drain-to-replicas.ts";
import { type ServiceTransport, type TyphaService, typhaService } from "./rebalance/typha-service.ts";
import { NodeCounter } from "./rebalance/node-counter.ts";
import { balancerSettings, createTyphaBalancer } from "./rebalance/typha-balancer.ts";
import { deploymentTarget } from "./scale/scale-target.ts";
import { type ReplicaDemand, Scaler } from "./scale/scaler.ts";
import { SyncListener } from "./server/listener.ts";
import { createServerMetrics } from "./server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS } from "./server/settings.ts";
import { SyncServer } from "./server/sync-server.ts";
import type { TlsMaterial } from "./server/tls-material.ts";
import { type TaintCluster, taintCluster } from "./startup-taint/taint-cluster.ts";
import { TaintSweeper } from "./startup-taint/taint-sweeper.ts";

/** The API server waits 5 s for the webhook that adds the startup taint. */
const TAINT_REVIEW_TIMEOUT_MS = 2000;
const TAINT_SWEEP_TIMEOUT_MS = 10_000;

/** Dependencies that the host process provides to Typha, such as the clock and logger. The caller owns them. */
export interface TyphaDependencies extends DatastoreOpeners, AuthDependencies, DaemonRuntime {
  /** The budget of each namespace, unless it is the default. */
  readonly budget?: DatastoreConfig["budget"];
  /** Returns a unique, unguessable identifier. */
  readonly newEpoch: () => string;
  /**
   * Opens a Kubernetes client for listing Typha replicas. Typha closes the client. If this function is absent, the
   * connection limit is MaxConnectionsUpperLimit.
   */
  readonly openServices?: () => Promise<ServiceTransport>;
  /** Whether Typha runs in Kubernetes, where a Service can list other replicas. */
  readonly isInCluster?: boolean;
  /** This Typha's host or pod name, sent to clients in the welcome message. */
  readonly serverName: string;
  /** Called once, when the Felix stream is first in sync. */
  readonly onInSync?: () => void;
}

/** An embeddable Typha server. The caller handles process concerns such as signals and loading settings. */
export interface Typha {
  /** Starts all components and returns immediately. Call once. */
  start(): void;
  /** Resolves with the address of the sync port once it is open. */
  readonly listening: Promise<AddressInfo>;
  /** Resolves with the address of the admin API, or with undefined if it is disabled. */
  readonly adminListening: Promise<AddressInfo | undefined>;
  /** Applies the `LIVE_SETTINGS` of a configuration. If it is invalid, keeps the current values and returns why. */
  reload(loaded: LoadedConfig<TyphaConfig>): string | undefined;
  /** Reports not ready, drains clients within ShutdownTimeoutSecs, then stops all components. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Creates a Typha. No port or datastore is opened before `start`.
 *
 * The sync port opens before the datastore does. That is safe because clients keep their state until Typha is in sync.
 */
export function createTypha(config: TyphaConfig, deps: TyphaDependencies): Typha {
  const stopping = new AbortController();
  const adminListening = Promise.withResolvers<AddressInfo | undefined>();
  const parts = wire(config, deps, stopping.signal);
  const { datastore, listener, balancer, history, fleet, health, auth, limits } = parts;
  let isStarted = false;
  let stopped: Promise<void> | undefined;
  let admin: HttpServerHandle | undefined;
  let webhook: Promise<HttpServerHandle> | undefined;

  /** Loads the webhook on demand, so that a Typha without it does not pay for its code. */
  async function startWebhook(): Promise<HttpServerHandle> {
    const { serveRefusals } = await import("./webhook/webhook-server.ts");
    const cluster = taintRequests(TAINT_REVIEW_TIMEOUT_MS);
    const readDaemonSet = async () => (config.AgentDaemonSet ? cluster.daemonSet(config.AgentDaemonSet) : undefined);
    const taint = { logger: deps.logger, isNeeded: isTaintNeeded, readDaemonSet };
    return serveRefusals({ ...deps, config, datastore, pipeline: parts.felix, taint });
  }

  function isTaintNeeded(): boolean {
    return config.AddStartupTaint && parts.felix.hasEnforcedPolicy && !isClusterPaused(parts.felix);
  }

  function taintRequests(timeoutMs: number): TaintCluster {
    const { signal } = stopping;
    return taintCluster((request) => auth.fetch({ ...request, signal, timeoutMs }), config.K8sNamespace);
  }

  function sweepTaints(daemonSet: string): void {
    const { clock, logger } = deps;
    const cluster = taintRequests(TAINT_SWEEP_TIMEOUT_MS);
    const taintedNodes = (): readonly string[] => (parts.felix.cache.wasInSync && parts.nodes.taintedNodes()) || [];
    const sweeper = new TaintSweeper({ clock, logger, cluster, daemonSet, isNeeded: isTaintNeeded, taintedNodes });
    void sweeper.run(stopping.signal);
  }

  function serveAdmin(): HttpServerHandle | undefined {
    if (config.AdminPort === 0) return undefined;
    return serveAdminApi({
      ...parts.views,
      state: () => fleet.local.state(),
      fleet: fleet.fleet,
      host: config.AdminHost || "0.0.0.0",
      port: config.AdminPort === RANDOM_PORT ? 0 : config.AdminPort,
      tls: syncTlsSettings(config),
      authorizer: auth.authorizer,
      checkLocalUser: auth.checkLocalUser,
      clock: deps.clock,
      logger: deps.logger,
    });
  }

  async function isAlone(signal: AbortSignal): Promise<boolean> {
    if (config.ConnectionRebalancingMode === "kubernetes") {
      const replicas = await parts.service.list(signal);
      // The Service should list at least this replica, so an empty list proves nothing.
      return replicas.length > 0 && replicas.every(({ state }) => state === "terminating");
    }
    if (balancer !== undefined) return allPeersRefuse(balancer.view());
    return config.Peers.length === 0 && deps.isInCluster !== true;
  }

  async function shutDown(): Promise<void> {
    stopping.abort(new Error("Typha is stopping"));
    health.report();
    await drainToReplicas(parts.server.drain(), { clock: deps.clock, logger: deps.logger, isAlone });
    // Until now, the other replicas have read this one's clients through the port. The server rejects new clients itself.
    listener.close();
    parts.server.close();
    history.stop();
    balancer?.stop();
    await parts.service.close();
    for (const pipeline of parts.pipelines) await pipeline.stop();
    await datastore.close();
    await admin?.close();
    await (await webhook)?.close();
    auth.close();
    adminListening.resolve(undefined);
    health.close();
  }

  return {
    listening: listener.listening.finally(() => health.report()),
    adminListening: adminListening.promise,
    start() {
      assert(!isStarted && stopped === undefined, "Typha can only be started once");
      isStarted = true;
      auth.start(stopping.signal);
      if (config.LimitsConfigMapEnabled) void limits.followConfigMap(auth.connect, deps.clock, stopping.signal);
      listener.start();
      balancer?.start();
      void parts.scaler?.run(stopping.signal);
      if (config.AgentDaemonSet !== "") sweepTaints(config.AgentDaemonSet);
      history.start(() => fleet.measure());
      void fleet.fleet.keepHistories(stopping.signal);
      health.report();
      void datastore.open(stopping.signal);
      if (config.WebhookCertFile !== "") webhook = startWebhook();
      admin = serveAdmin();
      void Promise.resolve(admin?.listening).then(adminListening.resolve);
    },
    reload: (loaded) => limits.setLocal(loaded),
    stop: () => (stopped ??= shutDown()),
  };
}

function isClusterPaused({ cache }: Pipeline): boolean {
  return cache.head.snapshot.get(formatKey({ type: "GlobalConfig", name: "EnforcementPaused" }))?.value === "true";
}

/** The connected components of one replica. */
interface TyphaParts extends Omit<Components, "health"> {
  readonly felix: Pipeline;
  readonly listener: SyncListener;
  readonly service: TyphaService;
  readonly history: History;
  readonly fleet: FleetParts;
  readonly health: TyphaHealth;
  readonly views: AdminViews;
  readonly auth: Auth;
}

/**
 * Creates and connects the components.
 *
 * ```
 *  DatastoreConnection --driver--> one list and watch per kind
 *                                     | updates
 *                                     v
 *                                  Pipeline (per syncer type) --Nodes--> NodeCounter
 *                                     | breadcrumbs                          | count
 *                                     v                                      v
 *  SyncListener ----transports---> SyncServer <--------handovers-------- Balancer <-- Service, other replicas
 *       ^                                                                    |
 *       +----------------------------- /v1/load -----------------------------+
 *
 *  SyncServer, Balancer --> History ----> /v1/state <-- Fleet of any replica <------- admin API, manager
 * ```
 * TyphaHealth and the admin views only read component state. Pipelines adapt batching and compression to the server's
 * load.
 */
function wire(config: TyphaConfig, deps: TyphaDependencies, stopping: AbortSignal): TyphaParts {
  const { clock, random, newEpoch, logger, metrics } = deps;
  const limits = new LiveLimits(config, logger, (changed) => {
    server.maxConnections = changed.upper;
    balancer?.configure(balancerSettings(config, changed));
  });
  const settings = { ...syncServerSettings(config, deps.serverName), maxConnections: limits.settings.upper };
  // Agents hold a new pod's packets long enough for the default.
  if (settings.churnIntervalMs > DEFAULT_SERVER_SETTINGS.churnIntervalMs)
    logger.warn(
      "ServerMinBatchingAgeThresholdSecs is above its default, so busy nodes may deny a new pod's first packet",
    );
  const cacheMetrics = createPipelineMetrics(metrics, () => pipelines.map(({ cache }) => cache));
  const serverMetrics = createServerMetrics(metrics);
  const instance = newEpoch();
  const history = new History(clock);
  const service = typhaService(config, deps.openServices);
  const nodes = new NodeCounter(config.AgentNodeSelector);

  const pipelines: readonly Pipeline[] = SYNCER_TYPES.map(
    (type) =>
      new Pipeline({
        type,
        clock,
        logger: logger.child({ syncer: type }),
        metrics: cacheMetrics(type),
        epoch: newEpoch(),
        yieldToEventLoop,
        yieldToNewConnections: (): Promise<void> => listener.yieldToNewConnections(),
        maxBatch: Math.max(1, config.SnapshotCacheMaxBatchSize),
        maxMessageKVs: Math.max(1, config.ServerMaxMessageSize),
      }),
  );
  registerKindMetrics(metrics, pipelines);
  const pipelineOf = (type: SyncerType) => must(pipelines[SYNCER_TYPES.indexOf(type)], `the ${type} pipeline`);
  const felix = pipelineOf("felix");
  const bgp = new BgpFeed(pipelineOf("bgp").consumer.callbacks);
  const unsubscribe = felix.cache.onPublish(() => {
    if (!felix.cache.wasInSync) return;
    unsubscribe();
    deps.onInSync?.();
  });

  const datastore: DatastoreConnection = new DatastoreConnection({
    ...deps,
    mode: config.InitializeDatastore,
    newGuid: () => newEpoch().replaceAll("-", ""),
    isUninitialized: () => pipelines.some(({ lacksReadyFlag }) => lacksReadyFlag),
    onProblemChanged: () => health.report(),
    onOpen(driver) {
      const countsHostEndpoints = driver.type !== "kubernetes";
      const consumers = pipelines.map(({ consumer }) => {
        if (consumer.type === "felix")
          return { ...consumer, callbacks: bgp.wrap(nodes.wrap(consumer.callbacks, { countsHostEndpoints })) };
        return consumer.type === "bgp" ? { ...consumer, callbacks: bgp } : consumer;
      });
      const syncers = createSyncers(consumers, { driver, clock, budget: deps.budget });
      const syncerOf = (type: SyncerType) => must(syncers[SYNCER_TYPES.indexOf(type)], `the ${type} syncer`);
      const hasSharedRevisions = driver.type !== "file";
      const scopes = must(felix.stream.scopes, "the scoped streams");
      scopes.isKubernetes = driver.type === "kubernetes";
      for (const pipeline of pipelines) {
        const syncer = syncerOf(pipeline.type);
        const fed = pipeline.type === "bgp" ? bgp.upstream(syncer, syncerOf("felix")) : undefined;
        pipeline.start(syncer, { kinds: syncer.kinds, hasSharedRevisions, ...fed });
      }
    },
  });

  const server: SyncServer = new SyncServer({
    settings,
    streams: pipelines.map(({ stream }) => stream),
    clock,
    random,
    defer: setImmediate,
    logger,
    metrics: serverMetrics,
    suggestPeers: () => balancer?.suggestPeers() ?? [],
    onShed: ({ hello }, cause, reason) =>
      history.record("shed", cause, `Shed ${hello?.hostname} (${hello?.syncer}): ${reason}`),
  });

  const balancer = createTyphaBalancer({
    ...deps,
    config,
    limits: limits.settings,
    serverMetrics,
    instance,
    sessions: () => server.sessions(),
    service,
    onLimitChanged: (reason, message) => history.record("limit", reason, message),
    countNodes: () => nodes.count,
    acceptsClients: () => !stopping.aborted && deps.health.summary().ready,
  });

  function demand(): ReplicaDemand | undefined {
    if (nodes.nodeResources === undefined || limits.hasFixedReplicas !== false) return undefined;
    const { upper, connectionsPerNode } = limits.settings;
    const syncerTypes = balancer === undefined ? connectionsPerNode || 1 : balancer.knownSyncerTypes;
    return { nodes: nodes.nodeResources, syncerTypes, upper, isCurrent: deps.health.summary().ready };
  }
  const target = deploymentTarget(
    (request) => auth.fetch(request),
    config.K8sNamespace,
    config.ScaleDeployment,
    stopping,
  );
  const scaler = config.ScaleDeployment === "" ? undefined : new Scaler({ clock, logger, target, demand });

  const components = {
    ...deps,
    settings,
    datastore,
    pipelines,
    server,
    nodes,
    bgp,
    balancer,
    scaler,
    limits,
    stopping,
  };
  const views = adminViews(components);
  const tlsFiles = (): TlsMaterial | undefined => listener.tlsMaterial();
  const fleet = createFleet({ ...components, config, instance, views, history, service, tlsFiles });

  const auth = createAuth(config, { audience: "bulrush-typha", setting: "TyphaTokenFile" }, deps);
  const listener: SyncListener = new SyncListener({
    ...serverPortAccess(config, auth, logger),
    port: syncPort(config),
    tls: syncTlsSettings(config),
    handshakeTimeoutMs: settings.handshakeTimeoutMs,
    clock,
    random,
    logger,
    log: server.log,
    metrics: serverMetrics,
    identifyNode: auth.identifyNode,
    podRevision: () => server.podRevision(),
    onAccepted: (transport, timeoutMs) => server.accept(transport, timeoutMs),
    onRefused: (transport, { code, reason }) => server.refuse(transport, code, reason),
    load: balancer && ((reserve) => balancer.load(reserve)),
    peerViews: fleet.local,
    addManagerRoutes(app) {
      app.route({ ...ROUTES.rollout, handler: ({ body }) => fleet.local.rollout(body) });
      addFleetRoutes(app, { ...views, fleet: fleet.fleet });
    },
  });
  metrics.gaugeFrom(
    {
      name: "bulrush_typha_certificate_expiry_timestamp_seconds",
      help: "Expiry of the server certificate in Unix seconds, or 0 without TLS",
    },
    () => (tlsFiles()?.expiresAtMs ?? 0) / 1000,
  );

  registerFleetMetrics(metrics, { clock, fleet: fleet.fleet, isUnreachable: (node) => nodes.isUnreachable(node) });
  metrics.gaugeFrom({ name: "bulrush_typha_ready", help: "1 if this replica passes its readiness check" }, () =>
    Number(deps.health.summary().ready),
  );
  metrics.gaugeFrom(
    {
      name: "bulrush_typha_datastore_current",
      help: "1 if this replica has read the API server or other datastore, and has had a response within StaleAfterSecs",
    },
    () => {
      const isStale = settings.staleAfterMs > 0 && felix.upstreamAgeMs() > settings.staleAfterMs;
      return Number(datastore.problem === undefined && felix.cache.wasInSync && !isStale);
    },
  );

  const health: TyphaHealth = new TyphaHealth({
    health: deps.health,
    clock,
    pipelines,
    staleAfterMs: config.StaleAfterSecs * 1000,
    datastoreProblem: () => datastore.problem,
    serverProblem: () => (stopping.aborted ? "draining: redirecting clients to other replicas" : listener.problem()),
    serverNotices() {
      const problem = listener.certificateProblem();
      return problem === undefined ? [] : [`failed to reload TLS certificates: ${problem}`];
    },
    streams: () => server.sessions().length,
  });

  return { ...components, felix, listener, service, history, fleet, health, views, auth };
}
