import { SYNC_PORT } from "@bulrush/proto";
import { tryParseSelector } from "@bulrush/selector";
import { type ConfigSources, loadConfig, type LoadedConfig } from "@bulrush/config";
import { serverTlsProblems } from "@bulrush/server-runtime";
import { DEFAULT_SERVER_SETTINGS, type SyncServerSettings } from "../server/settings.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { TYPHA_TABLE, type TyphaConfig } from "./typha-table.ts";

/** The longest ping interval that clients allow for in their read timeout. A longer setting is reduced to it. */
const MAX_PING_INTERVAL_MS = 600_000;

/** Default path of the optional settings file, the same as in Calico. */
export const DEFAULT_CONFIG_FILE = "/etc/calico/typha.cfg";

/** Reads all settings: environment, then file, then defaults. Never throws; see `errors` of the result. */
export function loadTyphaConfig(sources: ConfigSources): LoadedConfig<TyphaConfig> {
  return loadConfig(TYPHA_TABLE, { prefix: "TYPHA_", rules: typhaRules, ...sources });
}

/** Validates the node selector, the rebalancing mode and the completeness of the TLS settings. Returns error messages. */
function typhaRules(config: TyphaConfig): readonly string[] {
  const selector = tryParseSelector(config.AgentNodeSelector);
  return [
    ...serverTlsProblems(config),
    ...(config.ConnectionRebalancingMode === "peers" && config.Peers.length === 0
      ? ["ConnectionRebalancingMode peers needs the addresses of the replicas in Peers"]
      : []),
    ...(selector.ok ? [] : [`AgentNodeSelector is invalid: ${selector.error.message}`]),
  ];
}

/** Returns the TLS settings of the sync port, or undefined if TLS is not configured. */
export function syncTlsSettings(config: TyphaConfig): SyncTlsSettings | undefined {
  if (config.ServerKeyFile === "") return undefined;
  return {
    keyFile: config.ServerKeyFile,
    certFile: config.ServerCertFile,
    caFile: config.CAFile,
    clientRule: {
      ...(config.ClientCN !== "" && { commonName: config.ClientCN }),
      ...(config.ClientURISAN !== "" && { uri: config.ClientURISAN }),
    },
  };
}

/** Returns the sync server's settings, with durations in milliseconds. Timeouts of 0 or less use their defaults. */
export function syncServerSettings(config: TyphaConfig, serverName: string): SyncServerSettings {
  const defaults = DEFAULT_SERVER_SETTINGS;
  const ms = (secs: number, defaultMs: number): number => (secs > 0 ? secs * 1000 : defaultMs);
  const pingIntervalMs = Math.min(MAX_PING_INTERVAL_MS, ms(config.ServerPingIntervalSecs, defaults.pingIntervalMs));
  const pongTimeoutMs = ms(config.ServerPongTimeoutSecs, defaults.pongTimeoutMs);
  return {
    ...defaults,
    serverName,
    maxConnections: config.MaxConnectionsUpperLimit > 0 ? config.MaxConnectionsUpperLimit : defaults.maxConnections,
    handshakeTimeoutMs: ms(config.ServerHandshakeTimeoutSecs, defaults.handshakeTimeoutMs),
    writeTimeoutMs: ms(config.ServerWriteTimeoutSecs, defaults.writeTimeoutMs),
    pingIntervalMs,
    churnIntervalMs: Math.max(1, config.ServerMinBatchingAgeThresholdSecs * 1000),
    pongTimeoutMs: pongTimeoutMs <= 2 * pingIntervalMs ? 6 * pingIntervalMs : pongTimeoutMs,
    maxFallBehindMs: ms(config.ServerMaxFallBehindSecs, defaults.maxFallBehindMs),
    newClientGraceMs: ms(config.ServerNewClientFallBehindGracePeriod, defaults.newClientGraceMs),
    staleAfterMs: Math.max(0, config.StaleAfterSecs * 1000),
    shutdownTimeoutMs: ms(config.ShutdownTimeoutSecs, defaults.shutdownTimeoutMs),
    shutdownMaxGapMs: ms(config.ShutdownConnectionDropIntervalMaxSecs, defaults.shutdownMaxGapMs),
  };
}

/** Port value that selects any free port. For tests only: the settings parser rejects it. */
export const RANDOM_PORT: number = -1;

/** Returns the port that the sync server listens on. A ServerPort of 0 means 5473. */
export function syncPort(config: TyphaConfig): number {
  if (config.ServerPort === RANDOM_PORT) return 0;
  return config.ServerPort === 0 ? SYNC_PORT : config.ServerPort;
}

/** Returns the drivers' idle timeouts, with which a hung watch is noticed within half of StaleAfterSecs. */
export function watchTimeouts({ StaleAfterSecs }: TyphaConfig): { watchIdleTimeoutMs: number; watchIdleMs: number } {
  const timeoutMs = Math.min(90_000, Math.max(10_000, StaleAfterSecs > 0 ? StaleAfterSecs * 500 : Infinity));
  // An etcd watch spends the other half waiting for the response to its progress request.
  return { watchIdleTimeoutMs: timeoutMs, watchIdleMs: timeoutMs / 2 };
}
