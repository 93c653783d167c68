/** Interval between progress checks of a lagging client, as a fraction of the lag limit. Capped at 30 s. */
const PROGRESS_CHECK_RATIO = 0.1;
/** Longest interval between checks of a lagging client. If its lag has not shrunk by then, it is too far behind. */
const PROGRESS_MAX_MS = 30_000;

export type LagStatus = "ok" | "grace-used" | "catching-up" | "too-far";

/**
 * Decides when to disconnect a slow client: its lag exceeds the limit, the grace period after its snapshot has ended,
 * and the lag is not shrinking. A client that is catching up stays connected, because a new snapshot would cost more.
 */
export class LagMonitor {
  readonly #maxMs: number;
  readonly #graceMs: number;
  #graceUsed = false;
  #checkpoint: { readonly atMs: number; readonly lagMs: number } | undefined = undefined;

  constructor(maxMs: number, graceMs: number) {
    this.#maxMs = maxMs;
    this.#graceMs = graceMs;
  }

  /**
   * Classifies a client's lag. Returns "grace-used" at most once. `nowMs` and `snapshotDoneMs` must use the same clock.
   */
  evaluate(lagMs: number, nowMs: number, snapshotDoneMs: number): LagStatus {
    if (lagMs <= this.#maxMs) {
      this.#checkpoint = undefined;
      return "ok";
    }
    if (nowMs - snapshotDoneMs < this.#graceMs) {
      if (this.#graceUsed) return "ok";
      this.#graceUsed = true;
      return "grace-used";
    }
    const checkpoint = this.#checkpoint;
    const intervalMs = Math.min(PROGRESS_MAX_MS, this.#maxMs * PROGRESS_CHECK_RATIO);
    if (checkpoint !== undefined && nowMs - checkpoint.atMs < intervalMs) return "catching-up";
    if (checkpoint !== undefined && lagMs >= checkpoint.lagMs) return "too-far";
    this.#checkpoint = { atMs: nowMs, lagMs };
    return "catching-up";
  }
}
