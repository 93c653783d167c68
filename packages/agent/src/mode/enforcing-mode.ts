import { CodedError, must } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import {
  dataplaneConfig,
  hasPolicyRules,
  type InspectableDataplane,
  isUnsupportedHost,
  readWireguardDevices,
  startDataplaneWorker,
} from "@bulrush/dataplane";
import { removeStartupTaint } from "@bulrush/datastore";
import { openNftConnection } from "@bulrush/nftables";
import type { Logger } from "@bulrush/runtime";
import type { AgentHandle } from "../api/agent-handle.ts";
import { markAgentRunning } from "../cleanup/running-agent.ts";
import type { LocalSettings } from "../config/local-settings.ts";
import { createControllers } from "./controllers.ts";
import { openHost, PauseController } from "../pause/pause-controller.ts";
import { startsPaused } from "../pause/pause-switch.ts";
import { registerRuleMetrics } from "../report/rule-metrics.ts";
import { registerWireguardMetrics } from "../report/wireguard-metrics.ts";
import { trackSandboxes } from "../sandbox/track-sandboxes.ts";
import { ControlPath } from "../source/control-path.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { AbandonedRecord } from "../flows/abandoned-record.ts";
import { StartupTaint } from "../startup-taint.ts";
import { closeWorkloads, recordAbsenceOfPolicy, recordWorkloadScope } from "../state/cold-start.ts";
import { StateStore } from "../state/state-store.ts";
import type { Mode } from "./mode.ts";
import { reportOnlyMode } from "./report-only-mode.ts";

/**
 * Enters the mode in which the agent enforces policy. Every component that writes to the kernel, the datastore or the
 * state directory is created here, except the flow spool.
 * On a host without rules, this call blocks workload traffic, unless the cluster had no policy or the node is paused.
 * A host that has never enforced policy and cannot do so is left as it is.
 *
 * @param localSettings The local settings, which may still be invalid.
 * @throws DataplaneError DATAPLANE_PROBE if it cannot tell whether a new host can enforce policy.
 */
export function enterEnforcingMode(localSettings: LocalSettings, logger: Logger): Mode {
  const local = localSettings.loaded.values;
  markAgentRunning(logger);
  if (isUnsupported(local, logger)) return reportOnlyMode(local);
  const hadRules = kernelHasRules(logger);
  if (startsPaused(localSettings)) openHost(local.StateDir, logger);
  else if (!hadRules) closeWorkloads(local, logger);
  const hasRules = (): boolean => hadRules;

  return (context) => {
    const { clock, metrics, settings, shutdown } = context;
    const config = settings.current.values;
    shutdown.onStop("rule counters", registerRuleMetrics(metrics, logger, openNftConnection));
    registerWireguardMetrics({
      metrics,
      logger,
      settings: () => settings.current.values,
      readDevices: readWireguardDevices,
    });
    let attached: AgentHandle | undefined;
    const isConnected = (): boolean => attached?.isConnected === true;
    const controlPath = new ControlPath({ clock, logger, settings: () => settings.current.values, isConnected });
    shutdown.onStop("control path", () => controlPath.stop());
    const controllers = createControllers({
      ...context,
      config,
      hasRules,
      syncProblem: () => (attached === undefined ? "the agent is starting" : attached.syncProblem()),
      onNotices: () => attached?.reportNode(),
    });
    for (const [name, controller] of Object.entries(controllers)) shutdown.onStop(name, () => controller.stop());

    const sandboxes = trackSandboxes({ ...context, config });
    shutdown.onStop("sandboxes", () => sandboxes.stop());

    const { FelixHostname: hostname, StateDir: directory } = config;
    const startupTaint = new StartupTaint({
      ...context,
      node: hostname,
      isEnabled: config.RemoveStartupTaint,
      enforcementProblem() {
        if (attached === undefined) return "the agent is starting";
        return settings.current.values.EnforcementPaused ? undefined : attached.enforcementProblem();
      },
      remove: (signal) =>
        removeStartupTaint({ datastore: datastoreOf(config, context.env), node: hostname, clock, signal }),
      onNotices: () => attached?.reportNode(),
    });
    shutdown.onStop("startup taint", () => startupTaint.stop());

    const pause = new PauseController({
      ...context,
      hadRules,
      agent: () => must(attached, "the attached agent"),
      onChange: () => controllers["CNI"]?.wake?.(),
    });
    shutdown.onStop("pause", () => pause.stop());

    if (config.FlowRecordDir !== "") void new AbandonedRecord(config.FlowRecordDir).run(clock, logger, shutdown.signal);

    let worker: InspectableDataplane | undefined;
    return {
      hasRules,
      state: directory === "" ? undefined : new StateStore({ directory, hostname, clock, logger }),
      listeners: [
        recordWorkloadScope(config, logger),
        recordAbsenceOfPolicy(config, logger),
        controlPath,
        ...Object.values(controllers),
        sandboxes,
        startupTaint,
        pause,
      ],
      notices: () => [...Object.values(controllers), startupTaint].flatMap((source) => source.notices?.() ?? []),
      async startDataplane(values, events) {
        worker = await startDataplaneWorker({ config: values }, events);
        controlPath.attach(worker);
        return worker;
      },
      attach(agent) {
        attached = agent;
        sandboxes.start(agent);
        return { inspect: () => worker?.inspect(), setPaused: (isPaused) => pause.set(isPaused) };
      },
    };
  };
}

function isUnsupported(local: FelixConfig, logger: Logger): boolean {
  try {
    return isUnsupportedHost(dataplaneConfig(local));
  } catch (error) {
    // Going on would block the pods of a host that may be unable to unblock them.
    if (error instanceof CodedError && error.code === "DATAPLANE_PROBE") throw error;
    logger.warn("Failed to probe the kernel's features", { error });
    return false;
  }
}

/**
 * Returns whether a previous agent or Felix left policy rules in the kernel. Assumes true on error, so that the agent
 * waits for Typha or the datastore before it uses the state saved on disk.
 */
function kernelHasRules(logger: Logger): boolean {
  try {
    return hasPolicyRules();
  } catch (error) {
    logger.warn("Failed to check for existing nftables rules", { error });
    return true;
  }
}
