import { EventEmitter } from "node:events";
import { isDeepStrictEqual } from "node:util";
import pLimit from "p-limit";
import { must } from "@bulrush/base";
import { DataplaneState } from "@bulrush/calc";
import type {
  DataplaneConfig,
  DataplaneEvents,
  DataplaneHandle,
  DataplaneInputs,
  HostReport,
  Resolution,
} from "@bulrush/dataplane";
import type { Update } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import type { FlowText } from "@bulrush/verdict";
import { endpointReports } from "../report/endpoint-report.ts";
import { type ExplainedHost, explainOnHost, type HostExplanation } from "../report/explain-on-host.ts";
import { replay } from "../graph/replay.ts";
import { type ReviewProblems, StatusMerger } from "./status-merger.ts";

/**
 * Starts a dataplane in this process's network namespace. The dataplane is idle until it receives its first message.
 */
export type StartDataplane = (settings: DataplaneConfig, events: DataplaneEvents) => Promise<DataplaneHandle>;

const REPLAY_BATCH_SIZE = 500;

/** A started dataplane and its unique ID. */
interface DataplaneInstance {
  readonly id: number;
  readonly handle: DataplaneHandle;
}

/**
 * A dataplane that applies new settings at run time by replacing its underlying instance.
 *
 * ```
 *  send ──> DataplaneState ──> active instance ──> kernel (rules remain when the instance stops)
 *                 │                                  ^
 *                 └─ replay ──> replacement ─────────┘ adopts the rules and writes the difference in one batch
 * ```
 *
 * Replay needs a second copy of the desired state in memory; its strings are shared with the graph.
 *
 * Invariants: `#state` has the messages sent to `#active`. Apart from logs and flows, only the events of `#active`
 * and a fatal error of `#replacement` are forwarded. All other instances are stopped. `#active` has `#inputs`.
 */
export class LiveDataplane implements DataplaneHandle {
  /** Emits each batch that was applied to {@link state}, and `reset` when a rebuilt graph starts from an empty state. */
  readonly changes: EventEmitter<{ batch: [readonly ToDataplane[]]; reset: [] }> = new EventEmitter();
  readonly #start: StartDataplane;
  readonly #events: DataplaneEvents;
  readonly #statuses: StatusMerger;
  #state = new DataplaneState();
  /**
   * The active dataplane instance, initially a no-op placeholder. The placeholder shares ID 0 with the first real
   * instance, so that events are forwarded while that instance starts.
   */
  #active: DataplaneInstance = { id: 0, handle: NOOP_HANDLE };
  /**
   * A standby dataplane instance. It takes over from the active instance when a rebuilt calculation graph sends its
   * first message.
   */
  #replacement: DataplaneInstance | undefined;
  #nextId = 0;
  /** The settings of the most recently started instance. */
  #settings: DataplaneConfig | undefined;
  readonly #queue = pLimit(1);
  /** Number of queued or running operations. */
  #pendingOperations = 0;
  /** An instance that is stopped before this settles would discard the messages. */
  #lastSend: Promise<void> | undefined;
  #inputs: Partial<DataplaneInputs> = {};
  #mark: number | undefined;
  #stopped = false;

  private constructor(start: StartDataplane, events: DataplaneEvents, review: ReviewProblems) {
    this.#statuses = new StatusMerger(events, review);
    this.#start = start;
    this.#events = events;
  }

  /** Creates a LiveDataplane and starts its initial dataplane instance. Rejects if that instance fails to start. */
  static async start(
    start: StartDataplane,
    settings: DataplaneConfig,
    events: DataplaneEvents,
    review: ReviewProblems = (problems) => problems,
  ): Promise<LiveDataplane> {
    const live = new LiveDataplane(start, events, review);
    live.#active = await live.#startNext(settings);
    return live;
  }

  /** Returns the number of local endpoints, policies and IP sets in the desired state. */
  sizes(): { readonly endpoints: number; readonly policies: number; readonly ipSets: number } {
    const { hostEndpoints, ipSets, policies, workloadEndpoints } = this.#state;
    return { endpoints: workloadEndpoints.size + hostEndpoints.size, policies: policies.size, ipSets: ipSets.size };
  }

  /** Reports the current status again, because the review of its problems may have changed. */
  republishStatus(): void {
    this.#statuses.republish();
  }

  /** Returns the dataplane's phase, its protection problems, and the policies and status of each local endpoint. */
  report(): HostReport {
    const summary = this.#statuses.summary();
    const problems = [...summary.problems, ...(summary.notices ?? [])];
    const endpoints = endpointReports(this.#state, (endpoint) => this.#statuses.endpointStatus(endpoint), problems);
    return { ...summary, endpoints };
  }

  /** Evaluates a flow against the desired state. See {@link explainOnHost}. */
  explain(
    text: FlowText,
    lookups: ExplainedHost["lookups"],
    rejected: ExplainedHost["rejected"] = { list: () => [], byDataplane: [] },
    pending: readonly Update[] = [],
    resolutions: readonly Resolution[] = [],
  ): HostExplanation {
    const settings = must(this.#settings, "the settings of a started dataplane");
    const report = this.#statuses.summary();
    const primaryNameOf = (id: string): string | undefined =>
      this.#statuses.endpointStatus(`host/${id}`)?.discoveredInterface;
    const state = this.#state;
    return explainOnHost(text, { state, settings, report, primaryNameOf, lookups, rejected, pending, resolutions });
  }

  resolutions(): Promise<readonly Resolution[]> {
    return this.#active.handle.resolutions?.() ?? Promise.resolve([]);
  }

  cpuTimeMs(): Promise<number> {
    return this.#active.handle.cpuTimeMs?.() ?? Promise.resolve(0);
  }

  /** The desired state. Callers must not modify it. */
  get state(): DataplaneState {
    return this.#state;
  }

  async send(messages: readonly ToDataplane[]): Promise<void> {
    await this.#enqueue(async () => {
      // An empty batch of messages is a liveness probe of the active dataplane. It must not trigger the switch to a
      // standby instance.
      if (this.#replacement !== undefined && messages.length > 0) {
        const next = this.#replacement;
        this.#replacement = undefined;
        this.#state = new DataplaneState();
        this.changes.emit("reset");
        await this.#activate(next);
      }
      try {
        for (const message of messages) this.#state.apply(message);
      } catch (error) {
        // Inconsistent messages indicate a bug in the calculation graph. Call `onFatal` as well as throwing, because
        // the caller ignores a rejected promise.
        this.#events.onFatal?.(error as Error);
        throw error;
      }
      // The queue does not wait, so that the following mark reaches the worker while it is still awake.
      this.#lastSend = this.#active.handle.send(messages);
      if (messages.length > 0) this.changes.emit("batch", messages);
    });
    await this.#lastSend;
  }

  mark(sequence: number): void {
    this.#mark = sequence;
    if (this.#pendingOperations === 0) this.#active.handle.mark(sequence);
    else void this.#enqueue(() => Promise.resolve(this.#active.handle.mark(sequence))).catch(() => {});
  }

  /** Passes on the inputs that have changed, and keeps all of them for the next instance. */
  setInputs(inputs: Partial<DataplaneInputs>): void {
    const known: Readonly<Record<string, unknown>> = this.#inputs;
    const changed = Object.entries(inputs).filter(([name, value]) => !isDeepStrictEqual(value, known[name]));
    if (changed.length === 0) return;
    this.#inputs = { ...this.#inputs, ...inputs };
    this.#active.handle.setInputs?.(Object.fromEntries(changed));
  }

  /**
   * Applies new settings by starting a new dataplane instance and replaying the desired state into it. `onApplied` and
   * `onStatus` report when the kernel is updated. If {@link prepareReplacement} has created a standby instance, the
   * settings apply to the standby instead. Rejects and keeps the current instance if the new one fails to start.
   */
  reconfigure(settings: DataplaneConfig): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#stopped) return;
      if (this.#replacement !== undefined) return this.#startReplacement(settings);
      await this.#activate(await this.#startNext(settings));
      const messages = [...replay(this.#state)];
      while (messages.length > 0) await this.#active.handle.send(messages.splice(0, REPLAY_BATCH_SIZE));
      if (this.#mark !== undefined) this.#active.handle.mark(this.#mark);
    });
  }

  /**
   * Starts a standby dataplane for a rebuilt graph, which resends the full state. The current dataplane stays active
   * until the next non-empty send. Rejects if the standby fails to start.
   */
  prepareReplacement(settings: DataplaneConfig): Promise<void> {
    return this.#enqueue(async () => {
      if (!this.#stopped) await this.#startReplacement(settings);
    });
  }

  /**
   * Starts a dataplane instance with new settings, to take over from the active instance later. Stops any earlier
   * instance that is still waiting to take over.
   */
  async #startReplacement(settings: DataplaneConfig): Promise<void> {
    const next = await this.#startNext(settings);
    const unused = this.#replacement;
    this.#replacement = next;
    await unused?.handle.stop();
  }

  async #startNext(settings: DataplaneConfig): Promise<DataplaneInstance> {
    const id = this.#nextId++;
    this.#settings = settings;
    return { id, handle: await this.#start(settings, this.#eventsOf(id)) };
  }

  /**
   * Activates the dataplane instance `next` and stops the previous instance. `next` is idle until it receives its first
   * message, so the two never write to the kernel at the same time.
   */
  async #activate(next: DataplaneInstance): Promise<void> {
    await Promise.allSettled([this.#lastSend]);
    const previous = this.#active.handle;
    this.#statuses.onInstanceReplaced();
    this.#active = next;
    next.handle.setInputs?.(this.#inputs);
    await previous.stop();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#queue(() => {});
    await Promise.allSettled([this.#lastSend]);
    await this.#replacement?.handle.stop();
    await this.#active.handle.stop();
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    this.#pendingOperations++;
    return this.#queue(() => work().finally(() => this.#pendingOperations--));
  }

  #eventsOf(id: number): DataplaneEvents {
    const { onApplied, onFatal, onFlows, onLog } = this.#events;
    return {
      onFlows: (batch) => onFlows?.(batch),
      onStatus: (status) => {
        if (id === this.#active.id) this.#statuses.onStatus(status);
      },
      onApplied: (sequence) => {
        if (id === this.#active.id) onApplied?.(sequence);
      },
      onMessage: (message) => {
        if (id === this.#active.id) this.#statuses.onMessage(message);
      },
      onLog: (level, message, fields) => onLog?.(level, message, fields),
      onFatal: (error) => {
        if (id === this.#active.id || id === this.#replacement?.id) onFatal?.(error);
      },
    };
  }
}

/** Placeholder handle that is used until the first dataplane has started. */
const NOOP_HANDLE: DataplaneHandle = {
  send: () => Promise.resolve(),
  mark: () => {},
  stop: () => Promise.resolve(),
};
