import type { Update } from "@bulrush/model";
import type { Runtime } from "@bulrush/runtime";
import { firstDeadlineMs } from "../graph/rollback-timer.ts";
import { SnapshotBuffer } from "../graph/snapshot-buffer.ts";
import type { RestoredState } from "../source/source.ts";
import type { StateStore } from "../state/state-store.ts";

/**
 * How long the agent waits for Typha or the datastore before it uses the state saved on disk. Current data is
 * preferred, because the saved state may be outdated or from another cluster. On a cold start, workloads are blocked
 * during the wait.
 */
const SAVED_STATE_GRACE_MS = { warm: 10_000, cold: 2000 };
/** Time allowed for starting the dataplane and reverting an unconfirmed change. */
const REVERT_MARGIN_MS = 5000;

interface StateRestorerOptions extends Pick<Runtime, "clock" | "logger"> {
  readonly store: Pick<StateStore, "checkPreviousStart" | "attemptStart" | "restore" | "setAside">;
  readonly hostname: string;
  /** Returns whether the kernel has rules from a previous run. */
  readonly hasRules: () => boolean;
  /** Receives the saved updates, which must not reach the kernel before `enforce` is called. */
  readonly onRestored: (updates: readonly Update[]) => void;
  /** Programs the kernel from the saved updates. */
  readonly enforce: () => Promise<unknown>;
  /** Receives an error that the saved state may have caused. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * Reads the state that the previous run saved, and enforces it if Typha or the datastore takes too long to be in sync.
 *
 * Invariant: `enforce` is called at most once. Its timer is canceled when the source is in sync, when the source turns out
 * to be another cluster's, and on `stop`.
 */
export class StateRestorer {
  readonly #options: StateRestorerOptions;
  #restored: { readonly savedAt: Date; readonly cancelGrace: () => void } | undefined;
  #clusterGuid: unknown;

  constructor(options: StateRestorerOptions) {
    this.#options = options;
  }

  /** The time at which the restored state was saved. Undefined without one, and once the source is in sync. */
  get savedAt(): Date | undefined {
    return this.#restored?.savedAt;
  }

  /** Returns the saved state, or undefined if there is none or it cannot be used. Never rejects. */
  async restore(): Promise<RestoredState | undefined> {
    try {
      return await this.#read();
    } catch (error) {
      this.#options.onFailed(error);
      return undefined;
    }
  }

  /** Moves the saved state aside if the updates are from another cluster. */
  onInput(updates: readonly Update[]): void {
    for (const { key, value } of updates) {
      if (key.type !== "GlobalConfig" || key.name !== "ClusterGUID" || value === undefined) continue;
      const isOtherCluster = this.#clusterGuid !== undefined && this.#clusterGuid !== value;
      if (this.#restored !== undefined && isOtherCluster) {
        this.#restored.cancelGrace();
        void this.#options.store.setAside("The saved state belongs to another cluster");
      }
      this.#clusterGuid = value;
    }
  }

  onInSync(): void {
    this.#restored?.cancelGrace();
    this.#restored = undefined;
  }

  stop(): void {
    this.#restored?.cancelGrace();
  }

  async #read(): Promise<RestoredState | undefined> {
    const { clock, hasRules, logger, store, onRestored, onFailed } = this.#options;
    const buffer = new SnapshotBuffer();
    await store.checkPreviousStart();
    await store.attemptStart();
    const saved = await store.restore((updates) => buffer.add(updates));
    if (saved === undefined) return undefined;
    const isCold = !hasRules();
    if (saved.isReadOnly && !isCold) {
      logger.warn("Ignoring the read-only saved state, because the kernel's rules may be newer");
      return undefined;
    }
    const updates = [...buffer.values()];
    onRestored(updates);
    const savedAt = new Date(saved.atMs);
    logger.info("Restored saved state", { savedAt, keys: updates.length, coldStart: isCold });
    const graceMs = this.#graceMs(updates, saved.atMs, isCold);
    const cancelGrace = clock.after(graceMs, () => void this.#enforce().catch(onFailed));
    this.#restored = { savedAt, cancelGrace };
    return { updates, position: saved.position };
  }

  /** Returns how long to wait for the source before the saved updates are enforced. */
  #graceMs(updates: readonly Update[], savedAtMs: number, isCold: boolean): number {
    const { clock, hostname } = this.#options;
    // On a cold start, the kernel has no rules, so host endpoints are unprotected. If this node has any, apply the
    // saved state immediately instead of waiting for Typha or the datastore.
    if (isCold && updates.some(({ key }) => key.type === "HostEndpoint" && key.hostname === hostname)) return 0;
    // An unconfirmed change may be the reason why the source is unreachable, so the wait must end before its deadline.
    // The previous run has already reverted the changes that expired well before it last saved.
    const deadlineMs = firstDeadlineMs(updates, savedAtMs - REVERT_MARGIN_MS);
    const untilRevertMs = Math.max(0, deadlineMs - REVERT_MARGIN_MS - clock.nowMs());
    return Math.min(untilRevertMs, isCold ? SAVED_STATE_GRACE_MS.cold : SAVED_STATE_GRACE_MS.warm);
  }

  async #enforce(): Promise<void> {
    await this.#options.store.attemptStart();
    await this.#options.enforce();
  }
}
