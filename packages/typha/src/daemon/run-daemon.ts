import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { systemClock } from "@bulrush/base";
import { tuneForStartup, tuneForSteadyState } from "@bulrush/base/heap";
import { changedSettings } from "@bulrush/config";
import { openDatastore, openDatastoreWriter, removedSettingWarnings } from "@bulrush/datastore";
import { openTransport } from "@bulrush/kube";
import {
  createLogger,
  createMetrics,
  createShutdown,
  HealthAggregator,
  logLevelOf,
  openLog,
  serveHealth,
  waitForValidSettings,
  startMetrics,
  extendConnectTimeout,
  programVersion,
} from "@bulrush/service";
import { LIVE_SETTINGS } from "../config/live-limits.ts";
import type { TyphaConfig } from "../config/typha-table.ts";
import { createTypha } from "../create-typha.ts";
import { writeHeapProfileOnSignal } from "./heap-profile.ts";
import { DEFAULT_CONFIG_FILE, watchTimeouts } from "../config/load-typha-config.ts";
import { datastoreConfig, readSettings, servicesConfig } from "./read-settings.ts";

export interface DaemonOptions {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Path of the optional settings file. Defaults to /etc/calico/typha.cfg. */
  readonly configFile?: string | undefined;
}

const PROGRAM = "bulrush-typha";
/** Time allowed for shutdown in addition to draining clients. */
const STOP_EXTRA_MS = 10_000;

/**
 * Runs the Typha process and resolves with its exit code, which is 0 after SIGTERM or SIGINT. Invalid settings and an
 * unreachable datastore are not fatal: they are logged, reported in readiness and retried every second. SIGHUP
 * rereads the settings.
 *
 * Startup order is early logger, settings, health server, logger, metrics, Typha; shutdown reverses it. The health
 * server starts early so that probes receive an explanation instead of a refused connection.
 */
export async function runDaemon(options: DaemonOptions): Promise<number> {
  // Until Typha starts, the settings are reread every second anyway.
  let reload = (): void => {};
  process.on("SIGHUP", () => reload());
  tuneForStartup();
  extendConnectTimeout();
  const clock = systemClock({ keepAlive: true });
  const initialConfig = readSettings(options.env, options.configFile).loaded.values;
  const earlyLevel = logLevelOf(initialConfig.EarlyLogSeverityScreen || initialConfig.LogSeverityScreen || "ERROR");
  const earlyLogger = createLogger({ program: PROGRAM, outputs: [{ to: "stdout", level: earlyLevel }] });
  const shutdown = createShutdown({
    logger: earlyLogger,
    clock,
    timeoutMs: Math.max(0, initialConfig.ShutdownTimeoutSecs) * 1000 + STOP_EXTRA_MS,
  });
  const health = new HealthAggregator(clock);
  const startup = health.register("Startup", { live: true, ready: true });
  startup.report({ live: true, ready: false, detail: "reading the settings" });

  let serving = false;
  const serveHealthOnce = (config: TyphaConfig): void => {
    if (serving || !config.HealthEnabled) return;
    serving = true;
    const server = serveHealth({
      health,
      host: config.HealthHost,
      port: config.HealthPort,
      clock,
      logger: earlyLogger,
    });
    shutdown.onStop("health server", () => server.close());
  };
  const settled = await waitForValidSettings({
    clock,
    logger: earlyLogger,
    signal: shutdown.signal,
    read: () => readSettings(options.env, options.configFile),
    // Validate the datastore configuration first, so that a validation error cannot leave the log file open.
    create: (read) => ({
      datastore: datastoreConfig(options.env, read.loaded.values),
      logger: openLog(PROGRAM, read.loaded, earlyLogger),
    }),
    onAttempt(read, problems) {
      serveHealthOnce(read.loaded.values);
      if (problems !== "") startup.report({ live: true, ready: false, detail: `invalid settings: ${problems}` });
    },
  });
  if (settled === undefined) return shutdown.done;

  const { loaded } = settled.settings;
  const { logger, datastore } = settled.resources;
  const config = loaded.values;
  shutdown.onStop("log", () => logger.flush());
  for (const warning of loaded.warnings) logger.warn("Ignoring setting", { ...warning });
  const settings = Object.fromEntries(
    [...loaded.origins].map(([name, { source, text }]) => [name, `${text} (${source})`]),
  );
  logger.info("Starting", { version: programVersion(), datastore: datastore.type, settings });
  for (const problem of removedSettingWarnings(options.env)) logger.warn("Ignoring a removed setting", { problem });

  const profiling = { path: config.DebugMemoryProfilePath, clock, logger, signals: process };
  shutdown.onStop("heap profile", writeHeapProfileOnSignal(profiling));
  const metrics = createMetrics();
  const metricsServer = startMetrics(config, { metrics, clock, logger });
  shutdown.onStop("metrics server", () => metricsServer.close());
  metrics.gaugeFrom(
    { name: "typha_logs_dropped", help: "Log lines dropped because an output was blocked" },
    () => logger.dropped,
  );
  metrics.gaugeFrom({ name: "typha_log_errors", help: "Log lines of level error and above" }, () => logger.errors);
  const typha = createTypha(config, {
    clock,
    random: Math.random,
    newEpoch: randomUUID,
    logger,
    metrics,
    health,
    openDatastore: (onProblems) =>
      openDatastore({ ...datastore, ...watchTimeouts(config) }, { clock, logger, onProblems }),
    budget: datastore.budget,
    openWriter: () => openDatastoreWriter(datastore, { clock, logger }),
    openServices: async () => openDatastoreWriter(servicesConfig(options.env, datastore), { clock, logger }),
    openKubernetes: async () => openTransport(servicesConfig(options.env, datastore), clock),
    isInCluster:
      datastore.type === "kubernetes" || (datastore.type !== "file" && "KUBERNETES_SERVICE_HOST" in options.env),
    serverName: config.ReplicaName || hostname(),
    onInSync: () => tuneForSteadyState("heavy"),
  });
  shutdown.onStop("typha", () => typha.stop());
  // An invalid limit does not block startup, but must appear in the status.
  typha.reload(loaded);
  let lastValid = loaded;
  const { configFile = DEFAULT_CONFIG_FILE } = options;
  const hadFile = existsSync(configFile);
  reload = () => {
    const next = readSettings(options.env, configFile).loaded;
    // A missing file reads as an empty one, which would reset the limits.
    const problem = hadFile && !existsSync(configFile) ? `${configFile} no longer exists` : typha.reload(next);
    if (problem !== undefined) return logger.error("Failed to reload the settings", { problem });
    for (const warning of next.warnings) logger.warn("Ignoring setting", { ...warning });
    const changed = changedSettings(lastValid, next).filter((name) => LIVE_SETTINGS.has(name));
    const needRestart = changedSettings(loaded, next).filter((name) => !LIVE_SETTINGS.has(name));
    lastValid = next;
    logger[needRestart.length > 0 ? "warn" : "info"]("Reloaded the settings", { changed, needRestart });
  };
  typha.start();
  startup.report({ live: true, ready: true, detail: "started" });
  return shutdown.done;
}
