import { type CancelTimer, type Clock, messageOf, pushAll } from "@bulrush/base";
import type { NftWatch } from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";
import type { Log } from "../../api/handle.ts";
import type { Kernel } from "../kernel.ts";
import { type ReadBack, ReadBackPacer } from "../read-back-pacer.ts";

export interface DriftWatchOptions {
  readonly kernel: Pick<Kernel, "openNftWatch">;
  readonly clock: Clock;
  /** The tables to watch, as "family name" (for example "ip calico"). Changes to other tables are ignored. */
  readonly tables: ReadonlySet<string>;
  /** Called when the tables should be read back because another process may have changed them. */
  readonly onDue: () => void;
  readonly log: Log;
}

/**
 * Watches for changes that other processes make to our nftables tables, and records the repairs.
 *
 *     external change ──> rate limit ──> onDue ──> read back and repair ──> recordRepair() ──> takeRepair()
 *
 * If the subscription fails, only the periodic refresh detects drift.
 * Invariant: at most one timer is pending, and `#items` lists the repairs of the current apply.
 */
export class DriftWatch implements Pick<NftWatch, "pause" | "resume"> {
  readonly #options: DriftWatchOptions;
  readonly #pacer = new ReadBackPacer();
  #watch: NftWatch | undefined;
  #timer: CancelTimer | undefined;
  #changedBy = "";
  readonly #items: DriftItem[] = [];

  constructor(options: DriftWatchOptions) {
    this.#options = options;
  }

  /** False if the subscription has failed. Lost notifications do not count, because they cause a read-back. */
  get isWatching(): boolean {
    return this.#watch !== undefined;
  }

  start(): void {
    const { kernel, log, tables } = this.#options;
    const onWatchError = (error: unknown): void => {
      this.#watch = undefined;
      log("warn", "Failed to watch nftables changes; only the periodic refresh will detect drift", {
        error: messageOf(error),
      });
    };
    try {
      this.#watch = kernel.openNftWatch({
        onChange: (change) => {
          if (!change.tables.isDisjointFrom(tables)) this.onExternalChange(change.by);
        },
        onLost: () => this.onExternalChange(""),
        onError: onWatchError,
      });
    } catch (error) {
      onWatchError(error);
    }
  }

  /** Handles the tables that others changed while the watch was paused. `undefined` stands for any table. */
  onMissedChanges(changed: ReadonlySet<string> | undefined): void {
    if (changed === undefined || !changed.isDisjointFrom(this.#options.tables)) this.onExternalChange("");
  }

  pause(): void {
    this.#watch?.pause();
  }

  resume(): void {
    this.#watch?.resume();
  }

  /**
   * Schedules rereading Bulrush's nftables tables because another process may have changed them. `by` names that
   * process, or is "" if it is unknown.
   */
  onExternalChange(by: string): void {
    this.#changedBy = by;
    if (this.#timer !== undefined) return;
    const { clock, onDue } = this.#options;
    const waitMs = this.#pacer.waitMs(clock.monotonicMs());
    if (waitMs === 0) return onDue();
    this.#timer = clock.after(waitMs, () => {
      this.#timer = undefined;
      onDue();
    });
  }

  /** Records that the nftables tables were reread, to rate limit further reads. */
  recordReadBack(readBack: ReadBack): void {
    this.#pacer.record(readBack);
  }

  recordRepair(items: readonly DriftItem[]): void {
    pushAll(this.#items, items);
  }

  /** Returns the nftables objects repaired since the last call, and the process that had changed them. */
  takeRepair(): { items: DriftItem[]; by: string } {
    if (this.#items.length === 0) return { items: [], by: "" };
    const by = this.#changedBy;
    this.#changedBy = "";
    return { items: this.#items.splice(0), by };
  }

  async stop(): Promise<void> {
    this.#timer?.();
    this.#timer = undefined;
    await this.#watch?.close();
  }
}
