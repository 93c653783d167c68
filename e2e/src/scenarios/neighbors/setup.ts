import type { Checks } from "./probes.ts";
import type { PodOptions, NeighborsTestbed } from "./testbed.ts";

/** A row in the table of setups. */
export interface Setup extends PodOptions {
  /** The argument of `--only`. */
  readonly name: string;
  /** The first column of the support table, in Markdown. */
  readonly title: string;
  /** Whether the neighbor's own program runs, or its devices and rules are imitated. */
  readonly isReal: boolean;
  /** The last column of the support table: the configuration, and what is checked besides the common paths. */
  readonly details: string;
  /** Whether the short form includes the setup. */
  readonly isQuick?: boolean;
  /** Debian packages that the nodes need. */
  readonly packages?: readonly string[];
  /** The chart's values file, without its extension. */
  readonly values?: string;
  /** Starts the neighbor on nodes whose pods are running. */
  start(testbed: NeighborsTestbed): Promise<Checks>;
}
