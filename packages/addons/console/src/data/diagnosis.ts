/** Combines what the manager and Typha report, so that every page names the same cause as `bulrushctl status`. */
import { type Diagnosis, diagnose, isOutage } from "@bulrush/fleet";
import type { FleetView, ManagerStatus } from "@bulrush/proto/admin";
import { type Context, createContext } from "preact";
import { currentValue, type Polled } from "./use-polled.ts";

/** The status with which the manager says that it has asked every Typha in vain. */
const BAD_GATEWAY = 502;
/** While one of these lasts, the record may lack the latest flows. */
const STOP_FLOWS: ReadonlySet<string> = new Set(["FlowStorageFailing", "ManagerNotInSync", "UploadFailing"]);

export interface ConsoleDiagnosis extends Diagnosis {
  /** Set while no Typha serves the agents. */
  readonly outage: "No Typha responds" | "No Typha is ready" | undefined;
  /** False if uploads may have stopped, so that a lack of denials proves nothing. */
  readonly hasCurrentFlows: boolean;
  /** False if the manager may be missing changes of the cluster. */
  readonly hasCurrentState: boolean;
}

/** Provides {@link ConsoleDiagnosis.hasCurrentState} to every view of the manager's state. */
export const HasCurrentState: Context<boolean> = createContext(true);

export function diagnoseConsole(status: Polled<ManagerStatus>, fleet: Polled<FleetView>): ConsoleDiagnosis {
  const current = currentValue(fleet);
  let outage: ConsoleDiagnosis["outage"];
  if (fleet.cause === BAD_GATEWAY) outage = "No Typha responds";
  else if (current !== undefined && isOutage(current)) outage = "No Typha is ready";
  const problems = [...(current?.problems ?? []), ...(currentValue(status)?.problems ?? [])];
  const hasCurrentFlows = outage === undefined && !problems.some(({ kind }) => STOP_FLOWS.has(kind));
  const hasCurrentState = outage === undefined && !problems.some(({ kind }) => kind === "ManagerNotInSync");
  return { ...diagnose(problems, outage !== undefined), outage, hasCurrentFlows, hasCurrentState };
}
