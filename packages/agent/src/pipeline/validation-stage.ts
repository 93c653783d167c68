import type { SyncStatus, Update } from "@bulrush/model";
import type { CalcDriver } from "../graph/calc-driver.ts";
import type { AgentListener } from "../listener.ts";
import type { SourceCallbacks } from "../source/source.ts";
import type { UpdateValidator } from "./update-validator.ts";

interface ValidationStageOptions {
  readonly validator: Pick<UpdateValidator, "validate">;
  readonly listeners: readonly AgentListener[];
  readonly next: CalcDriver;
}

/**
 * The agent's trust boundary. Every update passes through it on the way to the graph, whether it comes from the source
 * or from the saved state. Only the check for spoofed addresses runs later, because it needs the graph's settings.
 *
 * Invariant: updates are validated in the order in which the graph receives them. The validator and the listeners keep
 * the latest value of a key, which an older value from the disk must not replace.
 */
export class ValidationStage implements SourceCallbacks {
  readonly #options: ValidationStageOptions;
  /** The graphs that are being built from the saved state. Updates from the source wait for them. */
  readonly #builds = new Set<Promise<unknown>>();
  #isStopped = false;

  constructor(options: ValidationStageOptions) {
    this.#options = options;
  }

  onUpdates(updates: readonly Update[]): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    if (this.#builds.size > 0) return Promise.allSettled(this.#builds).then(() => this.onUpdates(updates));
    return this.#options.next.onUpdates(this.#validate(updates));
  }

  onStatusUpdated(status: SyncStatus): Promise<void> {
    return this.#options.next.onStatusUpdated(status);
  }

  onSequence(sequence: number): void {
    this.#options.next.onSequence(sequence);
  }

  /** See {@link CalcDriver.restore}. */
  restore(updates: readonly Update[]): void {
    if (!this.#isStopped) this.#options.next.restore(this.#validate(updates));
  }

  /** See {@link CalcDriver.beginFromSavedState}. */
  beginFromSavedState(): Promise<void> {
    return this.#holdUpdatesDuring(this.#options.next.beginFromSavedState());
  }

  /** See {@link CalcDriver.rebuild}. */
  rebuild(read: Parameters<CalcDriver["rebuild"]>[0]): Promise<boolean> {
    const build = this.#options.next.rebuild((onUpdates) => read((updates) => onUpdates(this.#validate(updates))));
    return this.#holdUpdatesDuring(build);
  }

  /** Drops all further updates, and stops the graph. */
  stop(): void {
    this.#isStopped = true;
    this.#options.next.stop();
  }

  #validate(updates: readonly Update[]): readonly Update[] {
    const valid = this.#options.validator.validate(updates);
    for (const listener of this.#options.listeners) listener.onInput?.(valid);
    return valid;
  }

  async #holdUpdatesDuring<T>(build: Promise<T>): Promise<T> {
    this.#builds.add(build);
    try {
      return await build;
    } finally {
      this.#builds.delete(build);
    }
  }
}
