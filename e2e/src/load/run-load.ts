import { setTimeout as sleep } from "node:timers/promises";
import { type LoadPlan, splitPlan } from "./load-plan.ts";
import { summarizeReports, type LoadSummary } from "./load-summary.ts";
import { WorkerProcess } from "./worker-process.ts";

export interface LoadOptions {
  readonly plan: LoadPlan;
  readonly processes: number;
  /** Path of the script that each worker process runs. */
  readonly program: string;
  readonly seconds: number;
  /** Time allowed for all clients to get in sync after fault injection stops. */
  readonly settleSeconds: number;
  /** Ends the load test early. Clients still have `settleSeconds` to get in sync. */
  readonly signal: AbortSignal;
  /** Interval between calls to `onProgress`. Defaults to 5,000 ms. */
  readonly progressMs?: number;
  /** Called periodically with the results so far. */
  readonly onProgress: (summary: LoadSummary) => void;
}

const SETTLE_POLL_MS = 500;

/**
 * Generates load for `seconds`, then stops fault injection and waits up to `settleSeconds` for all clients to sync.
 *
 * @throws Error if a worker process fails to start or exits early.
 */
export async function runLoad(options: LoadOptions): Promise<LoadSummary> {
  const { plan, processes, program, seconds, settleSeconds, signal, progressMs = 5000 } = options;
  const startMs = performance.now();
  const workers = splitPlan(plan, processes).map((share) => new WorkerProcess(program, share));
  const collectSummary = async (): Promise<LoadSummary> =>
    summarizeReports(plan, await Promise.all(workers.map((worker) => worker.report())), performance.now() - startMs);
  try {
    let remainingMs = seconds * 1000;
    while (remainingMs > 0 && !signal.aborted) {
      // An abort only shortens the sleep, so ignore the AbortError.
      await sleep(Math.min(progressMs, remainingMs), undefined, { signal }).catch(() => {});
      remainingMs = seconds * 1000 - (performance.now() - startMs);
      const interim = await collectSummary();
      if (remainingMs > 0) options.onProgress(interim);
    }
    for (const worker of workers) worker.stopFaults();
    const settleEndMs = performance.now() + settleSeconds * 1000;
    let last = await collectSummary();
    while (last.problems.length > 0 && performance.now() < settleEndMs) {
      await sleep(SETTLE_POLL_MS);
      last = await collectSummary();
    }
    return last;
  } finally {
    await Promise.all(workers.map((worker) => worker.stop()));
  }
}
