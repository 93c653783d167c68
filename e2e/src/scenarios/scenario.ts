import { skipWithoutNamespaces } from "@bulrush/testkit";
import { skipWithoutKube } from "../harness/kube/binaries.ts";
import type { Network } from "../harness/real-cluster/install.ts";

/** Exit code of a skipped scenario, as in Automake and Meson. */
export const EXIT_SKIPPED = 77;
/** Exit code of a scenario that could not check its limits. It is EX_TEMPFAIL of sysexits.h. */
export const EXIT_INCONCLUSIVE = 75;

/** Options for one scenario run, from the command line. */
export interface ScenarioOptions {
  /** Seed for the scenario's random choices. */
  readonly seed: number;
  /** Whether to run the shortened scenario, as `npm run test:e2e` does. */
  readonly quick: boolean;
  /** Number of steps or rounds of a randomized scenario. Each scenario has its own default. */
  readonly steps?: number;
  /** Duration of a time-limited scenario, ignored in quick runs. Each scenario has its own default. */
  readonly minutes?: number;
  /** Limits a scenario to these of its stages, pages, setups or faults. */
  readonly only?: readonly string[];
  /** Limits a real-cluster scenario to one pod network. */
  readonly network?: Network;
  /** Limits the conformance scenario to one suite. */
  readonly suite?: Suite;
  /** Prints a progress line to standard error. */
  readonly progress: (text: string) => void;
}

/** The suites of the conformance scenario. */
export const SUITES = ["network-policy", "cluster-network-policy"] as const;
type Suite = (typeof SUITES)[number];

/** Measurements from a successful run, included in the JSON result on the last line of output. */
export type ScenarioFigures = Readonly<Record<string, number | string>>;

/** The failure of a scenario that ran to its end but measured too much. The result includes the figures. */
export class LimitError extends Error {
  readonly figures: ScenarioFigures;

  constructor(message: string, figures: ScenarioFigures) {
    super(message);
    this.figures = figures;
  }
}

/** The outcome of a scenario whose other checks passed, but whose measurements cannot be judged. */
export class InconclusiveError extends LimitError {}

/** An end-to-end test with real processes, network namespaces and packets. `run()` rejects if a check fails. */
export interface Scenario {
  readonly name: string;
  readonly summary: string;
  /** Whether the scenario needs the kube-apiserver or etcd binary. */
  readonly needsKube?: boolean;
  /**
   * True if the runner creates no Linux namespaces for the scenario. The scenario must then isolate itself, handle
   * signals and clean up.
   */
  readonly outsideLab?: boolean;
  /** Returns the reason why this machine cannot run the scenario, or false if it can. */
  skip?(): string | false;
  /** Downloads the programs that the scenario needs. Runs before the scenario is cut off from the network. */
  prepare?(): Promise<unknown>;
  run(options: ScenarioOptions): Promise<ScenarioFigures>;
  /** A second part, which the full form runs without the lab's namespaces once `run()` has passed. */
  readonly afterLab?: (options: ScenarioOptions) => Promise<ScenarioFigures>;
}

/** Returns the first unmet prerequisite of a scenario, or false if it can run. */
export function skipReason(scenario: Scenario): string | false {
  return (
    (scenario.skip?.() ?? false) ||
    (scenario.outsideLab !== true && skipWithoutNamespaces()) ||
    (scenario.needsKube === true && skipWithoutKube())
  );
}
