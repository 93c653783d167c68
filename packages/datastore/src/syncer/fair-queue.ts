import { type CancelTimer, type Clock, getOrInsert, must, Throttle } from "@bulrush/base";
import type { ItemKey } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";
import type { DatastoreLogger } from "../api/logger.ts";

/** The cost that a namespace may incur at once. A unit of cost is about a microsecond of CPU time in Typha and an agent. */
export const BURST_COST = 500_000;
/** The cost that a namespace may incur per second after its burst. */
export const COST_PER_SECOND = 200_000;
/** Throttled events are delivered in batches, because each batch costs every agent a kernel transaction. */
export const DELIVERY_INTERVAL_MS = 250;
/**
 * The deadline of a throttled event, which is met if there is CPU time to apply it. It is shorter than the 10 s that a
 * client waits for its admission. See {@link ThrottledEvent.isBulkData} for the exception.
 */
export const MAX_THROTTLE_MS = 7000;
/** Maximum time for one batch of all namespaces, during which the events of the others are not read. */
const MAX_BATCH_MS = 150;
/** Maximum time for one turn within a batch. */
const MAX_TURN_MS = 50;
/** Maximum memory of all throttled events. Beyond it, the namespace that has the most is delivered ahead of its rate. */
export const MAX_THROTTLED_BYTES: number = 32 * 1024 * 1024;
/**
 * Maximum stored size of the events that may wait without a deadline. Applying this much takes an estimated 4 s of CPU
 * time, which fits in {@link MAX_THROTTLE_MS} when a client starts to wait. {@link MAX_THROTTLED_BYTES} does not bound that
 * work, because large objects are kept compressed.
 */
export const MAX_DEFERRED_BYTES: number = 64 * 1024 * 1024;
/** Estimated memory of a throttled event without its object. */
const ENTRY_BYTES = 512;
/** The interval at which idle namespaces are forgotten, and the minimum interval between log lines. */
const MINUTE_MS = 60_000;

/** A watch event that waits for its namespace's turn. */
export interface ThrottledEvent {
  readonly key: ItemKey;
  readonly revision: string;
  readonly isDeletion: boolean;
  /**
   * Whether the event is a Service, an EndpointSlice or a large NetworkSet. These are costly for agents, so their
   * deadline applies only while a client waits, or beyond {@link MAX_DEFERRED_BYTES}. They are still delivered before a
   * later event of their kind.
   */
  readonly isBulkData?: boolean;
  /** The memory that the event's object retains. */
  readonly bytes: number;
  /** The size of the object in the datastore, if known. It counts toward {@link MAX_DEFERRED_BYTES}. */
  readonly storedBytes?: number;
  /** Applies the event and returns its cost. */
  readonly deliver: () => number;
}

/** The throttled events of one kind in one namespace. */
export interface Backlog {
  readonly kind: DatastoreKind;
  readonly namespace: string;
  readonly events: number;
  /** The revision of the first change that has not been delivered. */
  readonly revision: string;
  /** The time for which that change has been throttled. */
  readonly ageMs: number;
}

interface Entry {
  event: ThrottledEvent;
  /** The revision and monotonic time of the key's first throttled event, which later events replace. */
  readonly revision: string;
  readonly sinceMs: number;
  /** Whether a deletion determined the entry's place in the delivery order. */
  isPlacedByDeletion: boolean;
}

/** Invariant: both collections have the same entries, and at least one. */
interface Lane {
  /** The entries by item name, oldest first. */
  readonly byName: Map<string, Entry>;
  readonly deliveryOrder: Set<Entry>;
  /** The monotonic time of the last delivery, or else of the lane's creation. */
  deliveredAtMs: number;
  /** The number of events that the current batch has yet to deliver, whatever the credit. */
  due: number;
}

interface Account {
  readonly throttle: Throttle;
  /** The kinds that have throttled events, in the order of their next turns. */
  readonly lanes: Map<DatastoreKind, Lane>;
  bytes: number;
}

/**
 * Limits the rate of work that each namespace causes, by throttling the watch events that exceed it. An event's cost is
 * known only once it is applied, so a namespace goes into debt and then waits until the debt is repaid.
 *
 * Others depend on throttled events too: a client that has seen a later revision cannot be admitted, and an administrator's
 * write looks like the tenant's. So the events that the rate would delay beyond {@link MAX_THROTTLE_MS} are spread evenly
 * over that time. A flood then changes each object about once in that time, and the budget bounds the objects.
 *
 * Only the latest event of a key is kept. It keeps the place of the event that it replaces, so that a key which keeps
 * changing neither starves nor is starved. A deletion never overtakes an earlier event of its kind, because the
 * policy that replaces a deleted one must come first. The kinds of a namespace take turns.
 *
 * Invariant: `#backlogged` has the accounts that have lanes, in the order of their next turns, and a timer is
 * pending while there are any.
 */
export class FairQueue {
  readonly #clock: Clock;
  readonly #logger: DatastoreLogger | undefined;
  readonly #accounts = new Map<string, Account>();
  readonly #backlogged = new Map<string, Account>();
  readonly #logThrottle: Throttle;
  readonly #sweepThrottle: Throttle;
  #bytes = 0;
  #storedBytes = 0;
  /** Whether a client has waited for throttled events since the last batch. */
  #isHurried = false;
  #cancelTimer: CancelTimer | undefined;

  constructor(clock: Clock, logger: DatastoreLogger | undefined) {
    this.#clock = clock;
    this.#logger = logger;
    this.#logThrottle = new Throttle(clock.monotonicMs(), 1, MINUTE_MS);
    this.#sweepThrottle = new Throttle(clock.monotonicMs(), 1, MINUTE_MS);
  }

  /** Calls `apply`, which returns its cost, if the namespace need not wait. Otherwise queues the result of `toThrottled`. */
  submit(namespace: string, apply: () => number, toThrottled: () => ThrottledEvent): void {
    const account = this.#accountOf(namespace);
    if (account.lanes.size === 0 && this.#hasCredit(account)) this.#charge(account, apply());
    else this.#throttle(namespace, account, toThrottled());
  }

  /** Drops the throttled event of a key, if any. Call when a newer event of the key bypasses the queue. */
  discard(namespace: string, { kind, name }: ItemKey): void {
    const account = this.#backlogged.get(namespace);
    const lane = account?.lanes.get(kind);
    const entry = lane?.byName.get(name);
    if (account === undefined || lane === undefined || entry === undefined) return;
    lane.byName.delete(name);
    lane.deliveryOrder.delete(entry);
    this.#count(account, entry.event, -1);
    if (lane.byName.size === 0) account.lanes.delete(kind);
    if (account.lanes.size === 0) this.#backlogged.delete(namespace);
    if (this.#backlogged.size > 0) return;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Removes and yields the throttled events of a kind, in delivery order, regardless of the rate. */
  *drain(kind: DatastoreKind): Generator<ThrottledEvent> {
    for (const [namespace, { lanes }] of this.#backlogged)
      for (const { event } of lanes.get(kind)?.deliveryOrder ?? []) {
        this.discard(namespace, event.key);
        yield event;
      }
  }

  /** Yields the keys of a kind's throttled events, or only of its deletions. */
  *keys(kind: DatastoreKind, only?: "deletions"): Generator<ItemKey> {
    for (const { lanes } of this.#backlogged.values())
      for (const { event } of lanes.get(kind)?.deliveryOrder ?? [])
        if (only === undefined || event.isDeletion) yield event.key;
  }

  backlogs(): Backlog[] {
    const backlogs: Backlog[] = [];
    for (const [namespace, { lanes }] of this.#backlogged)
      for (const [kind, { byName }] of lanes)
        for (const { revision, sinceMs } of byName.values().take(1))
          backlogs.push({ kind, namespace, events: byName.size, revision, ageMs: this.#clock.monotonicMs() - sinceMs });
    return backlogs;
  }

  /** Applies the deadline to every event in the next batch, because a client waits for the throttled events. */
  hurry(): void {
    this.#isHurried = this.#backlogged.size > 0;
  }

  #accountOf(namespace: string): Account {
    const nowMs = this.#clock.monotonicMs();
    if (this.#sweepThrottle.take(nowMs) === 0)
      for (const [name, account] of this.#accounts)
        if (name !== namespace && account.lanes.size === 0 && this.#hasCredit(account)) this.#accounts.delete(name);
    return getOrInsert(this.#accounts, namespace, () => {
      const throttle = new Throttle(nowMs, BURST_COST, 1000 / COST_PER_SECOND, BURST_COST);
      return { throttle, lanes: new Map(), bytes: 0 };
    });
  }

  #hasCredit({ throttle }: Account): boolean {
    return throttle.reserve(this.#clock.monotonicMs(), 0) === 0;
  }

  #charge({ throttle }: Account, cost: number): void {
    throttle.reserve(this.#clock.monotonicMs(), Math.ceil(cost));
  }

  /** Adds the sizes of an event to the totals, or subtracts them. */
  #count(account: Account, event: ThrottledEvent, sign: 1 | -1): void {
    const bytes = event.bytes + ENTRY_BYTES;
    account.bytes += sign * bytes;
    this.#bytes += sign * bytes;
    this.#storedBytes += sign * (event.storedBytes ?? 0);
  }

  #throttle(namespace: string, account: Account, event: ThrottledEvent): void {
    const { key, revision, isDeletion } = event;
    const nowMs = this.#clock.monotonicMs();
    const lane: Lane = account.lanes.get(key.kind) ?? {
      byName: new Map(),
      deliveryOrder: new Set(),
      deliveredAtMs: nowMs,
      due: 0,
    };
    const replaced = lane.byName.get(key.name);
    const entry = replaced ?? { event, revision, sinceMs: nowMs, isPlacedByDeletion: false };
    if (replaced !== undefined) this.#count(account, replaced.event, -1);
    this.#count(account, event, 1);
    entry.event = event;
    // An entry moves back only once, so that alternately deleting and creating a key cannot delay it forever.
    if (isDeletion && !entry.isPlacedByDeletion) lane.deliveryOrder.delete(entry);
    entry.isPlacedByDeletion ||= isDeletion;
    lane.byName.set(key.name, entry);
    lane.deliveryOrder.add(entry);
    account.lanes.set(key.kind, lane);
    this.#backlogged.set(namespace, account);
    this.#cancelTimer ??= this.#clock.after(DELIVERY_INTERVAL_MS, () => this.#deliverDue());
    while (this.#bytes > MAX_THROTTLED_BYTES) this.#deliverNext(...this.#largest());
  }

  #deliverDue(): void {
    this.#cancelTimer = this.#clock.after(DELIVERY_INTERVAL_MS, () => this.#deliverDue());
    if (this.#logThrottle.take(this.#clock.monotonicMs()) === 0) {
      const [namespace, { lanes }] = this.#largest();
      const heldUpdates = lanes.values().reduce((sum, { byName }) => sum + byName.size, 0);
      this.#logger?.warn("Delaying the updates of a namespace that exceeds its write rate", { namespace, heldUpdates });
    }
    const isHurried = this.#isHurried || this.#storedBytes > MAX_DEFERRED_BYTES;
    for (const { lanes } of this.#backlogged.values())
      for (const lane of lanes.values()) lane.due = countDue(lane, this.#clock.monotonicMs(), isHurried);
    this.#isHurried = false;
    const endMs = this.#clock.monotonicMs() + MAX_BATCH_MS;
    const turns = [...this.#backlogged];
    for (const [namespace, account] of turns) {
      const startMs = this.#clock.monotonicMs();
      if (startMs >= endMs) return;
      this.#backlogged.delete(namespace);
      this.#backlogged.set(namespace, account);
      const untilMs = Math.min(startMs + MAX_TURN_MS, endMs);
      this.#takeTurn(namespace, account, untilMs);
      const wasCutShort = account.lanes.size > 0 && this.#clock.monotonicMs() >= untilMs;
      if (wasCutShort) turns.push([namespace, account]);
    }
  }

  /** Delivers the events that a namespace's deadlines require and those that its credit allows, until `untilMs`. */
  #takeTurn(namespace: string, account: Account, untilMs: number): void {
    const hasTime = (): boolean => this.#clock.monotonicMs() < untilMs;
    // Iterate over a copy, because a delivery moves its lane to the end of the map.
    const lanes = [...account.lanes];
    for (const [kind, lane] of lanes) {
      while (lane.due > 0) {
        lane.due--;
        // A namespace in debt is not charged more, or its debt would delay it long after its flood.
        const isCharged = this.#hasCredit(account);
        const cost = this.#deliverFirst(namespace, account, kind);
        if (isCharged) this.#charge(account, cost);
        if (!hasTime()) return;
      }
    }
    while (account.lanes.size > 0 && this.#hasCredit(account) && hasTime())
      this.#charge(account, this.#deliverNext(namespace, account));
  }

  /** Delivers the first event of the kind whose turn it is, and returns its cost. */
  #deliverNext(namespace: string, account: Account): number {
    const kind = must(account.lanes.keys().next().value, "a kind");
    return this.#deliverFirst(namespace, account, kind);
  }

  /** Delivers the first event of a kind, gives the kind the last turn, and returns the event's cost. */
  #deliverFirst(namespace: string, { lanes }: Account, kind: DatastoreKind): number {
    const lane = must(lanes.get(kind), "a lane");
    lane.deliveredAtMs = this.#clock.monotonicMs();
    const { event } = must(lane.deliveryOrder.values().next().value, "a throttled event");
    lanes.delete(kind);
    lanes.set(kind, lane);
    this.discard(namespace, event.key);
    return event.deliver();
  }

  #largest(): [namespace: string, account: Account] {
    return this.#backlogged.entries().reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
  }
}

/**
 * Returns how many events a lane must deliver now, at the lowest even pace that meets the deadline of each. For
 * example, if the 20th event is due 5 s after the lane's last delivery and 1 s of that has passed, 4 events are due.
 */
function countDue({ deliveryOrder, deliveredAtMs }: Lane, nowMs: number, isHurried: boolean): number {
  let due = 0;
  let place = 0;
  for (const { event, sinceMs } of deliveryOrder) {
    place++;
    if (event.isBulkData && !isHurried) continue;
    const deadlineMs = sinceMs + MAX_THROTTLE_MS;
    const elapsedShare = nowMs >= deadlineMs ? 1 : (nowMs - deliveredAtMs) / (deadlineMs - deliveredAtMs);
    due = Math.max(due, Math.floor(place * elapsedShare));
  }
  return due;
}
