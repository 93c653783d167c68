/** A measurement from one run of a benchmark case. */
export interface Figure {
  /** Metric name. Measurements with the same name are aggregated across runs. */
  readonly metric: string;
  readonly value: number;
  readonly unit: "ms" | "us" | "ns" | "MB";
}

/** A benchmark case. Run each case in a separate process so that other cases do not affect its heap or CPU time. */
export interface CalcCase {
  readonly name: string;
  readonly size: Readonly<Record<string, number>>;
  /** Whether `--quick` includes this case. */
  readonly quick: boolean;
  /** Number of runs to take the median of; 1 if the case computes its own medians. */
  readonly runs: number;
  /** Runs the case once. Throws if the output counts differ from the expected counts. */
  run(): readonly Figure[];
}

/** Throws if `actual` differs from `expected` by more than `tolerance`, a fraction of `expected`. */
export function checkOutput(name: string, actual: number, expected: number, tolerance = 0): void {
  if (Math.abs(actual - expected) <= tolerance * expected) return;
  throw new Error(`${name} is ${actual}, expected ${expected}`);
}
