import type { CancelTimer, Clock } from "@bulrush/base";
import { AddressOwnership, formatProblem, type Problem } from "@bulrush/convert";
import type { SyncerCallbacks, SyncStatus, Update } from "@bulrush/model";
import type { DatastoreLogger } from "../api/logger.ts";

/** The wait before conflicts are reported. Kinds are watched separately, so an address can precede its allocation. */
const REPORT_DELAY_MS = 1000;
/** Maximum number of conflicts that are listed and logged. */
const MAX_CONFLICTS = 1000;

interface OwnedAddressesOptions {
  readonly callbacks: SyncerCallbacks;
  readonly clock: Clock;
  readonly logger: DatastoreLogger | undefined;
  readonly onProblems: () => void;
}

/** Applies {@link AddressOwnership} to a syncer's output, and logs and lists the conflicts while it is in sync. */
export class OwnedAddresses implements SyncerCallbacks {
  readonly #options: OwnedAddressesOptions;
  readonly #ownership = new AddressOwnership();
  /** The reported conflicts, by their formatted text. */
  #problems = new Map<string, Problem>();
  #reportedChanges = 0;
  #isInSync = false;
  #cancelReport: CancelTimer | undefined;

  constructor(options: OwnedAddressesOptions) {
    this.#options = options;
  }

  onUpdates(updates: readonly Update[]): void | Promise<void> {
    const filtered = this.#ownership.filter(updates);
    if (this.#isInSync && this.#ownership.conflictChanges !== this.#reportedChanges)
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

  problems(): Problem[] {
    return [...this.#problems.values()];
  }

  #report(): void {
    const { clock, logger, onProblems } = this.#options;
    this.stop();
    this.#reportedChanges = this.#ownership.conflictChanges;
    const before = this.#problems;
    this.#problems = new Map();
    let hasChanged = false;
    for (const problem of this.#ownership.conflicts(MAX_CONFLICTS)) {
      const text = formatProblem(problem);
      const known = before.get(text);
      if (known === undefined)
        logger?.[problem.severity === "error" ? "error" : "warn"]("Address conflict", { problem: text });
      hasChanged ||= known === undefined;
      this.#problems.set(text, known ?? { ...problem, sinceMs: clock.nowMs() });
    }
    for (const text of before.keys())
      if (!this.#problems.has(text)) logger?.info("Address conflict ended", { problem: text });
    if (hasChanged || before.size !== this.#problems.size) onProblems();
  }
}
