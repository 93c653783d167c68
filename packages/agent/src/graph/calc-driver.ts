import pLimit from "p-limit";
import {
  type AddressOwner,
  CalcGraph,
  type CalcGraphConfig,
  type CalcGraphOptions,
  type CalcMessage,
  ownerOfAddresses,
  type Rejection,
} from "@bulrush/calc";
import { type CancelTimer, type Clock, putRecent, Throttle } from "@bulrush/base";
import type { DataplaneHandle } from "@bulrush/dataplane";
import type { SyncStatus, Update } from "@bulrush/model";
import {
  type AddressNotice,
  type ConfigUpdate,
  type Encapsulation,
  type Sandbox,
  type ToDataplane,
} from "@bulrush/proto";
import type { SourceCallbacks } from "../source/source.ts";
import type { StateStore } from "../state/state-store.ts";
import { RollbackTimer } from "./rollback-timer.ts";
import { SnapshotBuffer } from "./snapshot-buffer.ts";

/** After a burst, the graph is flushed once per interval, so that updates coalesce under load. */
const FLUSH_BURST = 10;
const FLUSH_INTERVAL_MS = 10;
/**
 * A namespace's rejected policies are restored in steps of about this many IP sets. The kernel searches a list for each
 * set's name, so thousands of new sets in one transaction would delay every other change by seconds.
 */
const RESTORED_SETS_PER_STEP = 200;
/** Longer than the interval at which a busy dataplane applies changes, so that it does not merge the steps. */
const RESTORE_INTERVAL_MS = 250;
/** Maximum number of changed addresses that wait for a flush. Beyond it, the flows of the oldest are left to expire. */
const MAX_PENDING_ADDRESSES = 262_144;

/** The configuration and dataplane for a new calculation graph, chosen once the datastore's contents are known. */
export interface GraphSetup {
  readonly graph: Partial<CalcGraphConfig>;
  /**
   * Returns the update to pass to the calculation graph. An update that this node's settings forbid, such as an
   * endpoint that requests source IP spoofing, is replaced.
   */
  readonly filter: (update: Update) => Update;
  /** Receives the graph's output. The caller is responsible for stopping the dataplane. */
  readonly dataplane: Pick<DataplaneHandle, "send" | "mark">;
}

export interface CalcDriverEvents {
  /** Called after the graph has processed a batch of updates. */
  onProcessed?(updates: readonly Update[], durationMs: number): void;
  /** Called with the messages of each graph flush, before they are sent to the dataplane. */
  onFlushed?(messages: readonly ToDataplane[]): void;
  /** Called with the updates that revert unconfirmed changes at their deadline. */
  onReverted?(updates: readonly Update[]): void;
  onStatus?(status: SyncStatus): void;
  /** Called when the graph has the full datastore contents, just before its first flush. */
  onRunning?(): void;
  /** Called when the settings in the datastore change. */
  onConfig(message: ConfigUpdate): void;
  onEncapsulation(message: Encapsulation): void;
  /** Called when the datastore's ready flag is cleared. The graph gets no further updates until `rebuild` or `reset`. */
  onDatastoreNotReady(): void;
}

export interface CalcDriverOptions {
  readonly hostname: string;
  readonly clock: Clock;
  /**
   * Prepares a new calculation graph from the full datastore contents. Called when the datastore is first in sync, and
   * also by `beginFromSavedState` and `rebuild`. If it returns undefined, it is called again after each update. Must
   * not throw.
   */
  readonly begin: (contents: Iterable<Update>) => Promise<GraphSetup | undefined>;
  /** Saves updates to disk after they have passed through `GraphSetup.filter`. */
  readonly store?: Pick<StateStore, "append" | "begin"> | undefined;
  readonly events: CalcDriverEvents;
  /** Graph factory that tests can override. Defaults to creating a `CalcGraph`. */
  readonly createGraph?: (options: CalcGraphOptions) => CalcGraph;
}

const FEED_BATCH_SIZE = 1000;

interface Collecting {
  readonly phase: "collecting";
  readonly buffer: SnapshotBuffer;
  /** True if the buffered updates equal the state saved on disk, so that they need not be saved again. */
  isSaved: boolean;
  /**
   * True once the buffered updates cover the whole datastore. From then on, each update triggers another attempt to
   * start the calculation graph.
   */
  isComplete: boolean;
  /** The graph whose rules the kernel still has. Its only further input is the end of an unconfirmed change. */
  readonly previous?: Running | undefined;
}

interface Running {
  readonly phase: "running";
  readonly graph: CalcGraph;
  readonly setup: GraphSetup;
  readonly throttle: Throttle;
  /** True if the graph has received input since its last flush. */
  isDirty: boolean;
  /** True if the latest sequence number from Typha has been passed to the dataplane. */
  isMarked: boolean;
  /** True once the datastore has stopped being ready. The graph then keeps the last ready state. */
  isFrozen: boolean;
}

/**
 * Feeds this host's calculation graph with validated updates, and flushes it to the dataplane.
 *
 * ```
 *             in sync or beginFromSavedState, and begin() succeeds
 *  collecting ─────────────────────────────────────────────> running
 *             <─────────────── rebuild, reset ──────────────
 * ```
 *
 * In the `collecting` state, updates are only stored. The graph cannot be built yet, because some of its settings come
 * from the datastore. While the dataplane is busy, the graph coalesces updates, so no queue grows.
 *
 * Invariant: `#out` is empty except during a flush. A Typha sequence number is passed to the dataplane only after all
 * messages for the updates up to that number.
 */
export class CalcDriver implements SourceCallbacks {
  readonly #options: CalcDriverOptions;
  readonly #queue = pLimit(1);
  readonly #out: ToDataplane[] = [];
  readonly #rollbacks: RollbackTimer;
  /** The last notice of each address since the last flush. It is kept here so that it outlives a discarded graph. */
  readonly #addressNotices = new Map<string, AddressNotice>();
  #state: Collecting | Running | { readonly phase: "stopped" };
  /** The newest fully loaded calculation graph. It keeps answering queries while a new graph is being built. */
  #graph: CalcGraph | undefined;
  #status: SyncStatus = "wait-for-ready";
  #sequence: number | undefined;
  #sandboxes: readonly Sandbox[] = [];
  /**
   * What the restored state had for each workload that the source has added, changed or deleted before the first graph,
   * by key path. Their addresses may have connections that the previous run admitted for another owner.
   */
  #superseded: Map<string, AddressOwner> | undefined;
  /** The latest cluster counts. Saving their changes would make every node write to its disk at each broadcast. */
  #counts: Update | undefined;
  #sending = false;
  #cancelTick: CancelTimer | undefined;
  #cancelRestore: CancelTimer | undefined;

  constructor(options: CalcDriverOptions) {
    this.#options = options;
    // A failure ends the process, and the next one reverts the change. Ignoring it would keep an expired change enforced.
    this.#rollbacks = new RollbackTimer(options.clock, () => void this.#queue(() => this.#revertDue()));
    this.#state = { phase: "collecting", buffer: new SnapshotBuffer(), isSaved: false, isComplete: false };
  }

  get status(): SyncStatus {
    return this.#status;
  }

  /** True while the dataplane enforces an earlier graph, or one that gets no updates because the datastore is not ready. */
  get isBehindSource(): boolean {
    const enforced = this.#enforced();
    return enforced !== undefined && (enforced !== this.#state || enforced.isFrozen);
  }

  /** True once the first calculation graph has received the full datastore contents. */
  get running(): boolean {
    return this.#graph !== undefined;
  }

  /** Cluster-wide resource counts, or undefined until the graph is running. */
  get stats(): CalcGraph["stats"] | undefined {
    return this.#graph?.stats;
  }

  /** True while the graph enforces a change that it must revert at a deadline. */
  get hasUnconfirmedChanges(): boolean {
    return this.#rollbacks.hasPending;
  }

  rejections(): readonly Rejection[] {
    return this.#graph?.rejections() ?? [];
  }

  /** The lookups in the current graph that an explanation needs. */
  get lookups(): Pick<CalcGraph, "describeIpSet" | "isScoped" | "itemsAt"> & {
    readonly replacedByStaged: ReadonlySet<string>;
  } {
    return {
      describeIpSet: (id) => this.#graph?.describeIpSet(id),
      isScoped: this.#graph?.isScoped ?? false,
      itemsAt: (address, kind) => this.#graph?.itemsAt(address, kind) ?? [],
      replacedByStaged: this.#graph?.replacedByStaged() ?? new Set(),
    };
  }

  /** The number of datastore keys that are buffered until the calculation graph is built. */
  get collected(): number {
    return this.#state.phase === "collecting" ? this.#state.buffer.size : 0;
  }

  /**
   * Processes the state saved on disk like ordinary datastore updates. Call it before connecting to Typha or the
   * datastore.
   */
  restore(updates: readonly Update[]): void {
    if (this.#state.phase !== "collecting") return;
    this.#state.buffer.add(updates);
    this.#state.isSaved = true;
    this.#superseded = new Map();
  }

  /**
   * Starts the calculation graph from the saved state, without waiting for Typha or the datastore. Does nothing if the
   * graph is running.
   */
  beginFromSavedState(): Promise<void> {
    return this.#queue(() => this.#begin());
  }

  /**
   * Builds a new calculation graph from the datastore contents that `read` supplies. If `read` fails, returns false and
   * keeps the old graph.
   */
  rebuild(read: (onUpdates: (updates: readonly Update[]) => void) => Promise<boolean>): Promise<boolean> {
    return this.#queue(async () => {
      const buffer = new SnapshotBuffer();
      const isRead = await read((updates) => buffer.add(updates));
      if (!isRead || this.#state.phase !== "running") return false;
      if (this.#counts !== undefined) buffer.add([this.#counts]);
      this.#state = { phase: "collecting", buffer, isSaved: true, isComplete: true, previous: this.#state };
      await this.#begin();
      return true;
    });
  }

  /**
   * Discards the calculation graph. Once the full datastore contents have arrived again, a new graph is built and the
   * contents are saved. The kernel keeps its rules.
   */
  reset(): Promise<void> {
    return this.#queue(() => {
      const previous = this.#enforced();
      if (this.#state.phase !== "stopped")
        this.#state = {
          phase: "collecting",
          buffer: new SnapshotBuffer(),
          isSaved: false,
          isComplete: false,
          previous,
        };
      this.#status = "resync";
      return Promise.resolve();
    });
  }

  onUpdates(updates: readonly Update[]): Promise<void> {
    return this.#queue(async () => {
      const state = this.#state;
      if (state.phase === "stopped") return;
      if (state.phase === "collecting") {
        for (const { key, path } of updates) {
          if (key.type !== "WorkloadEndpoint" || this.#superseded?.has(path) !== false) continue;
          this.#superseded.set(path, ownerOfAddresses({ path, value: state.buffer.get(path)?.value }));
        }
        state.buffer.add(updates);
        state.isSaved = false;
        if (this.running) this.#reportDeletions(updates);
        if (state.isComplete) await this.#begin();
        return;
      }
      const readyFlag = updates.findLast(({ key }) => key.type === "ReadyFlag");
      if (state.isFrozen || (readyFlag !== undefined && readyFlag.value !== true))
        return this.#withhold(state, updates);
      const accepted = this.#feed(state.graph, state.setup, updates);
      this.#counts = accepted.findLast(({ key }) => key.type === "ClusterCounts") ?? this.#counts;
      this.#options.store?.append(accepted.filter((update) => update !== this.#counts || update.type !== "updated"));
      state.isDirty = true;
      this.#maybeFlush();
    });
  }

  onAddressNotices(notices: readonly AddressNotice[]): void {
    for (const notice of notices) putRecent(this.#addressNotices, notice.address, notice, MAX_PENDING_ADDRESSES);
    if (this.#state.phase === "running") this.#state.isDirty = true;
    this.#maybeFlush();
  }

  onStatusUpdated(status: SyncStatus): Promise<void> {
    return this.#queue(async () => {
      const state = this.#state;
      if (state.phase === "stopped") return;
      this.#status = status;
      this.#options.events.onStatus?.(status);
      if (state.phase === "running") {
        state.graph.onStatusUpdated(status);
        state.isDirty = true;
        this.#maybeFlush();
      } else if (status === "in-sync") await this.#begin();
    });
  }

  /** True once the source has sent a sequence number. Some sources never do. */
  get hasSequence(): boolean {
    return this.#sequence !== undefined;
  }

  onSequence(sequence: number): void {
    this.#sequence = sequence;
    const state = this.#state;
    if (state.phase !== "running") return;
    // After a reconnect, another Typha may reuse a sequence number and needs its own acknowledgment.
    state.isMarked = false;
    if (!state.isDirty) this.#sendMark(state);
  }

  /** Replaces the host's pod sandboxes, for this calculation graph and any later one. */
  setSandboxes(sandboxes: readonly Sandbox[]): void {
    this.#sandboxes = sandboxes;
    if (this.#state.phase !== "running") return;
    this.#state.graph.setSandboxes(sandboxes);
    this.#state.isDirty = true;
    this.#maybeFlush();
  }

  stop(): void {
    this.#state = { phase: "stopped" };
    this.#cancelTick?.();
    this.#cancelRestore?.();
    this.#rollbacks.clear();
  }

  /** Saves updates for the next graph without applying them. A datastore that is not ready may lack policies. */
  #withhold(state: Running, updates: readonly Update[]): void {
    this.#options.store?.append(updates.map(state.setup.filter));
    this.#reportDeletions(updates);
    if (state.isFrozen) return;
    state.isFrozen = true;
    this.#options.events.onDatastoreNotReady();
  }

  /** The next graph starts from the remaining keys, so observers would otherwise never see these deletions. */
  #reportDeletions(updates: readonly Update[]): void {
    const deletions = updates.filter(({ value }) => value === undefined);
    this.#options.events.onProcessed?.(deletions, 0);
  }

  #enforced(): Running | undefined {
    const state = this.#state;
    if (state.phase === "stopped") return undefined;
    return state.phase === "running" ? state : state.previous;
  }

  #revertDue(): void {
    const state = this.#state;
    const enforced = this.#enforced();
    if (enforced === undefined) return;
    const due = this.#rollbacks.takeDue();
    if (due.length === 0) return;
    // A buffered update may have confirmed the change or moved its deadline.
    const newest = due.map((update) => (state.phase === "collecting" && state.buffer.get(update.path)) || update);
    const inEffect = this.#rollbacks.resolve(newest);
    const isReverted = (update: Update, i: number): boolean => update === due[i] || update !== newest[i];
    this.#options.events.onReverted?.(inEffect.filter(isReverted));
    enforced.graph.onUpdates(inEffect);
    enforced.isDirty = true;
    if (state === enforced) return this.#maybeFlush();
    // A deferred flush could reach the dataplane that `begin` prepares for the next graph.
    enforced.graph.flush(0);
    this.#sendFlushed(enforced);
  }

  async #begin(): Promise<void> {
    const { begin, clock, events, hostname, store, createGraph = (options) => new CalcGraph(options) } = this.#options;
    const state = this.#state;
    if (state.phase !== "collecting") return;
    state.isComplete = true;
    const setup = await begin(state.buffer.values());
    if (setup === undefined || this.#state !== state) return;
    const graph = createGraph({
      hostname,
      config: setup.graph,
      sink: (message) => this.#onMessage(message),
    });
    if (!state.isSaved) this.#counts = undefined;
    const base = state.isSaved ? undefined : store?.begin();
    this.#rollbacks.clear();
    graph.onStatusUpdated("resync");
    for (const slice of state.buffer.drain(FEED_BATCH_SIZE)) {
      const accepted = this.#feed(graph, setup, slice);
      await base?.write(accepted);
      // Feeding a large cluster to the graph takes seconds, so yield to timers and sockets.
      await new Promise<void>((resolve) => setImmediate(resolve));
      if (this.#state !== state) return;
    }
    graph.setSandboxes(this.#sandboxes);
    graph.inheritAddressOwners(this.#superseded?.values() ?? this.#graph?.addressOwners() ?? []);
    this.#superseded = undefined;
    graph.onStatusUpdated("in-sync");
    void base?.done();
    const throttle = new Throttle(clock.monotonicMs(), FLUSH_BURST, FLUSH_INTERVAL_MS);
    this.#graph = graph;
    const flags = { isDirty: true, isMarked: false, isFrozen: false };
    this.#state = { phase: "running", graph, setup, throttle, ...flags };
    events.onRunning?.();
    this.#maybeFlush();
  }

  /**
   * Passes updates to the calculation graph, after replacing any that this node's settings forbid. Returns the updates
   * to save, which keep both versions of a policy with an unconfirmed change.
   */
  #feed(graph: CalcGraph, { filter }: GraphSetup, updates: readonly Update[]): readonly Update[] {
    const { clock, events } = this.#options;
    const startMs = clock.monotonicMs();
    const accepted = updates.map(filter);
    graph.onUpdates(this.#rollbacks.resolve(accepted));
    events.onProcessed?.(updates, clock.monotonicMs() - startMs);
    return accepted;
  }

  #maybeFlush(): void {
    const state = this.#state;
    if (state.phase !== "running" || this.#sending || !state.isDirty) return;
    const { clock } = this.#options;
    const waitMs = state.throttle.take(clock.monotonicMs());
    if (waitMs === 0) return this.#flush(state);
    this.#cancelTick ??= clock.after(waitMs, () => {
      this.#cancelTick = undefined;
      this.#maybeFlush();
    });
  }

  #flush(state: Running): void {
    state.isDirty = false;
    if (this.#addressNotices.size > 0 && !state.isFrozen) {
      state.graph.onAddressNotices([...this.#addressNotices.values()]);
      this.#addressNotices.clear();
    }
    state.graph.flush(this.#cancelRestore === undefined ? RESTORED_SETS_PER_STEP : 0);
    if (state.graph.isRestoring)
      this.#cancelRestore ??= this.#options.clock.after(RESTORE_INTERVAL_MS, () => {
        this.#cancelRestore = undefined;
        if (this.#state.phase === "running") this.#state.isDirty = true;
        this.#maybeFlush();
      });
    this.#sendFlushed(state);
    this.#sendMark(state);
  }

  #sendFlushed(state: Running): void {
    const messages = this.#out.splice(0);
    this.#options.events.onFlushed?.(messages);
    if (messages.length > 0) {
      this.#sending = true;
      const resume = (): void => {
        this.#sending = false;
        this.#maybeFlush();
      };
      // Resume flushing even if the send fails, because the dataplane reports its own failures.
      state.setup.dataplane.send(messages).then(resume, resume);
    }
  }

  #sendMark(state: Running): void {
    if (state.isMarked || state.isFrozen || this.#sequence === undefined) return;
    state.isMarked = true;
    state.setup.dataplane.mark(this.#sequence);
  }

  #onMessage(message: CalcMessage): void {
    const { events } = this.#options;
    switch (message.msg) {
      case "DatastoreNotReady":
        // `begin` and `onUpdates` keep such a state from the graph.
        return;
      case "ConfigUpdate":
        // ConfigUpdate has only the datastore's settings. The agent merges in the local settings before the dataplane
        // sees them.
        events.onConfig(message);
        return;
      case "Encapsulation":
        events.onEncapsulation(message);
        this.#out.push(message);
        return;
      default:
        this.#out.push(message);
    }
  }
}
