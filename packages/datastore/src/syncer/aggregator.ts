import { type BoundedQueue, pushAll } from "@bulrush/base";
import type { SyncerCallbacks, SyncStatus, Update } from "@bulrush/model";

/** A message from one kind's KindOutput to the Aggregator. Each sender's messages stay in order. */
export type Result =
  /** Datastore updates for one resource kind. `bytes` is the estimated encoded size of their values. */
  | {
      readonly type: "updates";
      readonly updates: readonly Update[];
      readonly bytes?: number;
      readonly onDelivered?: (() => void) | undefined;
    }
  | { readonly type: "status"; readonly cache: number; readonly status: SyncStatus }
  /** The sender has stopped and sends no more messages. */
  | { readonly type: "end" };

/** The capacity of the aggregator's input queue, in slots. A full queue applies backpressure to the watcher caches. */
export const RESULTS_QUEUE_CAPACITY = 2000;
/** Size at which a batch of datastore updates is delivered, in queue slots of {@link SLOT_BYTES} bytes each. */
const MAX_BATCH_SLOTS = 1000;
const SLOT_BYTES = 8192;

/** Returns the number of queue slots that a result uses, so that the queue is bounded in bytes as well as in length. */
export function slotsOf(result: Result): number {
  return result.type === "updates" && result.bytes ? Math.ceil(result.bytes / SLOT_BYTES) : 1;
}

/**
 * Merges the output of the list/watch loops of all resource kinds, batching their updates and combining their sync
 * statuses. The combined status is in-sync or wait-for-ready if all kinds agree, and resync otherwise. Pending updates
 * are flushed before a status change, and each callback is awaited.
 */
export class Aggregator {
  readonly #callbacks: SyncerCallbacks;
  readonly #queue: BoundedQueue<Result>;
  readonly #statuses: SyncStatus[];
  #running: number;
  #status: SyncStatus = "wait-for-ready";
  #pending: Update[] = [];
  readonly #onDelivered: (() => void)[] = [];

  constructor(caches: number, queue: BoundedQueue<Result>, callbacks: SyncerCallbacks) {
    this.#callbacks = callbacks;
    this.#queue = queue;
    this.#statuses = Array.from({ length: caches }, () => "wait-for-ready");
    this.#running = caches;
  }

  /** Runs until every sender has stopped and all of their results are delivered. Rejects if a callback throws. */
  async run(): Promise<void> {
    await this.#callbacks.onStatusUpdated(this.#status);
    while (this.#running > 0) {
      await this.#queue.whenItem();
      for (let slots = 0; slots <= MAX_BATCH_SLOTS; ) {
        const result = this.#queue.shift();
        if (result === undefined) break;
        slots += slotsOf(result);
        if (result.type === "updates") {
          pushAll(this.#pending, result.updates);
          if (result.onDelivered) this.#onDelivered.push(result.onDelivered);
        } else if (result.type === "status") await this.#setStatus(result.cache, result.status);
        else this.#running--;
      }
      await this.#flush();
      for (const callback of this.#onDelivered.splice(0)) callback();
    }
  }

  async #setStatus(cache: number, status: SyncStatus): Promise<void> {
    this.#statuses[cache] = status;
    const combined = combine(this.#statuses);
    if (combined === this.#status) return;
    await this.#flush();
    this.#status = combined;
    await this.#callbacks.onStatusUpdated(combined);
  }

  async #flush(): Promise<void> {
    if (this.#pending.length === 0) return;
    const batch = this.#pending;
    this.#pending = [];
    await this.#callbacks.onUpdates(batch);
  }
}

function combine(statuses: readonly SyncStatus[]): SyncStatus {
  if (statuses.every((status) => status === "in-sync")) return "in-sync";
  return statuses.every((status) => status === "wait-for-ready") ? "wait-for-ready" : "resync";
}
