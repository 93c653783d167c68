import type { BenchRow } from "@bulrush/testkit/bench";

/** The options that limit a run to some of its clusters or measurements. */
export const FILTERS = ["size", "mix", "database", "case", "quota"] as const;
export type Filter = (typeof FILTERS)[number];

export const DATABASES = ["sqlite", "postgres"] as const;
export const PRESSURE_CASES = ["restart", "rollout", "lookups", "storm"] as const;

/** A row without the fields that name its run. */
export type Result = Omit<BenchRow, "bench" | "case">;

export interface BenchOptions extends Readonly<Partial<Record<Filter, string>>> {
  readonly quick: boolean;
  readonly progress: (text: string) => void;
}

export interface Bench {
  readonly name: string;
  readonly summary: string;
  /** The values that each filter accepts. A benchmark without this field accepts no filter. */
  readonly filters?: Readonly<Partial<Record<Filter, readonly string[]>>>;
  /** Runs the benchmark and calls `print` with each result as soon as it is available. */
  run(options: BenchOptions, print: (row: BenchRow) => void): Promise<void>;
}
