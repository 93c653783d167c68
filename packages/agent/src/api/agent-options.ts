import type { Budget } from "@bulrush/convert";
import type { NodeProblem } from "@bulrush/proto";
import type { DaemonRuntime, LiveLog, Shutdown } from "@bulrush/runtime";
import type { EffectiveSettings } from "../config/effective-settings.ts";
import type { AgentListener } from "../listener.ts";
import type { StartDataplane } from "../pipeline/live-dataplane.ts";
import type { SourceFactory } from "../source/source.ts";
import type { StateStore } from "../state/state-store.ts";

/**
 * Dependencies of the agent. The agent closes `state` and stops the update source and dataplanes that it creates. The
 * caller owns the other dependencies.
 */
export interface AgentOptions extends DaemonRuntime {
  readonly settings: EffectiveSettings;
  readonly source: SourceFactory;
  /** The budget of each namespace, which the calculation graph's limits follow. */
  readonly budget?: Budget | undefined;
  /** Starts a dataplane once the datastore's settings are known, and again when they change. Failures are retried. */
  readonly startDataplane: StartDataplane;
  /** Counts of dropped log lines and logged errors, exported as metrics. */
  readonly log?: Pick<LiveLog, "dropped" | "errors">;
  /**
   * Lets the agent end the process. It requests exit code `EXIT_RESTART` when it needs a restart, and 1 if the
   * dataplane fails or the datastore stops being ready.
   */
  readonly shutdown: Pick<Shutdown, "request" | "signal">;
  /**
   * Saves the calculation graph's input to disk. Without this store, a change that needs a new graph restarts the
   * process.
   */
  readonly state?: StateStore | undefined;
  /** Returns whether the kernel has rules from a previous run. Assumed true when absent. */
  readonly hasRules?: () => boolean;
  readonly listeners?: readonly AgentListener[];
  /** Lists the notices of other components, for the node report. Call `reportNode` when they change. */
  readonly notices?: () => readonly NodeProblem[];
}
