import { type Clock, putRecent, Throttle } from "@bulrush/base";
import type { QueuedPacket } from "@bulrush/netlink";
import type { ClosedReason, ReplyResult } from "../../api/resolution.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { Answer } from "./dns-message.ts";
import { type DomainSet, type Element, OUTAGE_MARGIN_MS } from "./domain-set.ts";
import { FairQueue } from "./fair-queue.ts";
import { Lookups } from "./lookups.ts";
import { elementsOf, Scope, type ScopedPod, type ScopeUpdate, sourcesFor } from "./scope.ts";
import { parseSegment, type Segment } from "./segment.ts";

const MAX_TTL_SECONDS = 86_400;
/**
 * Limit on the packets that wait for inspection. With the overhead, it is at most half of the kernel's queue, so that a
 * flood loses its own packets here before the kernel drops those of other pods.
 */
const BACKLOG_BYTES = 2 * 1024 * 1024;
const PACKET_OVERHEAD_BYTES = 1024;
/** How long to inspect packets before reading new ones, which may belong to a pod without a backlog. */
const TURN_MS = 1;
/**
 * Limits on the elements that one pod may write, and on the closed addresses that it may report. Early renewals have
 * their own limit, so that a client without a cache does not use up the one for new addresses.
 */
const LIMITS = {
  open: { burst: 5000, intervalMs: 2 },
  renewed: { burst: 500, intervalMs: 2 },
  closed: { burst: 200, intervalMs: 20 },
} as const;
/** A repeated answer that extends an address by less than this is skipped. It must be below `CLOSING_MS`. */
const REPEAT_MS = 1000;
const MAX_REPEATS = 256;

/** An address from a DNS reply. */
export interface Observation {
  readonly names: readonly string[];
  readonly address: string;
  /** Monotonic time, which all threads of a process share. */
  readonly expiresAtMs: number;
  /** Set if the address stays closed whatever the rules are. */
  readonly refusal?: Extract<ClosedReason, "untrusted-resolver" | "over-limit"> | undefined;
}

/** The results of the replies since the last report. Supports structured cloning. */
export interface Report {
  /** The number of packets that were dropped because too many waited. */
  dropped: number;
  /** Each with the key of its pod, and the elements that were written for it. */
  readonly observations: (Observation & { readonly pod: string; readonly written: readonly Element[] })[];
  readonly replies: Partial<Record<ReplyResult, number>>;
}

export type InspectorConfig = Pick<DataplaneConfig, "DNSAllowedInternalNetworks" | "DNSMinimumTTL" | "marks">;

interface PodState {
  pod: ScopedPod;
  readonly lookups: Lookups;
  readonly throttles: Readonly<Record<keyof typeof LIMITS, Throttle>>;
  /** The latest observations that opened an address, by address and names. */
  readonly recent: Map<string, { readonly atMs: number; readonly expiresAtMs: number }>;
  /** The number of elements and observations in the next report. */
  unreported: number;
}

/**
 * Inspects the queued DNS packets, and opens the addresses of each reply before it releases the reply.
 *
 *     query ──> FairQueue ──> Lookups (remember) ──> release
 *     reply ──> FairQueue ──> Lookups (match) ──> Scope ──> DomainSet ──> release
 *                                                   └──> Report
 */
export class Inspector {
  readonly #config: InspectorConfig;
  readonly #clock: Clock;
  readonly #set: Pick<DomainSet, "write">;
  readonly #onResult: () => void;
  readonly #scope: Scope;
  readonly #backlog = new FairQueue<{ readonly packet: QueuedPacket; readonly segment: Segment }>(BACKLOG_BYTES);
  #byAddress = new Map<string, PodState>();
  #report: Report = { observations: [], replies: {}, dropped: 0 };
  #nextTurn: NodeJS.Immediate | undefined;
  #updatedAtMs = -Infinity;

  /** @param onResult Called whenever {@link takeReport} has something new. */
  constructor(config: InspectorConfig, clock: Clock, set: Pick<DomainSet, "write">, onResult: () => void) {
    this.#config = config;
    this.#clock = clock;
    this.#set = set;
    this.#onResult = onResult;
    this.#scope = new Scope(config.DNSAllowedInternalNetworks);
  }

  update(update: ScopeUpdate): void {
    this.#scope.update(update);
    this.#updatedAtMs = this.#clock.monotonicMs();
    if (update.pods === undefined) return;
    const states = new Map(this.#byAddress.values().map((state) => [state.pod.key, state]));
    this.#byAddress = new Map();
    for (const pod of update.pods) {
      const state = states.get(pod.key) ?? this.#newState(pod);
      state.pod = pod;
      for (const address of pod.addresses) this.#byAddress.set(address, state);
    }
  }

  onPacket(packet: QueuedPacket): void {
    const segment = parseSegment(packet.bytes);
    const state = segment && this.#stateOf(segment, packet);
    if (segment === undefined || state === undefined) return packet.release("accept");
    const evicted = this.#backlog.push(state.pod.key, { packet, segment }, packet.bytes.length + PACKET_OVERHEAD_BYTES);
    for (const item of evicted) item.packet.release("drop");
    this.#report.dropped += evicted.length;
    if (evicted.length > 0) this.#onResult();
    this.#nextTurn ??= setImmediate(() => this.inspectBacklog(TURN_MS));
  }

  /** Inspects and releases waiting packets for about `durationMs`, and schedules another turn if some remain. */
  inspectBacklog(durationMs: number): void {
    const clock = this.#clock;
    clearImmediate(this.#nextTurn);
    const endMs = clock.monotonicMs() + durationMs;
    while (!this.#backlog.isEmpty && clock.monotonicMs() < endMs)
      this.#backlog.serve(({ packet, segment }) => {
        const startMs = clock.monotonicMs();
        this.#inspect(segment, packet, startMs);
        packet.release("accept");
        return clock.monotonicMs() - startMs;
      });
    this.#nextTurn = this.#backlog.isEmpty ? undefined : setImmediate(() => this.inspectBacklog(TURN_MS));
  }

  takeReport(): Report {
    const report = this.#report;
    this.#report = { observations: [], replies: {}, dropped: 0 };
    for (const state of this.#byAddress.values()) state.unreported = 0;
    return report;
  }

  #newState(pod: ScopedPod): PodState {
    const throttle = ({ burst, intervalMs }: (typeof LIMITS)[keyof typeof LIMITS]): Throttle =>
      new Throttle(this.#clock.monotonicMs(), burst, intervalMs, burst);
    const throttles = {
      open: throttle(LIMITS.open),
      renewed: throttle(LIMITS.renewed),
      closed: throttle(LIMITS.closed),
    };
    return { pod, lookups: new Lookups(), throttles, recent: new Map(), unreported: 0 };
  }

  #stateOf({ destination, source }: Segment, { isPrerouting: isQuery }: QueuedPacket): PodState | undefined {
    return this.#byAddress.get(isQuery ? source : destination);
  }

  #inspect(segment: Segment, packet: QueuedPacket, nowMs: number): void {
    const state = this.#stateOf(segment, packet);
    if (state === undefined) return;
    if (packet.isPrerouting) return state.lookups.onQuery(segment, nowMs);
    const isTrusted = (packet.mark & this.#config.marks.scratch0) !== 0;
    for (const answer of state.lookups.onReply(segment, nowMs)) {
      const result = typeof answer === "string" ? answer : this.#open(state, answer, isTrusted, nowMs);
      this.#report.replies[result] = (this.#report.replies[result] ?? 0) + 1;
      this.#onResult();
    }
  }

  /** Returns "opened" if any address opened, and otherwise the reason for the last one. */
  #open(state: PodState, { addresses, names }: Answer, isTrusted: boolean, nowMs: number): ReplyResult {
    const lists = this.#scope.listsFor(state.pod, names);
    let outcome: ReplyResult = "no-address";
    for (const { address, ttlSeconds } of addresses) {
      if (sourcesFor(state.pod, address).length === 0) continue;
      const expiresAtMs = nowMs + 1000 * Math.min(Math.max(ttlSeconds, this.#config.DNSMinimumTTL), MAX_TTL_SECONDS);
      const refusal = isTrusted ? undefined : "untrusted-resolver";
      const result = this.#observe(state, lists, { names, address, expiresAtMs, refusal }, nowMs);
      if (outcome !== "opened") outcome = result;
    }
    return outcome;
  }

  #observe(state: PodState, lists: readonly string[], observation: Observation, nowMs: number): ReplyResult {
    const { address, expiresAtMs, names, refusal } = observation;
    const key = `${refusal} ${address} ${names.join()}`;
    const seen = state.recent.get(key) ?? { atMs: -Infinity, expiresAtMs: -Infinity };
    const isFresh = seen.atMs > Math.max(this.#updatedAtMs, nowMs - REPEAT_MS);
    if (isFresh && expiresAtMs - seen.expiresAtMs <= REPEAT_MS) return "opened";
    const isEarly = seen.expiresAtMs - nowMs > (expiresAtMs - nowMs) / 2;
    // The report must stay bounded while the dataplane's thread is too busy to take it.
    const mayUse = (kind: keyof typeof LIMITS): boolean =>
      state.unreported < LIMITS.open.burst && state.throttles[kind].reserve(nowMs, 0) === 0;
    const report = (kind: keyof typeof LIMITS, reported: Observation, written: readonly Element[]): void => {
      state.throttles[kind].reserve(nowMs, written.length || 1);
      state.unreported += written.length || 1;
      this.#report.observations.push({ ...reported, pod: state.pod.key, written });
    };
    const destinations = (lists.length > 0 && refusal) || this.#scope.destinationsIn(lists, address);
    const kind = isEarly ? "renewed" : "open";
    if (typeof destinations !== "string" && mayUse(kind)) {
      const elements = elementsOf(state.pod, lists, address, destinations);
      report(kind, observation, elements);
      const failed = elements.filter((element) => this.#set.write(element, expiresAtMs - nowMs + OUTAGE_MARGIN_MS));
      if (failed.length > 0) return "write-failed";
      putRecent(state.recent, key, { atMs: nowMs, expiresAtMs }, MAX_REPEATS);
      return "opened";
    }
    if (typeof destinations !== "string" && isEarly) return "opened";
    const closed = typeof destinations === "string" ? observation : { ...observation, refusal: "over-limit" as const };
    if (mayUse("closed")) report("closed", closed, []);
    return typeof destinations === "string" ? (destinations as ReplyResult) : "over-limit";
  }
}
