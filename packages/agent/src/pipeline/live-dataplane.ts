import { EventEmitter } from "node:events";
import { must } from "@bulrush/base";
import { DataplaneState, workloadIdText } from "@bulrush/calc";
import {
  explainFlow,
  FlowError,
  type FlowTargets,
  type FlowText,
  knownEnds,
  parseFlow,
  Services,
} from "@bulrush/verdict";
import type {
  DataplaneConfig,
  DataplaneCounters,
  DataplaneEvents,
  DataplaneHandle,
  DataplaneStatus,
  FromDataplane,
  HostReport,
  PodNotice,
  Protection,
  ProtectionProblem,
  Resolution,
} from "@bulrush/dataplane";
import { parseAddress } from "@bulrush/ip";
import { parseKey, type Update } from "@bulrush/model";
import { problemText, type ToDataplane } from "@bulrush/proto";
import { endpointReports, type ReportedStatus } from "../report/endpoint-report.ts";
import { explainResolved, isAllowedByName } from "../report/explain-resolved.ts";
import { externalAddresses } from "../report/standalone-report.ts";
import { type AgentVerdict, withProblems } from "../report/with-problems.ts";
import { SerialQueue } from "../serial-queue.ts";
import type { CalcDriver } from "./calc-driver.ts";
import { replay } from "./replay.ts";

/**
 * Starts a dataplane in this process's network namespace. The dataplane is idle until it receives its first message.
 */
export type StartDataplane = (settings: DataplaneConfig, events: DataplaneEvents) => Promise<DataplaneHandle>;

const REPLAY_BATCH_SIZE = 500;
const PUBLISHED_PORT_NOTE =
  "If DNAT publishes this port, as Docker does, only applyOnForward policy applies, to the container's address and port";

/** The verdict for a flow, or the reason why the flow cannot be evaluated. */
export type HostExplanation = { readonly verdict: AgentVerdict } | { readonly problem: string };

/** Returns the problems to report in place of the dataplane's own. */
type ReviewProblems = (problems: readonly ProtectionProblem[]) => readonly ProtectionProblem[];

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
 * Invariants: `#state` holds the messages sent to `#active`. Apart from logs and flows, only the events of `#active`
 * and a fatal error of `#replacement` are forwarded. All other instances are stopped. `#endpointStatuses` holds the
 * endpoint statuses that were forwarded and not yet removed.
 */
export class LiveDataplane implements DataplaneHandle {
  /** Emits each batch that was applied to {@link state}, and `reset` when a rebuilt graph starts from an empty state. */
  readonly changes: EventEmitter<{ batch: [readonly ToDataplane[]]; reset: [] }> = new EventEmitter();
  readonly #start: StartDataplane;
  readonly #events: DataplaneEvents;
  readonly #review: ReviewProblems;
  #state = new DataplaneState();
  readonly #endpointStatuses = new Map<string, FromDataplane>();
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
  /**
   * Endpoints whose status a restarted dataplane has reported. Tracked from the time that it replaces the old instance
   * until it is first in sync.
   */
  #reconfirmed: Set<string> | undefined;
  #hasReportedInSync = false;
  readonly #queue = new SerialQueue();
  /** Number of queued or running operations. */
  #pendingOperations = 0;
  /** An instance that is stopped before this settles would discard the messages. */
  #lastSend: Promise<void> | undefined;
  #isInputStale = false;
  #replacedByStaged: ReadonlySet<string> = new Set();
  #mark: number | undefined;
  #status: DataplaneStatus | undefined;
  #previousCounters: DataplaneCounters | undefined;
  #wasReady = false;
  /**
   * The pod protection status from the last dataplane instance that was ready. A newly started instance's status is
   * ignored until it has programmed the kernel.
   */
  #protection: Protection | undefined;
  /** The notices from the last dataplane instance that was ready. */
  #notices: readonly PodNotice[] = [];
  #stopped = false;

  private constructor(start: StartDataplane, events: DataplaneEvents, review: ReviewProblems) {
    this.#review = review;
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
    if (this.#status !== undefined) this.#events.onStatus?.(this.#statusOf(this.#status));
  }

  /** Returns the dataplane's phase, its protection problems, and the policies and status of each local endpoint. */
  report(): HostReport {
    const statuses = (endpoint: string): ReportedStatus | undefined => {
      const message = this.#endpointStatuses.get(endpoint);
      return message !== undefined && "status" in message ? message : undefined;
    };
    const { phase = "starting", reason = "the dataplane has not reported a status yet" } = this.#status ?? {};
    const problems = this.#review(this.#protection?.problems ?? []);
    const notices = this.#notices;
    const endpoints = endpointReports(this.#state, statuses, [...problems, ...notices]);
    return { phase, reason, problems, ...(notices.length > 0 && { notices }), endpoints };
  }

  /**
   * Evaluates a flow between a local pod and any address against the desired state. Returns a `problem` if the flow is
   * invalid or names an unknown pod. `lookups` supplies selectors and labels, `pending` has
   * the local pods without an address, and `resolutions` is the result of {@link resolutions}.
   */
  explain(
    text: FlowText,
    lookups: Partial<CalcDriver["lookups"]>,
    pending: readonly Update[] = [],
    resolutions: readonly Resolution[] = [],
  ): HostExplanation {
    const settings = must(this.#settings, "the settings of a started dataplane");
    const state = withQualifiedHostEndpoints(this.#state, settings);
    const ends = knownEnds(state, pending);
    // The agent knows the backends of a Service only as far as a domain name rule needs them.
    const targets: FlowTargets = isAllowedByName(text, resolutions)
      ? { flows: [text] }
      : new Services(state, ends, undefined, lookups.isScoped).targetsOf(text);
    if ("problem" in targets) return targets;
    const parsed = parseFlow(targets.flows[0] ?? text, ends);
    const blocked = this.#notices.filter(({ kind }) => kind === "BlockedPod");
    const { phase, reason, problems } = this.report();
    const unprotected = problems.filter(({ kind }) => kind === "UnprotectedHost");
    if ("problem" in parsed) {
      const named = blocked.filter(({ subject }) => subject === text.from || subject === text.to);
      const reasons = [...named, ...unprotected].map(problemText);
      return { problem: `${parsed.problem}. ${reasons.join(" ") || "The agent knows only the pods on its own node"}` };
    }
    try {
      const canLearn = !problems.some(({ kind }) => kind === "DomainNamesUnavailable");
      const details = { ...lookups, whatIf: true, hostname: settings.FelixHostname, settingsOf: () => settings };
      const verdict = explainResolved(state, parsed.flow, { resolutions, canLearn }, (flow, isResolved) =>
        explainFlow(state, flow, { ...details, isResolved }),
      );
      const hosts = settings.standalone ? (verdict.hosts ?? []) : undefined;
      if (hosts?.length === 0 && !verdict.ingress && !verdict.egress && unprotected.length === 0)
        return {
          problem: `Neither ${String(text.from)} nor ${String(text.to)} is an address of an interface that has a HostEndpoint. Use node:${settings.FelixHostname} for this host and its published ports`,
        };
      const mayBeForwarded = hosts?.some(
        ({ endpoint, direction, stage }) =>
          direction === "ingress" && stage === "normal" && state.hostEndpoints.get(endpoint)?.forward_tiers.length,
      );
      const to = parseAddress(String(text.to));
      const isRemotePod =
        to && lookups.itemsAt?.(to, "endpoint").some(({ path }) => parseKey(path)?.type === "PeerGroup");
      const notes = [
        ...(targets.note === undefined || isRemotePod ? [] : [targets.note]),
        ...(verdict.notes ?? []),
        ...(mayBeForwarded ? [PUBLISHED_PORT_NOTE] : []),
        ...(phase === "in-sync" ? [] : [`The kernel may not enforce this policy yet (${phase}: ${reason})`]),
      ];
      return {
        verdict: {
          ...withProblems(verdict, state, parsed.flow, [...problems, ...blocked]),
          ...(notes.length > 0 && { notes }),
        },
      };
    } catch (error) {
      if (!(error instanceof FlowError)) throw error;
      return { problem: error.message };
    }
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
    else void this.#enqueue(() => Promise.resolve(this.#active.handle.mark(sequence)));
  }

  setInputStale(isStale: boolean): void {
    if (isStale === this.#isInputStale) return;
    this.#isInputStale = isStale;
    this.#active.handle.setInputStale?.(isStale);
  }

  setReplacedByStaged(ids: ReadonlySet<string>): void {
    if (ids.size === this.#replacedByStaged.size && ids.isSubsetOf(this.#replacedByStaged)) return;
    this.#replacedByStaged = ids;
    this.#active.handle.setReplacedByStaged?.(ids);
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
    this.#previousCounters = this.#countersWith(this.#status);
    this.#status = undefined;
    this.#reconfirmed = new Set();
    this.#active = next;
    if (this.#isInputStale) next.handle.setInputStale?.(true);
    next.handle.setReplacedByStaged?.(this.#replacedByStaged);
    await previous.stop();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#queue.drained();
    await Promise.allSettled([this.#lastSend]);
    await this.#replacement?.handle.stop();
    await this.#active.handle.stop();
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    this.#pendingOperations++;
    return this.#queue.run(() => work().finally(() => this.#pendingOperations--));
  }

  #eventsOf(id: number): DataplaneEvents {
    const { onApplied, onFatal, onFlows, onLog, onStatus } = this.#events;
    return {
      onFlows: (batch) => onFlows?.(batch),
      onStatus: (status) => {
        if (id !== this.#active.id) return;
        this.#status = status;
        if (status.ready || status.phase === "unsupported") this.#protection = status.protection;
        this.#notices = status.notices ?? this.#notices;
        onStatus?.(this.#statusOf(status));
      },
      onApplied: (sequence) => {
        if (id === this.#active.id) onApplied?.(sequence);
      },
      onMessage: (message) => {
        if (id === this.#active.id) this.#onMessage(message);
      },
      onLog: (level, message, fields) => onLog?.(level, message, fields),
      onFatal: (error) => {
        if (id === this.#active.id || id === this.#replacement?.id) onFatal?.(error);
      },
    };
  }

  /**
   * Returns the dataplane status to report to the agent. A new dataplane instance inherits the previous instance's
   * kernel rules, and therefore its readiness.
   */
  #statusOf(status: DataplaneStatus): DataplaneStatus {
    this.#wasReady ||= status.ready;
    const ready = status.ready || (this.#wasReady && status.phase !== "stopped");
    const protection = this.#protection ?? status.protection;
    return {
      ...status,
      ready,
      protection: { ...protection, problems: this.#review(protection.problems) },
      notices: this.#notices,
      counters: this.#countersWith(status) ?? status.counters,
    };
  }

  /** Returns the dataplane's counters, including totals from instances that it replaced. Gauges are not summed. */
  #countersWith(status: DataplaneStatus | undefined): DataplaneCounters | undefined {
    const before = this.#previousCounters;
    const current = status?.counters;
    if (before === undefined || current === undefined) return current ?? before;
    return {
      ...current,
      drift: addCounts(before.drift, current.drift),
      dnsReplies: addCounts(before.dnsReplies, current.dnsReplies),
      drops: addCounts(before.drops, current.drops),
      messages: before.messages + current.messages,
      applies: before.applies + current.applies,
      applyFailures: before.applyFailures + current.applyFailures,
      nftTransactions: before.nftTransactions + current.nftTransactions,
      nftReads: before.nftReads + current.nftReads,
      routeWrites: before.routeWrites + current.routeWrites,
      dnsBypassed: before.dnsBypassed + current.dnsBypassed,
      uncertainFlows: before.uncertainFlows + current.uncertainFlows,
      conntrackScans: before.conntrackScans + current.conntrackScans,
      firstApplyMs: before.firstApplyMs,
    };
  }

  #onMessage(message: FromDataplane): void {
    switch (message.msg) {
      case "DataplaneInSync":
        this.#removeStaleStatuses();
        if (this.#hasReportedInSync) return;
        this.#hasReportedInSync = true;
        break;
      case "WorkloadEndpointStatusUpdate":
      case "HostEndpointStatusUpdate":
        this.#endpointStatuses.set(endpointOf(message), message);
        this.#reconfirmed?.add(endpointOf(message));
        break;
      case "WorkloadEndpointStatusRemove":
      case "HostEndpointStatusRemove":
        this.#endpointStatuses.delete(endpointOf(message));
        break;
      default:
    }
    this.#events.onMessage?.(message);
  }

  /**
   * Reports the removal of endpoints that were deleted while the agent switched dataplane instances. The new instance
   * never saw those endpoints.
   */
  #removeStaleStatuses(): void {
    const reconfirmed = this.#reconfirmed;
    this.#reconfirmed = undefined;
    if (reconfirmed === undefined) return;
    for (const [endpoint, message] of this.#endpointStatuses) {
      if (reconfirmed.has(endpoint)) continue;
      this.#endpointStatuses.delete(endpoint);
      if (message.msg === "WorkloadEndpointStatusUpdate")
        this.#events.onMessage?.({ msg: "WorkloadEndpointStatusRemove", id: message.id });
      if (message.msg === "HostEndpointStatusUpdate")
        this.#events.onMessage?.({ msg: "HostEndpointStatusRemove", id: message.id });
    }
  }
}

function addCounts<Counts extends Record<string, number>>(a: Counts, b: Counts): Counts {
  return { ...a, ...Object.fromEntries(Object.entries(b).map(([name, count]) => [name, count + (a[name] ?? 0)])) };
}

function endpointOf(
  message: Exclude<FromDataplane, { readonly msg: "DataplaneInSync" | "WireguardStatusUpdate" }>,
): string {
  return typeof message.id === "string" ? `host/${message.id}` : `workload/${workloadIdText(message.id)}`;
}

/** Placeholder handle that is used until the first dataplane has started. */
const NOOP_HANDLE: DataplaneHandle = {
  send: () => Promise.resolve(),
  mark: () => {},
  stop: () => Promise.resolve(),
};

/**
 * Returns the state with host endpoint IDs of the form `node/name`, as flows and the graph of all hosts have them. A
 * standalone host has no Node that lists its addresses, so its endpoints also get those of their interfaces.
 */
function withQualifiedHostEndpoints(
  state: DataplaneState,
  { FelixHostname, standalone }: DataplaneConfig,
): DataplaneState {
  if (state.hostEndpoints.size === 0) return state;
  const copy = new DataplaneState();
  const interfaces = standalone ? [...externalAddresses()] : [];
  const qualify = ({ id, endpoint }: Extract<ToDataplane, { msg: "HostEndpointUpdate" }>): ToDataplane => {
    const own = interfaces.flatMap(([name, addresses]) => ([name, "*"].includes(endpoint.name) ? addresses : []));
    const expected = {
      expected_ipv4_addrs: [...endpoint.expected_ipv4_addrs, ...own.filter((address) => !address.includes(":"))],
      expected_ipv6_addrs: [...endpoint.expected_ipv6_addrs, ...own.filter((address) => address.includes(":"))],
    };
    return { msg: "HostEndpointUpdate", id: `${FelixHostname}/${id}`, endpoint: { ...endpoint, ...expected } };
  };
  for (const message of replay(state)) copy.apply(message.msg === "HostEndpointUpdate" ? qualify(message) : message);
  return copy;
}
