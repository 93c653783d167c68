/** `@bulrush/testkit/bench`: a separate entry point without imports, so that it adds nothing to a measured process. */

/** One line of the output of `npm run bench`. */
export interface BenchRow {
  readonly bench: string;
  /** The parameters of the benchmark case. */
  readonly case: Readonly<Record<string, number | string>>;
  readonly metric: string;
  readonly value: number;
  readonly unit: string;
  /** A baseline measured in the same run, such as the same work done by a system tool. */
  readonly floor?: number;
  /** Calico's result, measured in the same run. */
  readonly reference?: number;
  /**
   * The measured `value` divided by Calico's result (`reference`), or by the baseline (`floor`) if that result is
   * absent.
   */
  readonly ratio?: number;
  /** The maximum acceptable `ratio`. If the benchmark result has no ratio, the limit applies to `value`. */
  readonly limit?: number;
  /** The maximum acceptable `value` of a result that has a ratio. */
  readonly valueLimit?: number;
}

/** Returns the upper median, or NaN for an empty list. */
export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}

/** Returns the nearest-rank quantile, such as the 99th percentile for 0.99, or NaN for an empty list. */
export function quantile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(fraction * values.length) - 1] ?? Number.NaN;
}

/** Rounds to four significant digits. */
export function digits(value: number): number {
  return Number(value.toPrecision(4));
}

/** Returns the process's user and system CPU time in milliseconds, since startup or an earlier `process.cpuUsage()`. */
export function cpuMs(since?: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(since);
  return (user + system) / 1000;
}
