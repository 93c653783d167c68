import type { PropagationView } from "@bulrush/proto/admin";

/** Latency samples kept for the percentiles. A new sample overwrites the oldest. */
const MAX_SAMPLES = 1024;

/** Ring buffer of the last 1,024 propagation latencies, from which the admin API computes percentiles. */
export class PropagationWindow {
  readonly #samples: number[] = [];
  #added = 0;

  /** Number of latencies added since startup. */
  get added(): number {
    return this.#added;
  }

  add(ms: number): void {
    this.#samples[this.#added++ % MAX_SAMPLES] = ms;
  }

  /** Summarizes the retained latencies that were added after the first `skip`. */
  view(skip = 0): PropagationView {
    const length = Math.min(MAX_SAMPLES, this.#added - skip);
    const sorted = Float64Array.from(
      { length },
      (_, i) => this.#samples[(this.#added - 1 - i) % MAX_SAMPLES] ?? 0,
    ).sort();
    const percentile = (quantile: number): number | null => {
      const ms = sorted[Math.max(0, Math.ceil(quantile * sorted.length) - 1)];
      return ms === undefined ? null : Math.round(ms * 10) / 10;
    };
    return {
      samples: sorted.length,
      p50Ms: percentile(0.5),
      p99Ms: percentile(0.99),
      maxMs: percentile(1),
    };
  }
}
