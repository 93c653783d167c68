import type { WaitOptions } from "@bulrush/testkit";
import type { Env } from "../program.ts";
import type { HostPlan } from "./plan.ts";
import type { ProberOptions } from "./prober.ts";
import type { LabStore } from "./store.ts";

export interface LabOptions {
  /** Number of Typha replicas. Defaults to 1. With 0, the agents are standalone and read `manifestDir` themselves. */
  readonly typhas?: number;
  /** Hosts to create at once. `refresh()` adds those that the manifests define. */
  readonly hosts?: readonly HostPlan[];
  /** Directory for logs and state. Defaults to `WORK_DIR`. */
  readonly workDir?: string;
  /** Directory of the manifests that define the cluster. Defaults to `manifests` in `workDir`. */
  readonly manifestDir?: string;
  /** Runs the daemons from this bundle instead of from source. */
  readonly bundle?: string | undefined;
  /** Additional environment variables for every Typha and for every agent. */
  readonly typhaEnv?: Env;
  readonly agentEnv?: Env;
  readonly probeTimeouts?: ProberOptions;
  /** Applies to the waits for readiness and for verdicts. */
  readonly wait?: WaitOptions;
}

export interface LabOptionsWithStore extends LabOptions {
  /** Opens the datastore once the network exists. The lab stops it. If unset, the datastore is `manifestDir`. */
  readonly openStore?: () => Promise<LabStore>;
}
