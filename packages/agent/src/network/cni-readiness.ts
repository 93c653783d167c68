import type { NodeProblem } from "@bulrush/proto";
import type { CniPaths } from "./cni-config.ts";
import type { GateUse } from "./gate-monitor.ts";

/** The result of a pass over the node's CNI files: the health component "CNI", and a notice for the node report. */
export interface Readiness {
  readonly ready: boolean;
  readonly detail: string;
  readonly notice?: NodeProblem;
  /** Whether the agent waits for nothing but a change of the configuration directory or of policy. */
  readonly isSteady?: boolean;
}

export function notReady(detail: string): Readiness {
  return { ready: false, detail };
}

export const WAITING_FOR_RULES: Readiness = notReady("Waiting for the first ruleset");

/** Combines `state`, which describes what the agent wrote, with what the runtime did with it. */
export function readinessAfterUse(
  { CNIBinDir, CNIConfDir, CNIGateFile }: CniPaths,
  state: string,
  use: GateUse,
): Readiness {
  const remedy = `Check that cni.binDir (${CNIBinDir}) and cni.confDir (${CNIConfDir}) are the runtime's directories`;
  const observed = {
    idle: "no pod has started since",
    used: "used by the runtime",
    bypassed: `the runtime started a pod without the gate. ${remedy}`,
    unreachable: `the runtime did not call the gate for a new pod. ${remedy}`,
    refused: `the gate refused a pod although the agent had opened it. Check that the runtime can read and connect to ${CNIGateFile}*`,
  }[use];
  return { ready: use === "idle" || use === "used", detail: `${state}; ${observed}` };
}
