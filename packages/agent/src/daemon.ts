import { systemClock } from "@bulrush/base";
import { releaseGarbage, tuneForStartup, tuneForSteadyState } from "@bulrush/base/heap";
import { changedSettings, type FelixConfig } from "@bulrush/config";
import { budgetFromEnvironment, isUnconfigured, unconfiguredMessage } from "@bulrush/datastore";
import { trimNativeHeap } from "@bulrush/netlink";
import {
  createLogger,
  createMetrics,
  createShutdown,
  HealthAggregator,
  liveLog,
  liveServer,
  openLog,
  serveHealth,
  waitForValidSettings,
  startMetrics,
  switchableLogger,
  extendConnectTimeout,
} from "@bulrush/runtime";
import { serveAdminSocket } from "./admin/admin-socket.ts";
import { Agent } from "./agent.ts";
import type { AgentListener } from "./listener.ts";
import { EXIT_RESTART } from "./config/settings-reloader.ts";
import { waitForFelixToStop } from "./cleanup/running-agent.ts";
import { EffectiveSettings } from "./config/effective-settings.ts";
import { isShadowMode, type ProcessOptions, readLocalSettings } from "./config/local-settings.ts";
import { FlowRecorder } from "./flows/flow-recorder.ts";
import { ManagerClient } from "./flows/manager-client.ts";
import { collectAfterStart } from "./heap/collect-after-start.ts";
import { enterEnforcingMode } from "./mode/enforcing-mode.ts";
import { shadowMode } from "./mode/shadow-mode.ts";
import { notifySystemd } from "./report/notify-systemd.ts";
import { chooseSource } from "./source/choose-source.ts";

const PROGRAM = "bulrush-agent";
/** Time for the whole shutdown, after which the remaining steps are skipped. */
const STOP_TIMEOUT_MS = 10_000;

/**
 * Runs the agent's process and resolves with its exit code. This is the composition root.
 *
 * ```
 *  environment, file, last good values ─> EffectiveSettings ─┐         ┌─> dataplane worker ─> kernel
 *                     Typha or datastore ─> Source ──────────┼─> Agent ┼─> controllers ─> datastore, CNI files
 *                               StateDir <─> StateStore <────┘    ^    └─> log, health and metrics servers
 *                                     bulrushctl ─> admin socket ─┘
 * ```
 *
 * The mode supplies the dataplane, the controllers and the StateStore; shadow mode has none that write.
 * Both modes upload flows to the manager. In enforcing mode,
 * on a host without rules, workload traffic is blocked before anything else can fail.
 * The health server starts next, so that probes can report invalid settings. These are reread every second until they
 * are corrected. Components stop in reverse order.
 */
export async function runAgent(options: ProcessOptions): Promise<number> {
  tuneForStartup();
  extendConnectTimeout();
  const clock = systemClock({ keepAlive: true });
  const logger = switchableLogger(createLogger({ program: PROGRAM, outputs: [{ to: "stdout", level: "info" }] }));
  // Without a SIGUSR1 handler, Node.js would open its debugger port to every process on the host.
  process.on("SIGUSR1", () => logger.warn("Ignoring SIGUSR1: the agent does not support heap profiles"));
  const localSettings = readLocalSettings(options);
  const local = localSettings.loaded;
  if (isUnconfigured(local, options.env)) {
    process.stderr.write(unconfiguredMessage(PROGRAM, "FELIX_TYPHAADDR"));
    return 2;
  }
  let running = local;
  process.on("SIGHUP", () => {
    const { loaded, problems } = readLocalSettings(options);
    const needRestart = changedSettings(running, loaded);
    logger.warn("Ignoring SIGHUP: the agent reads its settings file only at startup", { needRestart, problems });
  });
  if (!isShadowMode(local) && !(await waitForFelixToStop(local.values.HealthPort, clock, logger))) return 1;
  const shutdown = createShutdown({ logger, clock, timeoutMs: STOP_TIMEOUT_MS });
  const health = new HealthAggregator(clock);
  const startup = health.register("FelixStartup");
  startup.report({ ready: false, detail: "reading the settings" });

  const healthServer = liveServer<HealthSettings>(({ HealthEnabled, HealthHost: host, HealthPort: port }) =>
    HealthEnabled ? serveHealth({ health, host, port, clock, logger }) : undefined,
  );
  shutdown.onStop("health server", () => healthServer.close());
  const mode = isShadowMode(local) ? shadowMode : enterEnforcingMode(localSettings, logger);
  const initial = await waitForValidSettings({
    clock,
    logger,
    signal: shutdown.signal,
    read: () => readLocalSettings(options),
    // Open the log last, because a later failure would leak its file descriptor.
    create: ({ loaded }) => ({
      source: chooseSource({ config: loaded.values, env: options.env, clock, random: Math.random, logger }),
      budget: budgetFromEnvironment(options.env),
      logger: openLog(PROGRAM, loaded, logger),
    }),
    onAttempt({ loaded }, problems) {
      // Only local settings are known here. A FelixConfiguration may still enable the health server later.
      if (loaded.values.HealthEnabled) healthServer.update(healthSettings(loaded.values));
      if (problems !== "") startup.report({ ready: false, detail: `invalid settings: ${problems}` });
    },
  });
  if (initial === undefined) return shutdown.done;

  const { loaded } = initial.settings;
  running = loaded;
  if (isShadowMode(loaded) !== isShadowMode(local)) {
    shutdown.request({ reason: "ShadowMode changed", exitCode: EXIT_RESTART });
    return shutdown.done;
  }
  const { source, budget } = initial.resources;
  const config = loaded.values;
  const log = liveLog(PROGRAM, logger, { log: initial.resources.logger, loaded });
  // Flush the log on abnormal exits too.
  process.once("exit", () => log.flush());
  const settings = new EffectiveSettings(initial.settings, logger);
  const explicit = Object.fromEntries(
    [...loaded.origins].map(([name, { source: from, text }]) => [name, `${text} (${from})`]),
  );
  logger.info("Starting", { hostname: config.FelixHostname, settings: explicit });

  const metrics = createMetrics();
  const metricsServer = startMetrics(config, { metrics, clock, logger });
  shutdown.onStop("metrics server", () => metricsServer.close());

  const context = { clock, random: Math.random, logger, health, metrics, settings, shutdown };
  const { attach, listeners = [], ...components } = mode({ ...context, source, env: options.env });
  const servers: AgentListener = {
    onSettings(values) {
      log.update(settings.current);
      metricsServer.update(values);
      healthServer.update(healthSettings(values));
    },
  };

  const flows: FlowRecorder = new FlowRecorder({
    ...context,
    node: config.FelixHostname,
    directory: initial.settings.flowDirectory,
    client: new ManagerClient({ ...context, config, env: options.env }),
    onNotices: () => agent.reportNode(),
  });
  shutdown.onStop("flow uploads", () => flows.stop());

  const agent = new Agent({
    budget,
    ...context,
    ...components,
    source,
    log,
    notices: () => [...flows.notices(), ...(components.notices?.() ?? [])],
    listeners: [
      servers,
      flows,
      collectAfterStart(clock, releaseMemory),
      notifySystemd(options.env, logger),
      ...listeners,
    ],
  });
  const handlers = attach(agent);
  if (config.AdminSocketPath !== "") {
    const closeSocket = serveAdminSocket({
      ...context,
      ...handlers,
      path: config.AdminSocketPath,
      report: () => agent.dataplane?.report(),
      standalone: (withKeys) => agent.standalone(withKeys),
      graph: () => agent.dataplane,
      rejected: () => agent.rejected.list(),
      explain: (flow, resolutions) => agent.explain(flow, resolutions),
      resolutions: () => agent.dataplane?.resolutions(),
    });
    shutdown.onStop("admin socket", closeSocket);
  }
  shutdown.onStop("agent", () => agent.stop());
  void agent.start();
  startup.report({ ready: true, detail: "started" });
  return shutdown.done;
}

async function releaseMemory(): Promise<void> {
  tuneForSteadyState("light");
  // This clock does not keep a stopping agent alive.
  await releaseGarbage(systemClock());
  trimNativeHeap();
}

type HealthSettings = Pick<FelixConfig, "HealthEnabled" | "HealthHost" | "HealthPort">;

function healthSettings({ HealthEnabled, HealthHost, HealthPort }: FelixConfig): HealthSettings {
  return { HealthEnabled, HealthHost, HealthPort };
}
