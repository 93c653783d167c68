import {
  CalcGraph,
  type CalcGraphConfig,
  type CalcGraphOptions,
  type CalcMessage,
  FlushBucket,
  type IpSetDescription,
  TICK_MS,
} from "@bulrush/calc";
import type { CancelTimer, Clock } from "@bulrush/base";
import type { DataplaneHandle } from "@bulrush/dataplane";
import type { SyncStatus, Update } from "@bulrush/model";
import type { ConfigUpdate, Encapsulation, ToDataplane } from "@bulrush/proto";
import { SerialQueue } from "../serial-queue.ts";
import type { SourceCallbacks } from "../source/source.ts";
import type { StateStore } from "../state/state-store.ts";
import { StartCollector } from "./start-collector.ts";

/** What a run needs once the datastore's contents are known. */
export interface RunParts {
  readonly graph: Partial<CalcGraphConfig>;
  /** Replaces updates that this node's settings forbid. */
  readonly filter: (update: Update) => Update;
  /** The driver only sends to it; whoever started it stops it. */
  readonly dataplane: Pick<DataplaneHandle, "send" | "mark">;
}

/** What the driver needs of a graph. */
export type DrivenGraph = Pick<CalcGraph, "onUpdates" | "onStatusUpdated" | "flush" | "stats"> &
  Partial<Pick<CalcGraph, "describeIpSet">>;

export interface CalcDriverEvents {
  /** After each batch that went into the graph. */
  onProcessed?(updates: readonly Update[], tookMs: number): void;
  /** After each flush, with its messages, before they go to the dataplane. */
  onFlushed?(messages: readonly ToDataplane[]): void;
  onStatus?(status: SyncStatus): void;
  /** The graph has everything and is about to be flushed for the first time. */
  onRunning?(): void;
  /** The graph sees other settings in the datastore. */
  onConfig(message: ConfigUpdate): void;
  onEncapsulation(message: Encapsulation): void;
  /** The datastore says of itself that it is not ready any more. */
  onDatastoreNotReady(): void;
}

export interface CalcDriverOptions {
  readonly hostname: string;
  readonly clock: Clock;
  /**
   * Called at the first in-sync (or before it, by `beginFromHeld`) with everything that is there; again after each change
   * while it gives undefined (the datastore is not ready), and at `rebuild`. Must not throw.
   */
  readonly begin: (contents: Iterable<Update>) => Promise<RunParts | undefined>;
  /** The trust boundary. Every update passes through it on arrival, from the source or from saved state. */
  readonly validate: (updates: readonly Update[]) => readonly Update[];
  /** Saves the updates that pass both `validate` and the filter. */
  readonly store?: Pick<StateStore, "append" | "begin"> | undefined;
  readonly events: CalcDriverEvents;
  /** Default: the real graph. */
  readonly makeGraph?: (options: CalcGraphOptions) => DrivenGraph;
}

const FEED_SLICE = 1000;

interface Collecting {
  readonly phase: "collecting";
  readonly collector: StartCollector;
  /** The collector holds exactly the saved state, which therefore need not be rewritten. */
  isSaved: boolean;
  /** The contents are complete, so every change retries `begin`. */
  isComplete: boolean;
}

interface Running {
  readonly phase: "running";
  readonly graph: DrivenGraph;
  readonly parts: RunParts;
  readonly bucket: FlushBucket;
  /** The dataplane has received the latest sequence number. */
  isMarked: boolean;
}

/**
 * Feeds this host's calculation graph and flushes it to the dataplane.
 *
 * ```
 *             in sync or beginFromHeld, and begin() succeeds
 *  collecting ─────────────────────────────────────────────> running
 *             <────────────────── rebuild ──────────────────
 * ```
 *
 * Nothing is calculated while collecting, because the graph's settings are in the datastore too. While the dataplane is
 * busy, the graph coalesces updates, so no queue grows.
 *
 * Invariant: `#out` is empty except during a flush. A sequence number is marked only after the messages that it covers.
 */
export class CalcDriver implements SourceCallbacks {
  readonly #options: CalcDriverOptions;
  readonly #queue = new SerialQueue();
  readonly #out: ToDataplane[] = [];
  #state: Collecting | Running | { readonly phase: "stopped" };
  /** The newest complete graph. It keeps answering queries during a rebuild. */
  #graph: DrivenGraph | undefined;
  #status: SyncStatus = "wait-for-ready";
  #sequence: number | undefined;
  #sending = false;
  #cancelTick: CancelTimer | undefined;

  constructor(options: CalcDriverOptions) {
    this.#options = options;
    this.#state = { phase: "collecting", collector: new StartCollector(), isSaved: false, isComplete: false };
  }

  get status(): SyncStatus {
    return this.#status;
  }

  /** True once the first graph has the full contents. */
  get running(): boolean {
    return this.#graph !== undefined;
  }

  /** The size of the cluster; undefined before the graph runs. */
  get stats(): CalcGraph["stats"] | undefined {
    return this.#graph?.stats;
  }

  describeIpSet(id: string): IpSetDescription | undefined {
    return this.#graph?.describeIpSet?.(id);
  }

  /** The number of keys that are waiting for a graph. */
  get collected(): number {
    return this.#state.phase === "collecting" ? this.#state.collector.size : 0;
  }

  /** Adds the saved state as if the source had sent it. Call it before the source starts. */
  hold(updates: readonly Update[]): void {
    if (this.#state.phase !== "collecting") return;
    this.#state.collector.add(this.#options.validate(updates));
    this.#state.isSaved = true;
  }

  /** Starts the graph without waiting for the source. Does nothing once it is running. */
  beginFromHeld(): Promise<void> {
    return this.#queue.run(() => this.#begin());
  }

  /** Builds a new graph from `read`, which must supply the current contents. If it fails, returns false and keeps the old graph. */
  rebuild(read: (take: (updates: readonly Update[]) => void) => Promise<boolean>): Promise<boolean> {
    return this.#queue.run(async () => {
      const collector = new StartCollector();
      const isRead = await read((updates) => collector.add(this.#options.validate(updates)));
      if (!isRead || this.#state.phase !== "running") return false;
      this.#state = { phase: "collecting", collector, isSaved: true, isComplete: true };
      await this.#begin();
      return true;
    });
  }

  onUpdates(received: readonly Update[]): Promise<void> {
    return this.#queue.run(async () => {
      const state = this.#state;
      if (state.phase === "stopped") return;
      const updates = this.#options.validate(received);
      if (state.phase === "collecting") {
        state.collector.add(updates);
        state.isSaved = false;
        if (state.isComplete) await this.#begin();
        return;
      }
      const accepted = this.#feed(state.graph, state.parts, updates);
      this.#options.store?.append(accepted);
      state.bucket.onEvent();
      this.#maybeFlush();
    });
  }

  onStatusUpdated(status: SyncStatus): Promise<void> {
    return this.#queue.run(async () => {
      const state = this.#state;
      if (state.phase === "stopped") return;
      this.#status = status;
      this.#options.events.onStatus?.(status);
      if (state.phase === "running") {
        state.graph.onStatusUpdated(status);
        state.bucket.onEvent(status === "in-sync");
        this.#maybeFlush();
      } else if (status === "in-sync") await this.#begin();
    });
  }

  onSequence(sequence: number): void {
    this.#sequence = sequence;
    const state = this.#state;
    if (state.phase !== "running") return;
    // Another server may repeat a number, and needs its own acknowledgment.
    state.isMarked = false;
    if (!state.bucket.dirty) this.#sendMark(state);
  }

  stop(): void {
    this.#state = { phase: "stopped" };
    this.#cancelTick?.();
  }

  async #begin(): Promise<void> {
    const { begin, clock, events, hostname, store, makeGraph = (options) => new CalcGraph(options) } = this.#options;
    const state = this.#state;
    if (state.phase !== "collecting") return;
    state.isComplete = true;
    const parts = await begin(state.collector.values());
    if (parts === undefined || this.#state !== state) return;
    const graph = makeGraph({ hostname, config: parts.graph, sink: (message) => this.#onMessage(message) });
    const base = state.isSaved ? undefined : store?.begin();
    graph.onStatusUpdated("resync");
    for (const slice of state.collector.drain(FEED_SLICE)) {
      const accepted = this.#feed(graph, parts, slice);
      await base?.write(accepted);
      // A large cluster takes seconds, so yield to timers and sockets.
      await new Promise<void>((resolve) => setImmediate(resolve));
      if (this.#state !== state) return;
    }
    graph.onStatusUpdated("in-sync");
    void base?.done();
    const bucket = new FlushBucket(clock.monotonicMs());
    bucket.onEvent(true);
    this.#graph = graph;
    this.#state = { phase: "running", graph, parts, bucket, isMarked: false };
    events.onRunning?.();
    this.#maybeFlush();
  }

  /** Returns the updates as the graph received them. */
  #feed(graph: DrivenGraph, { filter }: RunParts, updates: readonly Update[]): readonly Update[] {
    const { clock, events } = this.#options;
    const startMs = clock.monotonicMs();
    const accepted = updates.map(filter);
    graph.onUpdates(accepted);
    events.onProcessed?.(updates, clock.monotonicMs() - startMs);
    return accepted;
  }

  #maybeFlush(): void {
    const state = this.#state;
    if (state.phase !== "running") return;
    const { clock } = this.#options;
    state.bucket.onTick(clock.monotonicMs());
    if (!this.#sending && state.bucket.takeFlush()) this.#flush(state);
    if (this.#sending || !state.bucket.dirty) return;
    this.#cancelTick ??= clock.after(TICK_MS, () => {
      this.#cancelTick = undefined;
      this.#maybeFlush();
    });
  }

  #flush(state: Running): void {
    state.graph.flush();
    const messages = this.#out.splice(0);
    this.#options.events.onFlushed?.(messages);
    if (messages.length > 0) {
      this.#sending = true;
      const resume = (): void => {
        this.#sending = false;
        this.#maybeFlush();
      };
      // The dataplane reports its own failures.
      state.parts.dataplane.send(messages).then(resume, resume);
    }
    this.#sendMark(state);
  }

  #sendMark(state: Running): void {
    if (state.isMarked || this.#sequence === undefined) return;
    state.isMarked = true;
    state.parts.dataplane.mark(this.#sequence);
  }

  #onMessage(message: CalcMessage): void {
    const { events } = this.#options;
    switch (message.msg) {
      case "DatastoreNotReady":
        events.onDatastoreNotReady();
        return;
      case "ConfigUpdate":
        // The dataplane was started with the settings of all sources; these are the datastore's alone.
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
