import { systemClock } from "@bulrush/base";
import { collectGarbage, growHeapBy } from "@bulrush/base/heap";
import {
  type InspectableDataplane,
  readTrackedFlows,
  readWireguardDevices,
  startDataplaneWorker,
} from "@bulrush/dataplane";
import { openStatusStore } from "@bulrush/datastore";
import { openNftConnection } from "@bulrush/nftables";
import {
  createLogger,
  createShutdown,
  HealthAggregator,
  liveLog,
  liveServer,
  type Logger,
  openLog,
  serveHealth,
  settle,
  startMetrics,
  switchableLogger,
  waitForSlowAddresses,
} from "@bulrush/service";
import { type FelixConfig } from "@bulrush/config";
import { serveAdminSocket } from "./admin/admin-socket.ts";
import { FlowRing } from "./admin/flow-ring.ts";
import { Agent, type AgentListener } from "./agent.ts";
import { markAgentRunning } from "./cleanup/running-agent.ts";
import { EffectiveSettings } from "./config/effective-settings.ts";
import { type ProcessOptions, readLocalSettings } from "./config/local-settings.ts";
import { collectAfterStart } from "./heap/collect-after-start.ts";
import { CniController } from "./network/cni-controller.ts";
import { registerRuleMetrics } from "./report/rule-metrics.ts";
import { chooseSource } from "./source/choose-source.ts";
import { datastoreOf } from "./source/datastore-writer.ts";
import { StateStore } from "./state/state-store.ts";
import { StatusReporter } from "./status/status-reporter.ts";
import { registerWireguardMetrics } from "./report/wireguard-metrics.ts";
import { machineArrivals, tunnelAddresses, wireguardKeys } from "./tunnel/start-tunnel-addresses.ts";

const PROGRAM = "bulrush-agent";
const STOP_TIMEOUT_MS = 10_000;

/** With 250,000 endpoints a start takes 90 MB less at its highest, for a twelfth more CPU; at rest it costs nothing. */
const HEAP_GROWTH_PERCENT = 40;

/**
 * The life of the agent's process; resolves with its exit code: 0 after a signal, 129 for "start me again", 1 when the
 * dataplane ended. Bad settings never end it: it says what is wrong (in the log and in its readiness) and reads them
 * again every second.
 *
 * Order: log, health, settings, metrics, source, graph, dataplane; and back. Health comes first, so that a probe gets
 * words instead of a closed port.
 */
export async function runDaemon(options: ProcessOptions): Promise<number> {
  growHeapBy(HEAP_GROWTH_PERCENT);
  waitForSlowAddresses();
  const clock = systemClock({ keepAlive: true });
  const early = switchableLogger(createLogger({ program: PROGRAM, outputs: [{ to: "stdout", level: "info" }] }));
  // Left alone, the runtime would open its debugger's port, to every process of the host.
  process.on("SIGUSR1", () => early.warn("SIGUSR1: there is no heap profile to write"));
  markAgentRunning(early);
  const shutdown = createShutdown({ logger: early, clock, timeoutMs: STOP_TIMEOUT_MS });
  const health = new HealthAggregator(clock);
  const startup = health.register("FelixStartup");
  startup.report({ live: true, ready: false, detail: "reading the settings" });

  const healthServer = liveServer<HealthSettings>(({ HealthEnabled, HealthHost: host, HealthPort: port }) =>
    HealthEnabled ? serveHealth({ health, host, port, clock, logger: early }) : undefined,
  );
  shutdown.onStop("health server", () => healthServer.close());
  const settled = await settle({
    clock,
    logger: early,
    signal: shutdown.signal,
    read: () => readLocalSettings(options),
    // The log last: nothing closes it when something after it fails.
    make: ({ loaded }) => ({
      source: chooseSource({ config: loaded.values, env: options.env, clock, random: Math.random, logger: early }),
      logger: openLog(PROGRAM, loaded, early),
    }),
    onTry({ loaded }, problems) {
      // What the datastore says of it is not known yet: one that is switched off here may come later.
      if (loaded.values.HealthEnabled) healthServer.update(healthSettings(loaded.values));
      if (problems !== "") startup.report({ live: true, ready: false, detail: `bad settings: ${problems}` });
    },
  });
  if (settled === undefined) return shutdown.done;

  const { loaded } = settled.settings;
  const { source } = settled.made;
  const logger = early;
  const config = loaded.values;
  const log = liveLog(PROGRAM, early, { log: settled.made.logger, loaded });
  // Also where the process ends in another way than it should.
  process.once("exit", () => log.flush());
  const settings = new EffectiveSettings(settled.settings, logger);
  const explicit = Object.fromEntries(
    [...loaded.origins].map(([name, { source: from, text }]) => [name, `${text} (${from})`]),
  );
  logger.info("Starting", { hostname: config.FelixHostname, settings: explicit });

  const started = startMetrics(config, { clock, logger });
  shutdown.onStop("metrics server", () => started.close());
  shutdown.onStop("rule counters", registerRuleMetrics(started.metrics, logger));
  const { metrics } = started;
  registerWireguardMetrics({
    metrics,
    logger,
    settings: () => settings.current.values,
    readDevices: readWireguardDevices,
  });
  const state =
    config.StateDir === ""
      ? undefined
      : new StateStore({ directory: config.StateDir, hostname: config.FelixHostname, clock, logger });
  const flows = new FlowRing();
  let dataplane: InspectableDataplane | undefined;
  const running: { agent?: Agent } = {};
  if (config.AdminSocketPath !== "")
    shutdown.onStop(
      "admin socket",
      serveAdminSocket({
        path: config.AdminSocketPath,
        clock,
        logger,
        inspect: () => dataplane?.inspect(),
        report: () => running.agent?.dataplane?.report(),
        explain: (flow) => running.agent?.explain(flow),
        staged: () => running.agent?.dataplane?.staged(readTrackedFlows()),
        flows: () => (settings.current.values.FlowLogsLocalReporter === "Enabled" ? flows : undefined),
      }),
    );
  const reporter = new StatusReporter({
    hostname: config.FelixHostname,
    clock,
    random: Math.random,
    logger,
    settings: config,
    open: async () => openStatusStore(datastoreOf(config, options.env), { clock, logger }),
  });
  shutdown.onStop("status reports", () => reporter.stop());
  const listeners: AgentListener[] = [
    {
      onSettings(values) {
        log.update(settings.current);
        started.update(values);
        healthServer.update(healthSettings(values));
      },
    },
    { onSettings: (now) => reporter.update(now), onDataplane: (message) => reporter.onDataplane(message) },
    collectAfterStart(clock, collectGarbage),
  ];
  const keys = wireguardKeys({ config, env: options.env, clock, logger });
  shutdown.onStop("WireGuard keys", () => keys.stop());
  listeners.push({ onDataplane: (message) => keys.onDataplane(message) });
  const arrivals = machineArrivals({ config, env: options.env, clock, logger });
  shutdown.onStop("machine arrivals", () => arrivals.stop());
  listeners.push({ onDataplane: (message) => arrivals.onDataplane(message) });
  if (config.TunnelAddresses === "Enabled") {
    const addresses = tunnelAddresses({ config, env: options.env, clock, logger, metrics: started.metrics });
    shutdown.onStop("tunnel addresses", () => addresses.stop());
    listeners.push(addresses);
  }
  if (config.CNIConfDir !== "") {
    const cni = new CniController({
      config,
      env: options.env,
      clock,
      logger,
      health,
      hadRules: kernelHasRules(logger),
    });
    shutdown.onStop("CNI controller", () => cni.stop());
    listeners.push(cni);
  }
  const agent = new Agent({
    settings,
    source,
    async startDataplane(dataplaneConfig, events) {
      dataplane = await startDataplaneWorker(
        { config: dataplaneConfig },
        { ...events, onFlows: (batch) => flows.add(batch) },
      );
      return dataplane;
    },
    clock,
    random: Math.random,
    logger,
    log,
    health,
    metrics: started.metrics,
    shutdown,
    state,
    listeners,
    hasRules: () => kernelHasRules(logger),
  });
  running.agent = agent;
  shutdown.onStop("agent", () => agent.stop());
  void agent.start();
  startup.report({ live: true, ready: true, detail: "started" });
  return shutdown.done;
}

type HealthSettings = Pick<FelixConfig, "HealthEnabled" | "HealthHost" | "HealthPort">;

function healthSettings({ HealthEnabled, HealthHost, HealthPort }: FelixConfig): HealthSettings {
  return { HealthEnabled, HealthHost, HealthPort };
}

/** Where it cannot be seen, as if there were some: then the sources are waited for. */
function kernelHasRules(logger: Logger): boolean {
  try {
    const nft = openNftConnection();
    try {
      return nft.readTable("ip", "calico") !== undefined;
    } finally {
      nft.close();
    }
  } catch (error) {
    logger.warn("Look for rules in the kernel", { error });
    return true;
  }
}
