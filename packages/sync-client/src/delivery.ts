import { readKV, type SyncStatus, type Update, type Value } from "@bulrush/model";
import type { BufferedUpdate, DedupeBuffer } from "./dedupe-buffer.ts";
import type { SyncClientCallbacks } from "./options.ts";

/**
 * Usual limit on the updates in one batch. All pending updates form a single batch if address notices are pending, or
 * if they were reordered after the first in-sync status, so that the consumer sees a consistent state.
 */
const MAX_BATCH = 100;
/** The number of batches to deliver before yielding to the event loop. */
const BATCHES_PER_YIELD = 10;

export interface DeliveryOptions {
  readonly buffer: DedupeBuffer;
  readonly callbacks: SyncClientCallbacks;
  /** Called just before the consumer receives a sync status. */
  onStatus(status: SyncStatus): void;
  /** Called when a KV is skipped because its path is not a recognized key. */
  onBadKey(path: string): void;
  /** Called after each delivery of an update batch, a sync status or a sequence number. */
  onProgress(): void;
}

/**
 * Drains the buffer into the consumer's callbacks, one call at a time.
 *
 * Invariant: at most one `#run` is in progress.
 */
export class Delivery {
  readonly #options: DeliveryOptions;
  #isRunning = false;
  #lastRun: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: DeliveryOptions) {
    this.#options = options;
  }

  /** Starts draining the buffer unless delivery is already running or stopped. */
  kick(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    this.#lastRun = this.#run();
    // An exception in a callback is a consumer bug, so rethrow it as an uncaught exception.
    this.#lastRun.catch((error: unknown) => {
      queueMicrotask(() => {
        throw error;
      });
    });
  }

  /** Stops delivery. Resolves when the in-flight callback has returned. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#lastRun.catch(() => undefined);
  }

  async #run(): Promise<void> {
    const { buffer, callbacks } = this.#options;
    let batches = 0;
    while (!this.#isStopped) {
      const step = buffer.take(MAX_BATCH);
      if (step === undefined) {
        // Mark delivery as idle synchronously, so that a kick() in the same tick restarts it.
        this.#isRunning = false;
        return;
      }
      if (step.type === "updates") {
        const updates = step.updates.map((update) => this.#toUpdate(update)).filter((update) => update !== undefined);
        if (updates.length > 0) await callbacks.onUpdates(updates);
      } else {
        if (step.addresses !== undefined) await callbacks.onAddressNotices?.(step.addresses);
        if (step.status !== undefined) {
          this.#options.onStatus(step.status);
          await callbacks.onStatusUpdated(step.status);
        }
        if (step.mark !== undefined) await callbacks.onSequence?.(step.mark);
      }
      this.#options.onProgress();
      if (++batches % BATCHES_PER_YIELD === 0) await new Promise<void>((resolve) => setImmediate(resolve));
    }
  }

  #toUpdate({ path, value, revision, type, lifetime }: BufferedUpdate): Update | undefined {
    const parsed = readKV(path, value);
    if (parsed === undefined) {
      this.#options.onBadKey(path);
      return undefined;
    }
    return {
      key: parsed.key,
      path: parsed.path,
      value: parsed.value as Value | undefined,
      revision,
      type,
      ...lifetime,
    };
  }
}
