import { skipWithoutNamespaces } from "@bulrush/testkit";
import { skipWithoutKube } from "../harness/kube/binaries.ts";
import type { Network } from "../harness/real-cluster/install.ts";

/** What a scenario is told. */
export interface ScenarioOptions {
  /** Decides every random choice. */
  readonly seed: number;
  /** The short form, for the tests. */
  readonly quick: boolean;
  /** How long the random script of a scenario is, for the ones that have one. Default: its own length. */
  readonly steps?: number;
  /** How long it goes on, where that can be said; not in the short form. Default: the scenario's own. */
  readonly minutes?: number;
  /** Limits a real-cluster scenario to one pod network. */
  readonly network?: Network;
  /** Lines for people, on standard error. */
  readonly progress: (text: string) => void;
}

/** Figures of a run that passed; printed with the scenario's name as its last line. */
export type ScenarioFigures = Readonly<Record<string, number | string>>;

/** One story on real parts: processes, namespaces, packets. It throws when something is not as it should be. */
export interface Scenario {
  readonly name: string;
  readonly summary: string;
  /** It runs against a real kube-apiserver or etcd. */
  readonly needsKube?: boolean;
  /** Runs in the caller's namespaces. The scenario then isolates itself, handles signals and cleans up. */
  readonly outsideLab?: boolean;
  /** Returns the reason why this machine cannot run the scenario, or false if it can. */
  skip?(): string | false;
  run(options: ScenarioOptions): Promise<ScenarioFigures>;
}

/** Returns the first unmet prerequisite of a scenario, or false if it can run. */
export function skipReason(scenario: Scenario): string | false {
  return (
    (scenario.skip?.() ?? false) ||
    (scenario.outsideLab !== true && skipWithoutNamespaces()) ||
    (scenario.needsKube === true && skipWithoutKube())
  );
}
