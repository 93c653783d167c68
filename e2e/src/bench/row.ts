import type { BenchRow } from "@bulrush/testkit/bench";

interface BenchOptions {
  readonly quick: boolean;
  readonly progress: (text: string) => void;
}

export interface Bench {
  readonly name: string;
  readonly summary: string;
  /** Runs the benchmark and calls `print` with each result as soon as it is available. */
  run(options: BenchOptions, print: (row: BenchRow) => void): Promise<void>;
}
