import { existsSync, mkdirSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { assert, sleep, systemClock } from "@bulrush/base";
import { type FelixConfig, type LoadedConfig, loadFelixConfig } from "@bulrush/config";
import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { type KubeTransport, openTransport } from "@bulrush/kube";
import { BGP_INFO } from "@bulrush/proto";
import {
  createShutdown,
  extendConnectTimeout,
  HealthAggregator,
  openLog,
  programVersion,
  serveHealth,
  silentLogger,
  startMetrics,
} from "@bulrush/runtime";
import { typhaDiscovery, typhaTls } from "@bulrush/sync-client";
import { Bird } from "./bird/bird.ts";
import type { Context } from "./context.ts";
import { Controller } from "./controller.ts";
import { removeLeftovers } from "./leftovers.ts";
import { bgpMetrics } from "./metrics.ts";
import { NodeStatusWriter } from "./node-status.ts";
import { Router } from "./router.ts";
import { Secrets } from "./secrets.ts";
import { createStream } from "./stream.ts";

type Env = Readonly<Record<string, string | undefined>>;

const DEFAULTS = { HealthEnabled: "true", HealthPort: "9089", PrometheusMetricsPort: "9088", LogFilePath: "" };
/** Changes within one step cause one reconfiguration. */
const STEP_MS = 100;

/**
 * Runs the process and resolves with its exit code. This is the composition root.
 * @throws Error if a setting is invalid.
 */
export function runBgp(env: Env): Promise<number> {
  const loaded = loadSettings(env);
  const config = loaded.values;
  const kubeSettings = datastoreConfigFromEnvironment({ ...env, FELIX_DATASTORETYPE: "kubernetes" }, "FELIX_");
  assert(kubeSettings.type === "kubernetes", "The datastore type was set above");
  const directory = env["BULRUSH_BGP_DIR"] || "/run/bulrush/bgp";
  mkdirSync(directory, { recursive: true, mode: 0o700 });

  extendConnectTimeout();
  const clock = systemClock({ keepAlive: true });
  const logger = openLog(BGP_INFO, loaded, silentLogger);
  process.once("exit", () => logger.flush());
  // Without a handler, Node.js would open its debugger port to every process on the host.
  process.on("SIGUSR1", () => {});
  const node = config.FelixHostname;
  logger.info("Starting", { node, directory });
  for (const { message } of loaded.warnings) logger.warn("Ignoring a setting", { problem: message });
  const shutdown = createShutdown({ logger, clock, timeoutMs: 5000 });
  let transport: KubeTransport | undefined;
  const kube = async () => (transport ??= await openTransport(kubeSettings, clock));
  const context: Context = {
    node,
    clock,
    random: Math.random,
    logger,
    signal: shutdown.signal,
    kube,
    apiGroup: kubeSettings.apiGroup,
  };

  const { servers } = typhaDiscovery({ ...context, config }, () => kubeSettings)();
  const tls = typhaTls(config);
  const connection = {
    ...context,
    ...(tls !== undefined && { tls }),
    servers,
    hostname: node,
    nodeName: node,
    info: BGP_INFO,
    programVersion: programVersion(),
    readTimeoutMs: config.TyphaReadTimeout * 1000,
    writeTimeoutMs: config.TyphaWriteTimeout * 1000,
  };
  const onChange = (): void => controller.invalidate();
  const stream = createStream({ ...connection, syncer: "bgp" }, onChange);
  const requests = createStream({ ...connection, syncer: "node-status" });

  const bird = new Bird(directory);
  const router = new Router(bird, logger);
  const secrets = new Secrets({ ...context, namespace: config.TyphaK8sNamespace, onChange });
  const statusWriter = new NodeStatusWriter(context, bird);
  let leftovers: string[] = [];
  const problems = () => [
    ...[router, secrets, statusWriter, controller].flatMap((part) => part.problems()),
    ...leftovers,
  ];
  const health = new HealthAggregator(clock);
  const parts = { stream, router, secrets, problems, health, stateFile: join(directory, "state.json") };
  const controller: Controller = new Controller({ ...context, ...parts });

  if (config.HealthEnabled) serveHealth({ health, host: config.HealthHost, port: config.HealthPort, clock, logger });
  startMetrics(config, { metrics: bgpMetrics(router, stream.client, problems), clock, logger });
  for (const { client } of [stream, requests]) {
    client.start();
    shutdown.onStop("sync client", () => client.stop());
  }
  const control = repeat(context, STEP_MS, () => controller.step());
  shutdown.onStop("controller", () => control);
  // This loop is separate so that a slow API server delays no route.
  void repeat(context, 1000, () => statusWriter.update(requests.current() ?? [], router.state));
  void repeat(context, 10_000, () => void (leftovers = removeLeftovers(router.desired?.pods ?? [], directory, logger)));
  return shutdown.done;
}

function loadSettings(env: Env): LoadedConfig<FelixConfig> {
  const defaults = { ...DEFAULTS, FelixHostname: hostname().toLowerCase() };
  const loaded = loadFelixConfig({ env, defaults, fileExists: existsSync });
  if (loaded.errors.length > 0) throw new Error(loaded.errors.map(({ message }) => message).join("\n"));
  if (loaded.values.TyphaAddr === "" && loaded.values.TyphaK8sServiceName === "")
    throw new Error("Cannot locate Typha: set FELIX_TYPHAADDR or FELIX_TYPHAK8SSERVICENAME");
  return loaded;
}

async function repeat({ clock, signal }: Context, pauseMs: number, step: () => Promise<void> | void): Promise<void> {
  while (!signal.aborted) {
    await step();
    await sleep(clock, pauseMs);
  }
}
