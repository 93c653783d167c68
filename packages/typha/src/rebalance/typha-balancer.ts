import { isToolClient } from "@bulrush/proto";
import type { LimitSettings } from "@bulrush/proto/admin";
import type { Metrics } from "@bulrush/runtime";
import { syncTlsSettings } from "../config/load-typha-config.ts";
import type { TyphaConfig } from "../config/typha-table.ts";
import type { ClientSession } from "../server/client-session.ts";
import type { ServerMetrics } from "../server/server-metrics.ts";
import { fetchLoad } from "./fetch-load.ts";
import { Balancer } from "./balancer.ts";
import type { BalancedStream, BalancerOptions, BalancerSettings } from "./balancer-options.ts";
import { createBalancerMetrics } from "./balancer-metrics.ts";
import { resolvePeers } from "./typha-endpoints.ts";
import type { TyphaService } from "./typha-service.ts";

interface TyphaBalancerOptions
  extends Pick<BalancerOptions, "clock" | "random" | "logger" | "instance" | "countNodes" | "acceptsClients"> {
  readonly config: TyphaConfig;
  readonly limits: LimitSettings;
  readonly metrics: Metrics;
  readonly serverMetrics: ServerMetrics;
  readonly sessions: () => readonly ClientSession[];
  readonly service: TyphaService;
  readonly onLimitChanged: (reason: string, message: string) => void;
}

/** Creates a balancer from the settings without starting it. Returns undefined if rebalancing is disabled. */
export function createTyphaBalancer(options: TyphaBalancerOptions): Balancer | undefined {
  const { config, service } = options;
  if (config.ConnectionRebalancingMode === "none") return undefined;
  const tls = syncTlsSettings(config);
  const isListStatic = config.ConnectionRebalancingMode === "peers";
  return new Balancer({
    ...options,
    settings: balancerSettings(config, options.limits),
    metrics: createBalancerMetrics(options.metrics, options.serverMetrics.dropped),
    listTyphas: async (signal) =>
      isListStatic ? resolvePeers(config.Peers) : (await service.list(signal)).filter(({ state }) => state === "ready"),
    isListStatic,
    fetchLoad: (address, reserve, signal) => fetchLoad(address, reserve, tls, signal),
    streams: () => options.sessions().flatMap((session) => balancedStream(session) ?? []),
  });
}

/** Combines the settings that are fixed at startup with those that can change. */
export function balancerSettings(config: TyphaConfig, limits: LimitSettings): BalancerSettings {
  const { K8sServicePollIntervalSecs: pollSecs } = config;
  return {
    lower: limits.lower,
    upper: limits.upper,
    syncerTypes: limits.connectionsPerNode || undefined,
    rebalanceBelowLimit: config.ConnectionRebalanceBelowLimit,
    dropIntervalMs: limits.dropIntervalSeconds * 1000,
    pollIntervalMs: pollSecs > 0 ? pollSecs * 1000 : 30_000,
  };
}

/** Returns undefined for a session that cannot be handed over to another server. */
function balancedStream(session: ClientSession): BalancedStream | undefined {
  const { hello, state, connectedAtMs, isLeaving } = session;
  if (hello === undefined || state !== "streaming" || isLeaving) return undefined;
  return {
    clientId: hello.clientId,
    type: hello.syncer,
    node: isToolClient(hello) ? undefined : hello.hostname,
    connectedAtMs,
    goodbye: (reason, peers, cause) => session.handOver(reason, peers, cause),
  };
}
