import type { PropagationView } from "@bulrush/proto/admin";

const MAX_SAMPLES = 1024;

/** Ring buffer of the last 1,024 propagation latencies, from which the admin API computes percentiles. */
export class PropagationWindow {
  readonly #samples: number[] = [];
  #next = 0;

  add(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % MAX_SAMPLES;
  }

  view(): PropagationView {
    const sorted = this.#samples.toSorted((a, b) => a - b);
    const percentile = (quantile: number): number | null => {
      const ms = sorted[Math.max(0, Math.ceil(quantile * sorted.length) - 1)];
      return ms === undefined ? null : Math.round(ms * 10) / 10;
    };
    return {
      samples: sorted.length,
      p50Ms: percentile(0.5),
      p90Ms: percentile(0.9),
      p99Ms: percentile(0.99),
      maxMs: percentile(1),
    };
  }
}
