import { type CancelTimer, type Clock, formatList } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import type { HealthAggregator, HealthReporter } from "@bulrush/runtime";
import type { Pipeline } from "../pipeline/pipeline.ts";

export interface TyphaHealthOptions {
  readonly health: HealthAggregator;
  readonly clock: Clock;
  readonly pipelines: readonly Pipeline[];
  /** Time without a datastore response after which a cache is not ready. 0 disables the check. */
  readonly staleAfterMs: number;
  /** Returns why the datastore is unusable, or undefined if it is usable. */
  readonly datastoreProblem: () => string | undefined;
  /** Returns why clients cannot connect, or undefined if they can. */
  readonly serverProblem: () => string | undefined;
  /** Returns warnings for the operator that do not affect readiness. */
  readonly serverNotices: () => readonly string[];
  /** Returns the number of client streams. */
  readonly streams: () => number;
}

/** Interval between health reports. */
const REPORT_MS = 1000;
/** Age at which a health report expires, so that a blocked event loop fails the liveness probe. */
const TIMEOUT_MS = 20_000;

/** Reports liveness and readiness for the sync server and for each cache (for example, `felix-cache`). */
export class TyphaHealth {
  readonly #options: TyphaHealthOptions;
  readonly #server: HealthReporter;
  readonly #caches: ReadonlyMap<Pipeline, HealthReporter>;
  #cancelTimer: CancelTimer = () => {};
  #statuses = "";
  /** Unix time at which the datastore became unusable, or undefined while it is usable. */
  #datastoreSinceMs: number | undefined;

  constructor(options: TyphaHealthOptions) {
    this.#options = options;
    const { health, pipelines } = options;
    this.#server = health.register("SyncServer", TIMEOUT_MS);
    this.#caches = new Map(
      pipelines.map((pipeline) => [pipeline, health.register(`${pipeline.type}-cache`, TIMEOUT_MS)]),
    );
    for (const { cache } of pipelines) cache.onPublish(() => this.#onPublish());
  }

  /** Reports health immediately, and then every second. */
  report(): void {
    const { clock, datastoreProblem, serverProblem, serverNotices, streams } = this.#options;
    this.#cancelTimer();
    this.#datastoreSinceMs = datastoreProblem() === undefined ? undefined : (this.#datastoreSinceMs ?? clock.nowMs());
    this.#statuses = this.#readStatuses();
    for (const [pipeline, reporter] of this.#caches) reporter.report(this.#readiness(pipeline));
    const problem = serverProblem();
    const detail = problem ?? [`${streams()} streams`, ...serverNotices()].join("; ");
    this.#server.report({ ready: problem === undefined, detail });
    this.#cancelTimer = clock.after(REPORT_MS, () => this.report());
  }

  /** Stops reporting and unregisters the health reporters. */
  close(): void {
    this.#cancelTimer();
    for (const reporter of [this.#server, ...this.#caches.values()]) reporter.remove();
  }

  /** Reports health immediately if a sync status changed, so that probes do not lag behind. */
  #onPublish(): void {
    if (this.#readStatuses() !== this.#statuses) this.report();
  }

  #readStatuses(): string {
    return this.#options.pipelines.map(({ status }) => status).join();
  }

  #readiness(pipeline: Pipeline): { readonly ready: boolean; readonly detail: string } {
    const { datastoreProblem, staleAfterMs } = this.#options;
    const problem = datastoreProblem();
    if (problem !== undefined) {
      const since = ` (since ${formatTimestamp(this.#datastoreSinceMs ?? 0)})`;
      return { ready: false, detail: [`${problem}${since}`, ...pipeline.kindProblems()].join("; ") };
    }
    const readiness = pipeline.readiness();
    const ageMs = pipeline.upstreamAgeMs();
    const hung = pipeline.staleKinds();
    if (!readiness.ready || staleAfterMs <= 0) return readiness;
    const isFresh = ageMs <= staleAfterMs && hung.length === 0;
    if (isFresh) return readiness;
    const silent = pipeline
      .kinds()
      .flatMap(({ kind, upstreamAgeMs = ageMs }) => (upstreamAgeMs > staleAfterMs ? kind : []));
    const stale =
      silent.length > 0
        ? `stale: no response from the datastore for ${Math.round(ageMs / 1000)} s (kinds: ${formatList(silent, 3)})`
        : `stale: a watch has stopped delivering changes (kinds: ${formatList(hung, 3)})`;
    return { ready: false, detail: [stale, ...pipeline.kindProblems()].join("; ") };
  }
}
