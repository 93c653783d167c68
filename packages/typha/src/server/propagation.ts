import type { PropagationView } from "@bulrush/proto/admin";

/** Samples that are kept. */
const WINDOW = 1024;

/** The newest propagation times, for people; the histogram among the metrics has all. Invariant: at most 1,024 are kept. */
export class PropagationWindow {
  readonly #samples: number[] = [];
  #next = 0;

  add(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % WINDOW;
  }

  view(): PropagationView {
    const sorted = this.#samples.toSorted((a, b) => a - b);
    const at = (share: number): number | null => {
      const ms = sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)];
      return ms === undefined ? null : Math.round(ms * 10) / 10;
    };
    return { samples: sorted.length, p50Ms: at(0.5), p90Ms: at(0.9), p99Ms: at(0.99), maxMs: at(1) };
  }
}
