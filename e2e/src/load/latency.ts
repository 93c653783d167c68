import { createHistogram, importHistogram, type RecordableHistogram } from "node:perf_hooks";

// The pinned Node.js can export and import histograms, but the pinned @types/node does not declare those functions.
declare module "perf_hooks" {
  interface Histogram {
    export(): Uint8Array;
  }
  function importHistogram(data: Uint8Array): RecordableHistogram;
}

/** Latency percentiles in milliseconds. They are null if there are no samples. */
export type Percentiles = { readonly count: number } & Readonly<Record<"p50" | "p90" | "p99" | "max", number | null>>;

/**
 * Records a latency in microseconds, because histograms hold only positive integers. Clock skew can make `ms` negative.
 */
export function recordLatency(histogram: RecordableHistogram, ms: number): void {
  histogram.record(Math.max(1, Math.round(ms * 1000)));
}

/** Merges the histograms that the worker processes exported. */
export function percentilesOf(exported: readonly Uint8Array[]): Percentiles {
  const merged = createHistogram();
  for (const data of exported) merged.add(importHistogram(data));
  const percentile = (percent: number) =>
    merged.count === 0 ? null : Math.round(merged.percentile(percent) / 100) / 10;
  return { count: merged.count, p50: percentile(50), p90: percentile(90), p99: percentile(99), max: percentile(100) };
}
