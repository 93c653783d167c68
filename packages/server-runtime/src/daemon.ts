import { systemClock } from "@bulrush/base";
import type { commonSettings, LoadedConfig, ValuesOf } from "@bulrush/config";
import { type DatastoreConfig, isUnconfigured, unconfiguredMessage } from "@bulrush/datastore";
import {
  createLogger,
  createMetrics,
  createShutdown,
  type DaemonRuntime,
  extendConnectTimeout,
  HealthAggregator,
  logLevelOf,
  openLog,
  programVersion,
  serveHealth,
  startMetrics,
  waitForValidSettings,
} from "@bulrush/runtime";
import { datastoreConfig, type DatastoreSettings, type Env } from "./datastore-settings.ts";
import { writeHeapProfileOnSignal } from "./heap-profile.ts";

type DaemonSettings = ValuesOf<ReturnType<typeof commonSettings>> &
  DatastoreSettings & {
    readonly DebugMemoryProfilePath: string;
    readonly EarlyLogSeverityScreen?: Parameters<typeof logLevelOf>[0] | "";
    readonly ShutdownTimeoutSecs?: number;
  };

/** The dependencies that the process provides to a server. */
export interface Daemon<Config> extends Omit<DaemonRuntime, "random"> {
  readonly loaded: LoadedConfig<Config>;
  readonly datastore: DatastoreConfig;
  readonly logger: ReturnType<typeof openLog>;
}

interface DaemonOptions<Config> {
  readonly program: string;
  readonly env: Env;
  /** The variable with which the server can read from Typha instead of a datastore. */
  readonly typhaVariable?: string;
  /** Reads the settings from all sources. Must not throw. */
  readonly readSettings: () => LoadedConfig<Config>;
  /** Starts the server. Called once, when the settings are valid. */
  readonly start: (daemon: Daemon<Config>) => { stop(): Promise<void> };
}

/** Time allowed for shutdown in addition to `ShutdownTimeoutSecs`. */
const STOP_EXTRA_MS = 10_000;

/**
 * Runs a server's process and resolves with its exit code, which is 0 after SIGTERM or SIGINT. Invalid settings are not
 * fatal: they are logged, reported in readiness and reread every second. Without any settings or datastore, the code is 2.
 *
 * Startup order is early logger, settings, health server, logger, metrics, server; shutdown reverses it. The health
 * server starts early so that probes receive an explanation instead of a refused connection.
 */
export async function runDaemon<Config extends DaemonSettings>(options: DaemonOptions<Config>): Promise<number> {
  const { program, env, readSettings } = options;
  if (isUnconfigured(readSettings(), env)) {
    process.stderr.write(unconfiguredMessage(program, options.typhaVariable));
    return 2;
  }
  extendConnectTimeout();
  const clock = systemClock({ keepAlive: true });
  const { EarlyLogSeverityScreen, LogSeverityScreen, ShutdownTimeoutSecs = 0 } = readSettings().values;
  const earlyLevel = logLevelOf(EarlyLogSeverityScreen || LogSeverityScreen || "ERROR");
  const early = { clock, logger: createLogger({ program, outputs: [{ to: "stdout", level: earlyLevel }] }) };
  const shutdown = createShutdown({ ...early, timeoutMs: Math.max(0, ShutdownTimeoutSecs) * 1000 + STOP_EXTRA_MS });
  const health = new HealthAggregator(clock);
  const startup = health.register("Startup");
  startup.report({ ready: false, detail: "reading the settings" });

  let serving = false;
  const serveHealthOnce = (config: Config): void => {
    if (serving || !config.HealthEnabled) return;
    serving = true;
    const server = serveHealth({ ...early, health, host: config.HealthHost, port: config.HealthPort });
    shutdown.onStop("health server", () => server.close());
  };
  const settled = await waitForValidSettings({
    ...early,
    signal: shutdown.signal,
    read() {
      const loaded = readSettings();
      return { loaded, problems: loaded.errors.map(({ message }) => message) };
    },
    // Validate the datastore configuration first, so that a validation error cannot leave the log file open.
    create: ({ loaded }) => ({
      datastore: datastoreConfig(env, loaded.values, program),
      logger: openLog(program, loaded, early.logger),
    }),
    onAttempt({ loaded }, problems) {
      serveHealthOnce(loaded.values);
      if (problems !== "") startup.report({ ready: false, detail: `invalid settings: ${problems}` });
    },
  });
  if (settled === undefined) return shutdown.done;

  const { loaded } = settled.settings;
  const { logger, datastore } = settled.resources;
  shutdown.onStop("log", () => logger.flush());
  for (const warning of loaded.warnings) logger.warn("Ignoring setting", { ...warning });
  // A database's URL may contain a password.
  const settings = Object.fromEntries(
    [...loaded.origins].map(([name, { source, text }]) => [
      name,
      `${name === "DatabaseURL" ? "set" : text} (${source})`,
    ]),
  );
  logger.info("Starting", { version: programVersion(), datastore: datastore.type, settings });

  const profiling = { path: loaded.values.DebugMemoryProfilePath, clock, logger, signals: process };
  shutdown.onStop("heap profile", writeHeapProfileOnSignal(profiling));
  const metrics = createMetrics();
  const metricsServer = startMetrics(loaded.values, { metrics, clock, logger });
  shutdown.onStop("metrics server", () => metricsServer.close());
  const server = options.start({ loaded, datastore, clock, logger, metrics, health });
  shutdown.onStop(program, () => server.stop());
  startup.report({ ready: true, detail: "started" });
  return shutdown.done;
}
