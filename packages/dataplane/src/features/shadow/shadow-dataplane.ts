import type { Clock } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { workloadIdText } from "@bulrush/calc/id-text";
import { dumpFlows, openFlowEvents, openRouteConnection } from "@bulrush/netlink";
import type { DataplaneEvents, DataplaneHandle } from "../../api/handle.ts";
import { NOT_ASSESSED } from "../../api/protection.ts";
import { zeroCounters } from "../../api/status.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { procSysctls } from "../../kernel/setting-files.ts";
import { FlowCapture } from "../flow-log/flow-capture.ts";
import { inputsOf } from "./survey-flows.ts";

interface ShadowOptions {
  readonly config: DataplaneConfig;
  readonly clock: Clock;
  /** Returns the state that the messages describe. It already includes those that are being sent. */
  readonly state: () => DataplaneState;
}

/**
 * Creates the dataplane of shadow mode, which records flows and only reads from the kernel. It never calls `onApplied`,
 * so the agent acknowledges nothing to Typha. Throws a NetlinkError if a socket cannot be opened.
 */
export function createShadowDataplane(
  { clock, config, state }: ShadowOptions,
  { onFlows, onLog, onStatus }: DataplaneEvents,
): DataplaneHandle {
  const routes = openRouteConnection();
  const capture = new FlowCapture({
    config,
    clock,
    kernel: { routes, sysctls: procSysctls(), dumpFlows, openFlowEvents },
    inputs: () => inputsOf(state(), config, routes),
    // The state has already lost the policies of a pod that is being removed.
    hasPolicyOf: ({ id }) => state().workloadEndpoints.has(workloadIdText(id)),
    blindSpot: () =>
      "Shadow mode records no denials, no domain names, no lookups at a node-local DNS cache, and no pod that ends before its address is known",
    log: (level, message, fields = {}) => onLog?.(level, message, fields),
    onFlows: (batch) => onFlows?.(batch),
  });
  let isInSync = false;
  const reason = "Shadow mode: this agent programs no rules. Run bulrushctl debug shadow to see what it would deny";
  return {
    async send(messages) {
      const reachesSync = messages.some(({ msg }) => msg === "InSync");
      isInSync ||= reachesSync;
      for (const message of messages) capture.onUpdate(message);
      if (isInSync && config.flowLog) capture.onBatchEnd();
      if (!reachesSync) return;
      // Events must not run reentrantly.
      await Promise.resolve();
      onStatus?.({ phase: "shadow", reason, ready: true, protection: NOT_ASSESSED, counters: zeroCounters() });
    },
    mark: () => {},
    stop() {
      capture.stop();
      routes.close();
      return Promise.resolve();
    },
  };
}
