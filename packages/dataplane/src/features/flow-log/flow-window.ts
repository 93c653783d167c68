import { getOrInsert, memoize } from "@bulrush/base";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { RouteAccess } from "../../kernel/kernel.ts";
import type { FlowJudge } from "./flow-judge.ts";
import type { LocalPods } from "./local-pods.ts";
import { addressAt, packetKey, type Tally } from "./tally.ts";

/**
 * Distinct answered flows per window, namespace and direction. Other flows have their own quotas, so a scan displaces
 * no answered flow.
 */
const MAX_ANSWERED = 2000;
/** Distinct unanswered or denied flows per window, namespace and direction. Further ones are not listed separately. */
const MAX_UNANSWERED = 500;
/** The part of a quota for unanswered or denied flows that one peer address can use. */
const MAX_PER_PEER = 100;
/** When a window's total flows reach this multiple of a quota's limit, that limit drops to `RESERVED_FLOWS`. */
const CROWDED_QUOTAS = 5;
const RESERVED_FLOWS = 150;
/**
 * Flows per window that are remembered as having no local end or exceeding a quota, which saves decoding their events.
 */
const MAX_IGNORED = 2000;
/** Recurring flows that are remembered across windows. Further ones are decoded and reported whole in every window. */
const MAX_KNOWN = 2048;
/** Route lookups per window for addresses that may belong to a starting pod. */
const MAX_LOOKUPS = 500;
const OPPOSITE = { egress: "ingress", ingress: "egress" } as const;

/** The tally of one end, or why it has none. */
type Slot = Tally | "remote" | "over-limit";
type Owner = Pick<Tally, "direction" | "isWaiting" | "origin" | "pod">;

/** A recurring flow, with the latest tally of each of its local ends. */
interface KnownFlow {
  readonly tallies: Tally[];
  /** The number of the window to which the tallies belong. */
  window: number;
}

/** Limits the flows of one kind, namespace and direction. */
class FlowQuota {
  isExceeded = false;
  readonly #limit: number;
  readonly #byPeer: Map<string, number> | undefined;
  #used = 0;

  constructor(isAnswered: boolean) {
    this.#limit = isAnswered ? MAX_ANSWERED : MAX_UNANSWERED;
    this.#byPeer = isAnswered ? undefined : new Map();
  }

  /** Counts a flow, or returns false if it does not fit. */
  take(peer: string, windowSize: number): boolean {
    const limit = windowSize < CROWDED_QUOTAS * this.#limit ? this.#limit : RESERVED_FLOWS;
    const usedByPeer = this.#byPeer?.get(peer) ?? 0;
    if (this.#used >= limit || usedByPeer >= MAX_PER_PEER) return false;
    this.#used++;
    this.#byPeer?.set(peer, usedByPeer + 1);
    return true;
  }

  release(peer: string): void {
    this.#used--;
    this.#byPeer?.set(peer, (this.#byPeer.get(peer) ?? 1) - 1);
  }
}

interface WindowOptions {
  readonly pods: LocalPods;
  readonly judge: FlowJudge;
  readonly routes: Pick<RouteAccess, "link" | "lookupRoute">;
  /** Returns whether flows without a local pod are recorded. */
  readonly recordsHost: () => boolean;
  /** Called once per window for each namespace and kind of flow that exceeds its limit. */
  readonly onOverLimit: (kind: string, namespace: string | undefined) => void;
  /** Called for each new tally. */
  readonly onTally: (tally: Tally) => void;
  /** Events carry no time. Returns the Unix times between which those that are being added happened. */
  readonly period: () => { readonly fromMs: number; readonly toMs: number };
}

/**
 * Assigns connections to their local ends and sums them, until {@link close} starts the next window.
 *
 * Nearly all connections repeat a flow. Once a flow has been answered and has recurred, it is *known*: later windows
 * reuse its ends, so they neither decode it nor charge it to a quota.
 */
export class FlowWindow {
  /** The number of events so far that were of a known flow. */
  knownEvents = 0;
  /** The addresses whose events are discarded, because they may be a previous pod's. */
  readonly contested: Set<string> = new Set();
  readonly #options: WindowOptions;
  readonly #entries = new Map<string, { readonly flow: ConntrackFlow; egress: Slot; ingress: Slot }>();
  readonly #known = new Map<string, KnownFlow>();
  readonly #quotas = new Map<string, FlowQuota>();
  readonly #attached = new Map<string, boolean>();
  readonly #kindOf: (device: number) => string;
  #tallies: Tally[] = [];
  /** This window's tallies of known flows. */
  #repeats: Tally[] = [];
  /** The keys of the flows that an earlier revision knew. One connection makes such a flow known again. */
  #formerlyKnown: ReadonlySet<string> = new Set();
  #ignored = 0;
  #number = 0;

  constructor(options: WindowOptions) {
    this.#options = options;
    this.#kindOf = memoize(1024, (device: number) => options.routes.link(device)?.kind ?? "");
  }

  /** The number of tallies, without those of known flows. */
  get size(): number {
    return this.#tallies.length;
  }

  get hasKnownFlows(): boolean {
    return this.#known.size > 0;
  }

  /** Adds to the tallies of a key. Calls `decode` only for a new key. Throws a NetlinkError if a route lookup fails. */
  add(
    key: string,
    count: number,
    answered: number,
    decode: () => ConntrackFlow,
    origin: Tally["origin"] = "event",
  ): void {
    const known = this.#known.get(key);
    if (known !== undefined) return this.#addKnown(known, count, answered);
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      const flow = decode();
      if (this.contested.has(flow.original.source) || this.contested.has(flow.reply.source)) return;
      const egress = this.#open(key, flow, origin, "egress", answered);
      const ingress = this.#open(key, flow, origin, "ingress", answered);
      entry = { flow, egress, ingress };
      const hasTally = typeof egress === "object" || typeof ingress === "object";
      if (!hasTally) this.#ignored++;
      if (hasTally || this.#ignored <= MAX_IGNORED) this.#entries.set(key, entry);
    } else if (answered > 0) {
      if (entry.egress === "over-limit") entry.egress = this.#open(key, entry.flow, origin, "egress", answered);
      if (entry.ingress === "over-limit") entry.ingress = this.#open(key, entry.flow, origin, "ingress", answered);
    }
    if (typeof entry.egress === "object") this.#count(entry.egress, count, answered);
    if (typeof entry.ingress === "object") this.#count(entry.ingress, count, answered);
  }

  /**
   * Returns the window's tallies. Those of a dump come last, because they are lower bounds for the others' sums.
   *
   * @param endsRevision Forgets the known flows, because their pods or interfaces may have changed.
   */
  close(endsRevision: boolean): Tally[] {
    const kindOf = ({ origin }: Tally) => {
      if (typeof origin === "string") return origin;
      return origin.verdict === "log" ? "log" : "event";
    };
    const { dump = [], event = [], log = [] } = Object.groupBy(this.#tallies, kindOf);
    const events = event.concat(this.#repeats);
    if (endsRevision) this.#forgetKnown();
    else for (const [key, { egress, ingress }] of this.#entries) this.#rememberIfRecurring(key, egress, ingress);
    for (const map of [this.#entries, this.#quotas, this.#attached]) map.clear();
    this.#tallies = [];
    this.#repeats = [];
    this.#ignored = 0;
    this.#number++;
    return events.concat(mergeLogs(log, events), dump);
  }

  #forgetKnown(): void {
    // A pod's start is several revisions in a row.
    if (this.#known.size > 0) this.#formerlyKnown = new Set(this.#known.keys());
    this.#known.clear();
  }

  #rememberIfRecurring(key: string, egress: Slot, ingress: Slot): void {
    if (this.#known.size >= MAX_KNOWN || !canReuse(egress) || !canReuse(ingress)) return;
    const tallies = [egress, ingress].filter((slot) => typeof slot === "object");
    if (tallies.length === 0) return;
    for (const tally of tallies) tally.isRecurring = true;
    this.#known.set(key, { tallies, window: this.#number });
  }

  #addKnown(known: KnownFlow, count: number, answered: number): void {
    const { fromMs, toMs } = this.#options.period();
    this.knownEvents++;
    if (known.window !== this.#number) this.#reopen(known, Math.min(fromMs, toMs));
    for (const tally of known.tallies) {
      tally.count += count;
      tally.answered += answered;
      tally.lastMs = toMs;
      // The members of IP sets and the resolved names change without a policy revision.
      tally.verdicts ??= this.#options.judge.decide(tally);
    }
  }

  /** Replaces a known flow's tallies, which may still wait to be reported, with empty ones in this window. */
  #reopen(known: KnownFlow, firstMs: number): void {
    known.window = this.#number;
    for (const [i, old] of known.tallies.entries()) {
      const tally = { ...old, verdicts: undefined, loggedBy: undefined, count: 0, answered: 0, firstMs };
      known.tallies[i] = tally;
      this.#repeats.push(tally);
      this.#options.onTally(tally);
    }
  }

  #count(tally: Tally, count: number, answered: number): void {
    const { origin } = tally;
    if (origin === "event" && answered > 0 && tally.answered === 0) {
      const unanswered = this.#quota(tally, false);
      const peer = addressAt(tally.flow, OPPOSITE[tally.direction]);
      // The first answer moves the flow from the unanswered quota to the answered one, if that has room.
      const hasMoved = tally.count > 0 && this.#quota(tally, true).take(peer, this.size);
      if (hasMoved) unanswered.release(peer);
      // The full quota dropped the event that started this connection, so count the connection now.
      if (tally.count + count === 0 && unanswered.isExceeded) tally.count = 1;
    }
    tally.count = origin === "dump" ? 1 : tally.count + count;
    tally.answered = origin === "dump" ? Math.max(tally.answered, answered) : tally.answered + answered;
    tally.lastMs = this.#options.period().toMs;
    if (!tally.isWaiting) tally.verdicts ??= this.#options.judge.decide(tally);
  }

  #open(
    key: string,
    flow: ConntrackFlow,
    origin: Tally["origin"],
    direction: Tally["direction"],
    answered: number,
  ): Slot {
    const { judge, onOverLimit, onTally, pods } = this.#options;
    const isLogged = typeof origin === "object";
    if (isLogged && origin.direction !== direction) return "remote";
    const address = addressAt(flow, direction);
    const sender = isLogged ? origin.builtIn?.sender : undefined;
    const pod = pods.at(sender || address);
    const peerAddress = addressAt(flow, OPPOSITE[direction]);
    const peer = pods.at(peerAddress);
    const isUnattributed = pod === undefined && !isLogged;
    const isHostEnd = isUnattributed && peer === undefined && this.#hostEnd(flow) === direction;
    // An end that is neither a known pod nor the host may be a pod that is still starting.
    const isWaiting = isUnattributed && !isHostEnd;
    if (isWaiting && (origin === "dump" || !this.#mayBePod(address))) return "remote";

    const quota = this.#quota({ direction, isWaiting, origin, pod }, answered > 0);
    if (!quota.take(peerAddress, this.size)) {
      const kind = answered > 0 ? "answered" : "unanswered";
      if (!quota.isExceeded && !isWaiting) onOverLimit(isLogged ? "denied or logged" : kind, pod?.namespace);
      quota.isExceeded = true;
      return "over-limit";
    }
    const { fromMs, toMs } = this.#options.period();
    const endKey = direction + key;
    const tally: Tally = {
      key: endKey,
      flow,
      direction,
      origin,
      pod,
      peer,
      isWaiting,
      isRecurring: origin === "event" && (this.#formerlyKnown.has(key) || judge.hasDecided(endKey)),
      verdicts: undefined,
      loggedBy: isLogged && origin.verdict === "log" ? judge.denialBy(origin).policy : undefined,
      count: 0,
      answered: 0,
      firstMs: Math.min(fromMs, toMs),
      lastMs: toMs,
    };
    this.#tallies.push(tally);
    onTally(tally);
    return tally;
  }

  #quota({ direction, isWaiting, origin, pod }: Owner, isAnswered: boolean): FlowQuota {
    const key = `${typeof origin === "string" ? origin : origin.verdict} ${isAnswered} ${isWaiting} ${direction} ${pod?.namespace}`;
    return getOrInsert(this.#quotas, key, () => new FlowQuota(isAnswered));
  }

  /** Returns the direction of a flow without a local pod. A forwarded flow is egress only if the host masquerades it. */
  #hostEnd({ original, reply }: ConntrackFlow): Tally["direction"] | undefined {
    if (!this.#options.recordsHost()) return undefined;
    const own = this.#options.judge.evaluator.localAddresses;
    if (own.has(original.source)) return own.has(reply.source) ? undefined : "egress";
    return own.has(reply.destination) && !own.has(original.destination) ? "egress" : "ingress";
  }

  /** Returns true if an address is on a bridge, or has a route of its own to a veth. */
  #mayBePod(destination: string): boolean {
    const known = this.#attached.get(destination);
    if (known !== undefined) return known;
    if (this.#attached.size >= MAX_LOOKUPS) return false;
    const route = this.#options.routes.lookupRoute({ destination });
    const isDirect = route?.device !== undefined && route.via === undefined && route.type !== "local";
    const kind = isDirect ? this.#kindOf(route.device) : "";
    const isAttached = kind === "bridge" || (kind === "veth" && route?.destination.split("/")[0] === destination);
    this.#attached.set(destination, isAttached);
    return isAttached;
  }
}

/** Returns whether later windows can do without finding this end of a flow again, and are likely to need it. */
function canReuse(slot: Slot): boolean {
  if (typeof slot === "string") return slot === "remote";
  const isSettled = slot.origin === "event" && !slot.isWaiting && slot.answered > 0;
  return isSettled && (slot.isRecurring || slot.count > 1);
}

/** Moves the matches of Log rules to the flows of the same packets. Returns those that have no such flow. */
function mergeLogs(logs: readonly Tally[], flows: readonly Tally[]): Tally[] {
  if (logs.length === 0) return [];
  const keyOf = ({ direction, flow }: Tally): string => direction + packetKey(flow);
  const byPacket = Map.groupBy(flows, keyOf);
  return logs.filter((log) => {
    const matches = byPacket.get(keyOf(log))?.filter(({ loggedBy }) => loggedBy === undefined) ?? [];
    for (const tally of matches) tally.loggedBy = log.loggedBy;
    return matches.length === 0;
  });
}
