import type { Clock } from "@bulrush/base";
import { isToolClient } from "@bulrush/proto";
import type { Logger, Metrics } from "@bulrush/service";
import { syncTlsSettings } from "../config/load-typha-config.ts";
import type { TyphaConfig } from "../config/typha-table.ts";
import type { ClientSession } from "../server/client-session.ts";
import type { ServerMetrics } from "../server/server-metrics.ts";
import { fetchLoad } from "./fetch-load.ts";
import { type BalancedStream, Balancer } from "./balancer.ts";
import { createBalancerMetrics } from "./balancer-metrics.ts";
import type { TyphaService } from "./typha-service.ts";

export interface TyphaBalancerOptions {
  readonly config: TyphaConfig;
  readonly clock: Clock;
  readonly random: () => number;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly serverMetrics: ServerMetrics;
  readonly instance: string;
  readonly sessions: () => readonly ClientSession[];
  readonly service: TyphaService;
  readonly countNodes: () => number | undefined;
  readonly acceptsClients: () => boolean;
  readonly onLimitChanged: (reason: string, message: string) => void;
}

/** Creates a balancer from the settings without starting it. Returns undefined if rebalancing is disabled. */
export function createTyphaBalancer(options: TyphaBalancerOptions): Balancer | undefined {
  const { config, service } = options;
  if (config.ConnectionRebalancingMode !== "kubernetes") return undefined;
  const tls = syncTlsSettings(config);
  const ms = (secs: number, defaultMs: number): number => (secs > 0 ? secs * 1000 : defaultMs);
  return new Balancer({
    settings: {
      lower: Math.max(1, config.MaxConnectionsLowerLimit),
      upper: Math.max(1, config.MaxConnectionsUpperLimit),
      syncerTypes: config.ConnectionsPerNode > 0 ? config.ConnectionsPerNode : undefined,
      rebalanceBelowLimit: config.ConnectionRebalanceBelowLimit,
      dropIntervalMs: ms(config.ConnectionDropIntervalSecs, 1000),
      pollIntervalMs: ms(config.K8sServicePollIntervalSecs, 30_000),
    },
    clock: options.clock,
    random: options.random,
    logger: options.logger,
    metrics: createBalancerMetrics(options.metrics, options.serverMetrics.dropped),
    instance: options.instance,
    listTyphas: async (signal) => (await service.list(signal)).filter(({ state }) => state === "ready"),
    countNodes: options.countNodes,
    fetchLoad: (address, reserve, signal) => fetchLoad(address, reserve, tls, signal),
    streams: () => options.sessions().flatMap((session) => balancedStream(session) ?? []),
    acceptsClients: options.acceptsClients,
    onLimitChanged: options.onLimitChanged,
  });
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
