import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { collectGarbage, tuneForStartup, tuneForSteadyState } from "@bulrush/base/heap";
import { changedSettings } from "@bulrush/config";
import { readLocalSources } from "@bulrush/config/node";
import { openDatastore, openDatastoreWriter } from "@bulrush/datastore";
import { openServerTransport } from "@bulrush/kube/client-node";
import { type Daemon, kubernetesConfig, runDaemon } from "@bulrush/server-runtime";
import { LIVE_SETTINGS } from "../config/live-limits.ts";
import { DEFAULT_CONFIG_FILE, loadTyphaConfig, watchTimeouts } from "../config/load-typha-config.ts";
import type { TyphaConfig } from "../config/typha-table.ts";
import { createTypha, type Typha } from "../create-typha.ts";

/**
 * Runs the Typha process and resolves with its exit code. An unreachable datastore is not fatal: it is logged,
 * reported in readiness and retried every second. SIGHUP rereads the settings.
 */
export function runTypha(env: NodeJS.ProcessEnv, configFile: string = DEFAULT_CONFIG_FILE): Promise<number> {
  // Until Typha starts, the settings are reread every second anyway.
  process.on("SIGHUP", () => {});
  tuneForStartup("heavy");
  const readSettings = () => loadTyphaConfig(readLocalSources(env, configFile));

  function reloadOnSignal(typha: Typha, { loaded, logger }: Daemon<TyphaConfig>): void {
    let lastValid = loaded;
    const hadFile = existsSync(configFile);
    process.on("SIGHUP", () => {
      const next = readSettings();
      // A missing file reads as an empty one, which would reset the limits.
      const problem = hadFile && !existsSync(configFile) ? `${configFile} no longer exists` : typha.reload(next);
      if (problem !== undefined) return logger.error("Failed to reload the settings", { problem });
      for (const warning of next.warnings) logger.warn("Ignoring setting", { ...warning });
      const changed = changedSettings(lastValid, next).filter((name) => LIVE_SETTINGS.has(name));
      const needRestart = changedSettings(loaded, next).filter((name) => !LIVE_SETTINGS.has(name));
      lastValid = next;
      logger[needRestart.length > 0 ? "warn" : "info"]("Reloaded the settings", { changed, needRestart });
    });
  }

  return runDaemon({
    program: "bulrush-typha",
    env,
    readSettings,
    start(daemon) {
      const typha = startTypha(env, daemon);
      reloadOnSignal(typha, daemon);
      return typha;
    },
  });
}

function startTypha(env: NodeJS.ProcessEnv, daemon: Daemon<TyphaConfig>): Typha {
  const { loaded, datastore, clock, logger, metrics, health } = daemon;
  const config = loaded.values;
  metrics.counterFrom(
    { name: "typha_logs_dropped", help: "Log lines dropped because an output was blocked" },
    () => logger.dropped,
  );
  metrics.counterFrom({ name: "typha_log_errors", help: "Log lines of level error and above" }, () => logger.errors);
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
    openServices: async () => openServerTransport(kubernetesConfig(env, datastore), clock),
    openKubernetes: async () => openServerTransport(kubernetesConfig(env, datastore), clock),
    isInCluster: datastore.type === "kubernetes" || (datastore.type !== "file" && "KUBERNETES_SERVICE_HOST" in env),
    serverName: config.ReplicaName || hostname(),
    onInSync() {
      tuneForSteadyState("heavy");
      // No agent follows this replica yet, so the pause delays no update. It returns the startup garbage, and replaces
      // the heap limit of the startup, which is twice the live size.
      void collectGarbage();
    },
  });
  // An invalid limit does not block startup, but must appear in the status.
  typha.reload(loaded);
  typha.start();
  return typha;
}
