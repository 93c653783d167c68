import { type BoundedQueue, type Clock, pushAll, setOrDelete } from "@bulrush/base";
import {
  type BudgetLedger,
  type Converter,
  itemId,
  type ItemKey,
  KeyTracker,
  type TrackedChange,
} from "@bulrush/convert";
import { formatKey, type SyncStatus, type Update } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import type { Result } from "./aggregator.ts";
import { agentCost } from "./event-cost.ts";
import { ItemProblems } from "./item-problems.ts";

/** Lower costs are not recorded, which saves an entry for nearly every object. */
const MIN_RECORDED_COST = 5000;

interface KindOutputOptions {
  readonly convert: Converter;
  readonly ledger: BudgetLedger;
  /** The cost of the current event in all outputs of the ledger, so that it also pays for the objects that it displaces. */
  readonly emitted: { cost: number };
  /** Requests a list, to read an object that fits its budget again. */
  readonly relist: () => void;
  readonly clock: Clock;
  /** The index of the kind in the syncer. It identifies the kind's statuses in the queue that all kinds share. */
  readonly index: number;
  readonly queue: BoundedQueue<Result>;
  readonly logger: DatastoreLogger | undefined;
  readonly onProblems: () => void;
  /** Called when the output stops being blocked. */
  readonly onUnblocked: () => void;
}

/**
 * Converts the items of one kind for one syncer, and queues the v1 updates and the kind's sync status in order.
 *
 * The output is blocked while it waits for space in the queue. If other syncers keep the watch going meanwhile, it
 * keeps only the latest update of each key and the latest status.
 *
 * Invariants:
 * - `#backlog` is empty unless the output is blocked, and has only keys that exist or that the syncer has received.
 * - A status never overtakes an update, and no update is queued while the queued status is wait-for-ready.
 */
export class KindOutput {
  readonly problems: ItemProblems;
  readonly #options: KindOutputOptions;
  readonly #tracker: KeyTracker;
  readonly #backlog = new Map<string, Update>();
  /** The cost of each expensive item that agents have. It is charged again when the item is replaced or deleted. */
  readonly #costs = new Map<string, ItemKey & { readonly cost: number }>();
  /** The updates since the last `flush`. */
  #batch: Update[] = [];
  #unqueuedBytes = 0;
  /** Resolves when `#backlog` and `#batch` have been delivered. */
  #delivered: PromiseWithResolvers<void> | undefined;
  #status: SyncStatus = "wait-for-ready";
  #queuedStatus: SyncStatus = "wait-for-ready";
  /** Resolves when the output stops being blocked. */
  #blocked: Promise<void> | undefined;

  constructor(options: KindOutputOptions) {
    this.#options = options;
    this.problems = new ItemProblems(options.clock, options.logger, options.onProblems);
    this.#tracker = new KeyTracker(options.convert, {
      ledger: options.ledger,
      onMissing: options.relist,
      onChange: (item, change) => {
        this.#onChange(item, change);
        // The cause can be an object of another kind, whose watch does not flush this output.
        this.flush(this.#status);
      },
    });
  }

  get keys(): number {
    return this.#tracker.size;
  }

  get items(): number {
    return this.#tracker.items;
  }

  get isBlocked(): boolean {
    return this.#blocked !== undefined;
  }

  /** Applies an item, and returns what the resulting updates cost an agent. */
  set(item: Item): number {
    this.#options.emitted.cost = 0;
    this.#onChange(item, this.#tracker.set(item, item.revision));
    return this.#options.emitted.cost;
  }

  /** Deletes an item, and returns a cost as `set` does. */
  delete(item: ItemKey, revision: string): number {
    this.#options.emitted.cost = 0;
    this.problems.delete(item);
    pushAll(this.#batch, this.#tracker.delete(item, revision));
    this.#charge(item, 0);
    return this.#options.emitted.cost;
  }

  /** See {@link BudgetLedger.supersede}. */
  supersede(item: ItemKey): void {
    this.#options.ledger.supersede(item);
  }

  /** Returns the paths of the v1 keys that an item has produced. */
  pathsOf(item: ItemKey): string[] {
    return this.#tracker.keysOf(item)?.map(formatKey) ?? [];
  }

  /** Starts a list. If `isUnverified`, every item is emitted again, because a restored datastore reuses revisions. */
  startResync(isUnverified: boolean): void {
    if (isUnverified) this.#tracker.forgetRevisions();
    this.#tracker.startResync();
  }

  /** Deletes the keys of the items that the list did not contain. Returns true if there were any. */
  finishResync(revision: string): boolean {
    const deletions = this.#tracker.finishResync(revision);
    pushAll(this.#batch, deletions);
    this.problems.retain((key) => this.#tracker.keysOf(key) !== undefined);
    for (const [id, key] of this.#costs) if (this.#tracker.keysOf(key) === undefined) this.#costs.delete(id);
    return deletions.length > 0;
  }

  /** Queues the updates since the last call, followed by `status` if it changed. */
  flush(status: SyncStatus): void {
    this.#status = status;
    if (this.isBlocked) {
      for (const update of this.#batch.splice(0)) this.#coalesce(update);
      return;
    }
    const { queue } = this.#options;
    let result = this.#next();
    for (; result !== undefined && !queue.isFull; result = this.#next()) queue.push(result);
    if (result !== undefined) this.#blocked = this.#drain(result);
  }

  /** Resolves when the consumer has received the updates of all items that have been applied. */
  delivered(): Promise<void> {
    const { promise } = (this.#delivered ??= Promise.withResolvers());
    this.flush(this.#status);
    return promise;
  }

  /** Queues the remaining updates and then the "end" result. */
  async end(): Promise<void> {
    await this.#blocked;
    await this.#drain({ type: "end" });
  }

  #onChange(item: Omit<Item, "revision">, change: TrackedChange): void {
    this.problems.set(item, change);
    const bytes = this.#tracker.takeEmittedBytes();
    this.#unqueuedBytes += bytes;
    pushAll(this.#batch, change.updates);
    if (change.updates.length > 0) this.#charge(item, agentCost(change.sent, bytes, this.#options.ledger));
  }

  /** Counts the cost of an item's new version, or that of the version that it replaces if that is higher. */
  #charge(item: ItemKey, cost: number): void {
    const { kind, namespace, name } = item;
    const id = itemId(item);
    this.#options.emitted.cost += Math.max(cost, this.#costs.get(id)?.cost ?? 0);
    setOrDelete(this.#costs, id, cost < MIN_RECORDED_COST ? undefined : { kind, namespace, name, cost });
  }

  async #drain(first: Result): Promise<void> {
    const { queue, onUnblocked } = this.#options;
    for (let result: Result | undefined = first; result !== undefined; result = this.#next()) {
      while (queue.isFull) await queue.whenSpace();
      queue.push(result);
    }
    this.#blocked = undefined;
    onUnblocked();
  }

  /** Takes the next result to queue, or returns undefined if the queue is up to date. */
  #next(): Result | undefined {
    const hasUpdates = this.#batch.length > 0 || this.#backlog.size > 0;
    const staysInSync = this.#status === "in-sync" && this.#queuedStatus === "in-sync";
    const status = hasUpdates && !staysInSync ? "resync" : this.#status;
    if (status !== this.#queuedStatus) {
      this.#queuedStatus = status;
      return { type: "status", cache: this.#options.index, status };
    }
    const onDelivered = this.#delivered?.resolve;
    if (!hasUpdates && onDelivered === undefined) return undefined;
    this.#delivered = undefined;
    let updates = this.#batch;
    this.#batch = [];
    if (this.#backlog.size > 0) {
      updates = [...this.#backlog.values(), ...updates];
      this.#backlog.clear();
    }
    const bytes = this.#unqueuedBytes;
    this.#unqueuedBytes = 0;
    return { type: "updates", updates, bytes, onDelivered };
  }

  #coalesce(update: Update): void {
    const isKnown = (this.#backlog.get(update.path) ?? update).type !== "new";
    // Reinsert the key, so that the backlog is in the order of each key's last change.
    this.#backlog.delete(update.path);
    if (update.type !== "deleted") this.#backlog.set(update.path, { ...update, type: isKnown ? "updated" : "new" });
    else if (isKnown) this.#backlog.set(update.path, update);
  }
}
