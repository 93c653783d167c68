import { type Clock, putRecent, Throttle } from "@bulrush/base";
import type { QueuedPacket } from "@bulrush/netlink";
import type { ClosedReason, ReplyResult } from "../../api/resolution.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { type Answer, cnameTargets, hostNameOf, parseAnswer, parseQuestion, type Question } from "./dns-message.ts";
import { type KernelDomainSet, type Element, OUTAGE_MARGIN_MS } from "./domain-set.ts";
import { StartTimeFairQueue } from "./fair-queue.ts";
import { Lookups } from "./lookups.ts";
import { elementsOf, DomainScope, type ScopedPod, type ScopeUpdate, sourcesFor } from "./scope.ts";
import { parseSegment, type Segment } from "./segment.ts";

/** Longest time for which one DNS answer opens an address. A longer TTL is reduced to it. */
const MAX_TTL_SECONDS = 86_400;
/**
 * Limit on the packets that wait for inspection. With the overhead, it is at most half of the kernel's queue, so that a
 * flood loses its own packets here before the kernel drops those of other pods.
 */
const BACKLOG_BYTES = 2 * 1024 * 1024;
const PACKET_OVERHEAD_BYTES = 1024;
/**
 * How long to inspect held packets before reading new ones, which may belong to a pod without a backlog. Within these
 * bounds, a turn lasts as long as the read before it, so that other lookups cannot starve those of allowed names.
 */
const TURN_MS = { min: 1, max: 200 } as const;
/**
 * A UDP query that was held for longer is dropped if the backlog is long. Its reply would wait as long again, and
 * clients give up after 5 s, so every lookup would fail. A short backlog means that the thread was only paused.
 */
const MAX_QUERY_WAIT_MS = 2000;
const LONG_BACKLOG_BYTES = 100 * PACKET_OVERHEAD_BYTES;
/** A copy of a reply that has waited for longer is discarded. */
const MAX_COPY_WAIT_MS = 250;
/** A reply with more CNAME records is held whatever their names are. */
const MAX_SCREENED_CNAMES = 4;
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
/** Recent observations kept per pod to recognize repeats. Beyond this number, the oldest is evicted. */
const MAX_REPEATS = 256;

/** An address from a DNS reply. */
export interface ResolvedAddress {
  readonly names: readonly string[];
  readonly address: string;
  /** Monotonic time, which all threads of a process share. */
  readonly expiresAtMs: number;
  /** Set if the address stays closed whatever the rules are. */
  readonly refusal?: Extract<ClosedReason, "untrusted-resolver" | "over-limit"> | undefined;
}

/** The results of the replies since the last report. Supports structured cloning. */
export interface InspectionReport {
  /** The number of packets that were dropped because too many waited, or for too long. */
  dropped: number;
  /** The number of packets that the kernel accepted unread. */
  bypassed: number;
  /** Each with the key of its pod, and the elements that were written for it. */
  readonly observations: (ResolvedAddress & { readonly pod: string; readonly written: readonly Element[] })[];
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

/** A packet that the kernel holds until it is inspected. */
interface HeldPacket {
  readonly packet: QueuedPacket;
  readonly segment: Segment;
  readonly readAtMs: number;
}

/** A reinjected reply that answers a query, and has no name that a rule matches. */
interface ReplyCopy {
  readonly state: PodState;
  readonly segment: Segment;
  readonly question: Question;
  readonly isTrusted: boolean;
  readonly readAtMs: number;
}

/**
 * Inspects the queued DNS packets, and opens the addresses of each reply before it reinjects the reply.
 *
 *     query ──> FairQueue ──> Lookups (remember) ──> reinject
 *     reply ──> FairQueue ──> Lookups (match) ──> Scope ──> DomainSet ──> reinject
 *                                                   └──> Report
 *
 * Most lookups are for names that no rule matches. They can open nothing, so their UDP packets are reinjected as they are
 * read. A copy of such a reply is inspected if there is time, to explain denials and for rules that are added later.
 * TCP segments are always held, because a stream must be seen whole.
 */
export class Inspector {
  readonly #config: InspectorConfig;
  readonly #clock: Clock;
  readonly #set: Pick<KernelDomainSet, "write">;
  readonly #onResult: () => void;
  readonly #scope: DomainScope;
  readonly #backlog = new StartTimeFairQueue<HeldPacket>(BACKLOG_BYTES);
  readonly #copies = new StartTimeFairQueue<ReplyCopy>(BACKLOG_BYTES);
  #byAddress = new Map<string, PodState>();
  #report: InspectionReport = { observations: [], replies: {}, dropped: 0, bypassed: 0 };
  #nextTurn: NodeJS.Immediate | undefined;
  /** When the first packet since the last turn was read, if another turn is due. */
  #readingSinceMs: number | undefined;
  #updatedAtMs = -Infinity;

  /** @param onResult Called whenever {@link takeReport} has something new. */
  constructor(config: InspectorConfig, clock: Clock, set: Pick<KernelDomainSet, "write">, onResult: () => void) {
    this.#config = config;
    this.#clock = clock;
    this.#set = set;
    this.#onResult = onResult;
    this.#scope = new DomainScope(config.DNSAllowedInternalNetworks);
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
    if (segment === undefined || state === undefined) return packet.setVerdict("accept");
    const readAtMs = this.#clock.monotonicMs();
    const held = { packet, segment, readAtMs };
    if (this.#screen(state, held) === "hold") {
      const evicted = this.#backlog.push(state.pod.key, held, sizeOf(packet));
      for (const item of evicted) this.#drop(item.packet);
    } else packet.setVerdict("accept");
    this.#scheduleTurn();
    if (this.#nextTurn !== undefined) this.#readingSinceMs ??= readAtMs;
  }

  /** Counts packets that did not fit in the best-effort queue. */
  onBypass(packets: number): void {
    this.#report.bypassed += packets;
    this.#onResult();
  }

  /** Inspects the held packets and then the copies. Call it before the queue closes, which drops held packets. */
  drain(): void {
    while (!this.#backlog.isEmpty || !this.#copies.isEmpty) this.#takeTurn();
  }

  takeReport(): InspectionReport {
    const report = this.#report;
    this.#report = { observations: [], replies: {}, dropped: 0, bypassed: 0 };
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

  /** Decides whether a packet must wait for inspection. Its time is charged to no pod, so its work must stay small. */
  #screen(state: PodState, { packet, readAtMs, segment }: HeldPacket): "hold" | "reinject" {
    if (segment.tcp !== undefined) return "hold";
    const question = parseQuestion(segment.payload, packet.isPrerouting ? "query" : "reply");
    if (question === undefined) return "reinject";
    if (this.#scope.mayMatch(state.pod, hostNameOf(question))) return "hold";
    if (packet.isPrerouting) {
      state.lookups.onUnmatchedQuery(segment, question, readAtMs);
      return "reinject";
    }
    const targets = cnameTargets(segment.payload, MAX_SCREENED_CNAMES);
    if (targets === undefined || targets.some((name) => this.#scope.mayMatch(state.pod, name))) return "hold";
    if (state.lookups.onUnmatchedReply(segment, question, readAtMs)) {
      const copy = { state, segment, question, isTrusted: this.#isTrusted(packet), readAtMs };
      const evicted = this.#copies.push(state.pod.key, copy, sizeOf(packet));
      this.#count("late", evicted.length);
    } else this.#count("unsolicited");
    return "reinject";
  }

  #scheduleTurn(): void {
    if (this.#backlog.isEmpty && this.#copies.isEmpty) return;
    this.#nextTurn ??= setImmediate(() => this.#takeTurn());
  }

  #takeTurn(): void {
    const startMs = this.#clock.monotonicMs();
    const readMs = startMs - (this.#readingSinceMs ?? startMs);
    clearImmediate(this.#nextTurn);
    this.#nextTurn = undefined;
    this.#readingSinceMs = undefined;
    const turnMs = Math.min(Math.max(readMs, TURN_MS.min), TURN_MS.max);
    this.#serve(this.#backlog, startMs + turnMs, (held, nowMs) => this.#inspectHeld(held, nowMs));
    // Copies get only the time that reading and the held packets have left.
    this.#serve(this.#copies, startMs - readMs + TURN_MS.min, (copy, nowMs) => this.#inspectCopy(copy, nowMs));
    const late = this.#copies.discardWhile(({ readAtMs }) => startMs - readAtMs > MAX_COPY_WAIT_MS);
    this.#count("late", late);
    this.#scheduleTurn();
  }

  /** Handles items until `endMs`, but at least one, so that another pod's flood does not starve a quiet pod. */
  #serve<T>(queue: StartTimeFairQueue<T>, endMs: number, handle: (item: T, nowMs: number) => void): void {
    let nowMs = this.#clock.monotonicMs();
    while (!queue.isEmpty) {
      queue.serve((item) => {
        const startMs = nowMs;
        handle(item, startMs);
        nowMs = this.#clock.monotonicMs();
        return nowMs - startMs;
      });
      if (nowMs >= endMs) return;
    }
  }

  #inspectHeld({ packet, readAtMs, segment }: HeldPacket, nowMs: number): void {
    const isUdpQuery = packet.isPrerouting && segment.tcp === undefined;
    const isOverdue = nowMs - readAtMs > MAX_QUERY_WAIT_MS && this.#backlog.bytes > LONG_BACKLOG_BYTES;
    if (isUdpQuery && isOverdue) return this.#drop(packet);
    const state = this.#stateOf(segment, packet);
    if (packet.isPrerouting) state?.lookups.onQuery(segment, nowMs);
    else if (state !== undefined)
      for (const answer of state.lookups.onReply(segment, nowMs))
        this.#count(typeof answer === "string" ? answer : this.#open(state, answer, this.#isTrusted(packet), nowMs));
    packet.setVerdict("accept");
  }

  #inspectCopy({ isTrusted, question, segment, state }: ReplyCopy, nowMs: number): void {
    // Another pod may have the address by now.
    if (this.#byAddress.get(segment.destination) !== state) return;
    const answer = parseAnswer(segment.payload, question);
    this.#count(answer === undefined ? "no-address" : this.#open(state, answer, isTrusted, nowMs));
  }

  #isTrusted({ mark }: QueuedPacket): boolean {
    return (mark & this.#config.marks.scratch0) !== 0;
  }

  #drop(packet: QueuedPacket): void {
    packet.setVerdict("drop");
    this.#report.dropped++;
    this.#onResult();
  }

  #count(result: ReplyResult, replies = 1): void {
    if (replies === 0) return;
    this.#report.replies[result] = (this.#report.replies[result] ?? 0) + replies;
    this.#onResult();
  }

  /** Returns "opened" if any address opened, and otherwise the reason for the last one. */
  #open(state: PodState, { addresses, names }: Answer, isTrusted: boolean, nowMs: number): ReplyResult {
    const lists = this.#scope.listsFor(state.pod, names);
    let outcome: ReplyResult = "no-address";
    for (const { address, ttlSeconds } of addresses) {
      if (sourcesFor(state.pod, address).length === 0) continue;
      const lifetimeSeconds = Math.min(Math.max(ttlSeconds, this.#config.DNSMinimumTTL), MAX_TTL_SECONDS);
      const expiresAtMs = nowMs + 1000 * lifetimeSeconds;
      const refusal = isTrusted ? undefined : "untrusted-resolver";
      const result = this.#observe(state, lists, { names, address, expiresAtMs, refusal }, nowMs);
      if (outcome !== "opened") outcome = result;
    }
    return outcome;
  }

  /** Opens one address of a reply if the pod's rules and limits allow it, and adds the outcome to the report. */
  #observe(state: PodState, lists: readonly string[], observation: ResolvedAddress, nowMs: number): ReplyResult {
    const { address, expiresAtMs, names, refusal } = observation;
    const key = `${refusal} ${address} ${names.join()}`;
    const seen = state.recent.get(key) ?? { atMs: -Infinity, expiresAtMs: -Infinity };
    const isFresh = seen.atMs > Math.max(this.#updatedAtMs, nowMs - REPEAT_MS);
    if (isFresh && expiresAtMs - seen.expiresAtMs <= REPEAT_MS) return "opened";

    // A string is the reason why the address stays closed.
    const destinations = lists.length > 0 && refusal ? refusal : this.#scope.destinationsIn(lists, address);
    if (typeof destinations === "string") {
      this.#recordClosed(state, observation, nowMs);
      return destinations as ReplyResult;
    }

    const lifetimeMs = expiresAtMs - nowMs;
    const isEarlyRenewal = seen.expiresAtMs - nowMs > lifetimeMs / 2;
    const limit = isEarlyRenewal ? "renewed" : "open";
    if (!isWithinLimit(state, limit, nowMs)) {
      if (isEarlyRenewal) return "opened";
      this.#recordClosed(state, { ...observation, refusal: "over-limit" }, nowMs);
      return "over-limit";
    }

    const elements = elementsOf(state.pod, lists, address, destinations);
    charge(state, limit, elements.length || 1, nowMs);
    this.#report.observations.push({ ...observation, pod: state.pod.key, written: elements });
    const failed = elements.filter((element) => this.#set.write(element, lifetimeMs + OUTAGE_MARGIN_MS));
    if (failed.length > 0) return "write-failed";
    putRecent(state.recent, key, { atMs: nowMs, expiresAtMs }, MAX_REPEATS);
    return "opened";
  }

  #recordClosed(state: PodState, observation: ResolvedAddress, nowMs: number): void {
    if (!isWithinLimit(state, "closed", nowMs)) return;
    charge(state, "closed", 1, nowMs);
    this.#report.observations.push({ ...observation, pod: state.pod.key, written: [] });
  }
}

function isWithinLimit(state: PodState, limit: keyof typeof LIMITS, nowMs: number): boolean {
  // The report must stay bounded while the dataplane's thread is too busy to take it.
  return state.unreported < LIMITS.open.burst && state.throttles[limit].reserve(nowMs, 0) === 0;
}

/** Counts entries of the next report against one of a pod's limits. */
function charge(state: PodState, limit: keyof typeof LIMITS, entries: number, nowMs: number): void {
  state.throttles[limit].reserve(nowMs, entries);
  state.unreported += entries;
}

function sizeOf({ bytes }: QueuedPacket): number {
  return bytes.length + PACKET_OVERHEAD_BYTES;
}
