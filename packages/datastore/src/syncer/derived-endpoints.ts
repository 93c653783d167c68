import type { CancelTimer, Clock } from "@bulrush/base";
import { AutoHostEndpoints, formatProblem, type Problem } from "@bulrush/convert";
import {
  type HostEndpointSettings,
  sameValue,
  type SyncerCallbacks,
  type SyncStatus,
  type Update,
} from "@bulrush/model";
import type { DatastoreLogger } from "../api/logger.ts";

/** Finding the problems visits every node, so it happens at most this often. */
const REPORT_DELAY_MS = 1000;

interface DerivedEndpointsOptions {
  readonly callbacks: SyncerCallbacks;
  readonly clock: Clock;
  readonly logger: DatastoreLogger | undefined;
  readonly onProblems: () => void;
}

/** Applies {@link AutoHostEndpoints} to a syncer's output, and logs and lists its problems while it is in sync. */
export class DerivedEndpoints implements SyncerCallbacks {
  readonly #options: DerivedEndpointsOptions;
  readonly #endpoints = new AutoHostEndpoints();
  #problems: readonly Problem[] = [];
  #reportedChanges = 0;
  #isInSync = false;
  #cancelReport: CancelTimer | undefined;

  constructor(options: DerivedEndpointsOptions) {
    this.#options = options;
  }

  get settings(): HostEndpointSettings | undefined {
    return this.#endpoints.settings;
  }

  onUpdates(updates: readonly Update[]): void | Promise<void> {
    const filtered = this.#endpoints.filter(updates);
    if (this.#isInSync && this.#endpoints.changes !== this.#reportedChanges)
      this.#cancelReport ??= this.#options.clock.after(REPORT_DELAY_MS, () => this.#report());
    return this.#options.callbacks.onUpdates(filtered);
  }

  onStatusUpdated(status: SyncStatus): void | Promise<void> {
    this.#isInSync = status === "in-sync";
    if (this.#isInSync) this.#report();
    else this.stop();
    return this.#options.callbacks.onStatusUpdated(status);
  }

  /** Cancels a pending report. */
  stop(): void {
    this.#cancelReport?.();
    this.#cancelReport = undefined;
  }

  problems(): readonly Problem[] {
    return this.#problems;
  }

  #report(): void {
    this.stop();
    this.#reportedChanges = this.#endpoints.changes;
    const problems = this.#endpoints.problems();
    if (sameValue(problems, this.#problems)) return;
    this.#problems = problems;
    for (const problem of problems)
      this.#options.logger?.warn("Automatic host endpoints may not be as configured", {
        problem: formatProblem(problem),
      });
    this.#options.onProblems();
  }
}
