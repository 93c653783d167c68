import { type CancelTimer, messageOf } from "@bulrush/base";
import type { EventReader, ConntrackFlow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import { BUCKET_MS, floorTo } from "@bulrush/proto/flows";
import type { FlowBatch } from "../../api/flow-record.ts";
import type { Host } from "../../core/reconciler.ts";
import type { FlowSockets, Kernel } from "../../kernel/kernel.ts";
import { BatchWriter } from "./batch-writer.ts";
import { changesPolicy, FlowJudge, type JudgeOptions } from "./flow-judge.ts";
import { FlowWindow } from "./flow-window.ts";
import { LocalPods } from "./local-pods.ts";
import { isTranslated } from "../flow-evaluation/translation.ts";
import { addressAt, FIRST_UNPRIVILEGED_PORT, packetKey, type Tally, type TallyPart } from "./tally.ts";

// Pacing. The capture shares its thread with enforcement, so it works in short slices.

/** Connections are summed for this long before they are reported. */
const WINDOW_MS = 1000;
/** The pause after a poll that had at most one chunk of work, that had more, and that could not read all events. */
const POLL_MS = { idle: 250, busy: 50, behind: 0 } as const;
/** The time after which a poll lets other work run. It is checked after each chunk of events. */
const SLICE_MS = 3;
const CHUNK_EVENTS = 32;
/** The work of a known flow's event, relative to that of any other event. */
const KNOWN_EVENT_WORK = 1 / 32;
/** A poll that finds the buffer for conntrack events this full is busy, however little work the events are. */
const BUSY_BUFFER_SHARE = 1 / 8;
/** The most whole flows, and the most tallies, that one slice reports. */
const BATCH = { flows: 250, tallies: 2000 } as const;

// Attribution. An event has only addresses, so it must be matched with the pod that had them at the time.

/** The most time to spend on waiting events when a pod gains or loses an address, and at a stop. */
const DRAIN_MS = { handover: 20, stop: 500 } as const;
/** A handover does the work of this many events whatever the time, which a busy host may have spent on other processes. */
const HANDOVER_EVENTS = 256;
/** How long the flows of an unknown local address wait for its endpoint, and how many may wait. */
export const WAIT_MS = 15_000;
/** Tallies that wait for their local address to get an endpoint. Beyond this number, the oldest stop waiting. */
const MAX_WAITING = 2000;

// Recovery. Dumps find the connections whose events were lost, or that are older than the capture.

/** The time between attempts to open a source that failed. */
const RETRY_MS = 10_000;
/**
 * The time between dumps of the conntrack table after lost events. After a start, it doubles from there, because a
 * manager that is installed at the same time cannot name the peers of the first dump.
 */
const MIN_DUMP_INTERVAL_MS = 30_000;
/** The table is also dumped this far into each bucket of the record, so that an open connection is in every bucket. */
const DUMP_DELAY_MS = 5000;
/** A dump pauses while the window has this many flows, for the rest of the window. */
const DUMP_FLOWS = 1000;

const EVENTS_SYSCTL = "net/netfilter/nf_conntrack_events";
/** IPS_SEEN_REPLY (enum ip_conntrack_status). */
const SEEN_REPLY = 2;

/** A subscription to kernel events. It is opened again after a failure. */
export interface KernelSubscription {
  /** The data that the source provides, as a plural noun for messages. */
  readonly name: string;
  readonly open: (onLost: () => void) => EventReader;
  reader?: EventReader | undefined;
  /** Why the source could not be opened at the last attempt. */
  problem?: string | undefined;
}

interface CaptureOptions extends JudgeOptions, Pick<Host, "log"> {
  readonly kernel: Pick<Kernel, "routes" | "sysctls"> & Pick<FlowSockets, "dumpFlows" | "openFlowEvents">;
  /** Sources besides conntrack. They are read last, so that every connection finds the packets that preceded it. */
  readonly sources?: readonly KernelSubscription[];
  /** Says what the capture cannot see at present, if anything. */
  readonly blindSpot: () => string | undefined;
  /** Returns true if an address without an endpoint is that of a pod which the dataplane allows nonetheless. */
  readonly isUnknownPod?: (address: string) => boolean;
  /** Called for each new tally, and again when a waiting tally gets its pod. */
  readonly onTally?: (tally: Tally) => void;
  /** Divides a tally's connections among their domain names. Each part is reported as a flow. */
  readonly split?: (tally: Tally) => readonly TallyPart[];
  readonly onFlows: (batch: FlowBatch) => void;
}

/**
 * Reports the connections of the local pods and the host.
 *
 *     conntrack events, other sources ─┬─> FlowWindow ──each second──> outbox ──> BatchWriter ──> onFlows
 *     conntrack dump ──────────────────┘       │   └──> waiting for an endpoint ──^
 *                                     LocalPods, FlowJudge
 *
 * All work runs on a timer, in short slices. Events are read only while the outbox is empty, so the only backlog is in
 * the sockets. An error becomes a gap in the record, and never reaches the caller.
 */
export class FlowCapture {
  readonly pods: LocalPods = new LocalPods((addresses) => this.#beforeRelease(addresses));
  readonly judge: FlowJudge;
  readonly window: FlowWindow;
  readonly #options: CaptureOptions;
  readonly #writer = new BatchWriter((address) => this.judge.evaluator.localAddresses.has(address));
  readonly #sources: readonly KernelSubscription[];
  /** Whether each host endpoint has untracked policy. */
  readonly #hostEndpoints = new Map<string, boolean>();
  readonly #gaps = new Map<string, FlowBatch["gaps"][number]>();
  /** The Unix times at which the sockets were last empty, and at which the latest read began. */
  readonly #period = { fromMs: 0, toMs: 0 };
  /** The tallies of closed windows that are not reported yet. */
  #outbox: Tally[] = [];
  /** The tallies of local addresses that have no endpoint yet. */
  #waiting: Tally[] = [];
  #dump: Generator<ConntrackFlow | undefined> | undefined;
  /** The monotonic times at which each periodic task last ran. */
  readonly #lastMs = { close: -Infinity, open: -Infinity, dump: -Infinity };
  #dumpedInWindow = 0;
  #dumpIntervalMs = MIN_DUMP_INTERVAL_MS / 2;
  #dumpedBucketMs = 0;
  #hasLostEvents = false;
  /** Whether the waiting events could be read during this batch of messages. Undefined until it is tried. */
  #hasDrained: boolean | undefined;
  /** True during the long pause after an idle poll. */
  #isIdle = false;
  /** Set while the capture runs. */
  #cancel: CancelTimer | undefined;

  constructor(options: CaptureOptions) {
    const { config, kernel, onTally = () => {}, sources = [] } = options;
    this.#options = options;
    this.judge = new FlowJudge(options);
    this.window = new FlowWindow({
      pods: this.pods,
      judge: this.judge,
      routes: kernel.routes,
      recordsHost: () => config.Standalone || this.#hostEndpoints.size > 0,
      onOverLimit: (kind, namespace) =>
        this.#addGap(
          kind === "answered" ? "over-limit" : "flood",
          `Too many distinct ${kind} flows in one second`,
          namespace,
        ),
      onTally,
      period: () => this.#period,
    });
    this.#sources = [{ name: "conntrack events", open: (onLost) => this.#openEvents(onLost) }, ...sources];
  }

  onUpdate(message: ToDataplane): void {
    if (changesPolicy(message)) this.#beforeRevision();
    this.pods.onUpdate(message);
    this.judge.onUpdate(message);
    if (message.msg === "HostEndpointUpdate")
      this.#hostEndpoints.set(message.id, message.endpoint.untracked_tiers.length > 0);
    else if (message.msg === "HostEndpointRemove") this.#hostEndpoints.delete(message.id);
  }

  onInterfaceEvent(): void {
    this.#beforeRevision();
    this.judge.invalidate();
  }

  /** Call it after each batch of messages, once the state is complete. The first call starts the capture. */
  onBatchEnd(): void {
    this.#hasDrained = undefined;
    if (this.#cancel !== undefined) return;
    this.#period.fromMs = this.#options.clock.nowMs();
    this.#openSources();
    this.#schedule(0);
  }

  /** Reports the remaining flows and closes the sockets. */
  stop(): void {
    if (this.#cancel === undefined) return;
    this.#cancel();
    this.#cancel = undefined;
    this.#guard(() => {
      this.#refresh();
      if (this.#read(DRAIN_MS.stop) === "behind") this.#addGap("lost-events", "The agent stopped with unread events");
      this.#closeWindow();
      do this.#send();
      while (this.#outbox.length > 0);
    });
    this.#dump?.return(undefined);
    for (const { reader } of this.#sources) reader?.close();
  }

  #schedule(delayMs: number): void {
    this.#isIdle = delayMs === POLL_MS.idle;
    this.#cancel = this.#options.clock.after(delayMs, () => {
      const nextDelayMs = this.#guard(() => this.#poll());
      this.#schedule(nextDelayMs ?? POLL_MS.busy);
    });
  }

  /** Does one slice of work, and returns the delay until the next. */
  #poll(): number {
    const nowMs = this.#options.clock.monotonicMs();
    this.#refresh();
    if (this.#outbox.length > 0) {
      this.#send();
      return 0;
    }
    if (nowMs - this.#lastMs.open >= RETRY_MS) this.#openSources();
    const load = this.#read(SLICE_MS);
    const delayMs = POLL_MS[load];
    if (nowMs - this.#lastMs.close < WINDOW_MS) {
      // A dump gets only the time that events leave.
      const hasDumped = load !== "behind" && this.#continueDump(nowMs);
      return hasDumped ? 0 : delayMs;
    }
    this.#closeWindow();
    this.#send();
    return this.#outbox.length > 0 ? 0 : delayMs;
  }

  /** Begins a new policy revision, if one is due. Call it before reading events, whose pods may have changed. */
  #refresh(): void {
    if (!this.judge.refresh()) return;
    this.#writer.forget();
    this.#closeWindow({ endsRevision: true });
  }

  /**
   * Reads events for `minWork`, and more until about `limitMs` have passed. Returns "behind" if events may be left, and
   * otherwise whether there were few or many.
   */
  #read(limitMs: number, minWork = 0): keyof typeof POLL_MS {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + limitMs;
    const wasBehind = this.#period.fromMs < this.#period.toMs;
    this.#period.toMs = clock.nowMs();
    if (this.window.contested.size > 0) this.#addGap("lost-events", "A pod was deleted before its events were read");
    const knownBefore = this.window.knownEvents;
    let events = 0;
    let work = 0;
    const emptied = new Set<KernelSubscription>();
    for (let hasMore = true; hasMore; ) {
      hasMore = false;
      for (const source of this.#sources) {
        // Asking an empty socket again after each new flow would be two system calls per flow. The last round asks all.
        if (hasMore && emptied.has(source)) continue;
        const { reader } = source;
        const { size } = this.window;
        let count = 0;
        // A new flow ends the chunk, because its evaluation can be slow.
        while (count < CHUNK_EVENTS && this.window.size === size && reader?.read(1) === 1) count++;
        if (count === 0) emptied.add(source);
        hasMore ||= count > 0;
        events += count;
      }
      const known = this.window.knownEvents - knownBefore;
      work = events - known + known * KNOWN_EVENT_WORK;
      if (hasMore && work >= minWork && clock.monotonicMs() >= endMs) return "behind";
    }
    this.window.contested.clear();
    this.#period.fromMs = this.#period.toMs;
    const capacity = this.#sources[0]?.reader?.capacity ?? Infinity;
    return wasBehind || work > CHUNK_EVENTS || events > capacity * BUSY_BUFFER_SHARE ? "busy" : "idle";
  }

  /**
   * The long pause relies on known flows, which a new revision forgets. Their events are read while that is still cheap,
   * and the pause is cut short. Otherwise, a handover would find more work than it has time for.
   */
  #beforeRevision(): void {
    if (this.#cancel === undefined || !this.#isIdle || !this.window.hasKnownFlows) return;
    this.#guard(() => {
      this.#refresh();
      this.#read(SLICE_MS, CHUNK_EVENTS);
    });
    this.#cancel();
    this.#schedule(POLL_MS.busy);
  }

  /** Events carry no time, so those that wait must be read while their pod still has its address and its policies. */
  #beforeRelease(addresses: readonly string[]): void {
    if (this.#cancel === undefined) return;
    this.#hasDrained ??= this.#guard(() => {
      this.#refresh();
      return this.#read(DRAIN_MS.handover, HANDOVER_EVENTS) !== "behind";
    });
    if (this.#hasDrained !== true) for (const address of addresses) this.window.contested.add(address);
  }

  #closeWindow({ endsRevision = false } = {}): void {
    const { clock } = this.#options;
    const nowMs = clock.nowMs();
    const tallies = this.#waiting.splice(0).concat(this.window.close(endsRevision));
    this.#lastMs.close = clock.monotonicMs();
    this.#dumpedInWindow = 0;
    for (const tally of tallies) {
      if (!tally.isWaiting) this.#outbox.push(tally);
      // An unanswered connection may have been meant for the address's previous pod.
      else if (nowMs - tally.lastMs < WAIT_MS && (tally.direction === "egress" || tally.answered > 0))
        this.#adopt(tally);
      else this.#abandon(tally);
    }
    const surplus = this.#waiting.splice(0, Math.max(0, this.#waiting.length - MAX_WAITING));
    for (const tally of surplus) this.#abandon(tally);
  }

  /** Gives up on a flow whose pod stayed unknown. If the flow worked, a policy drafted without it could break it. */
  #abandon({ answered, direction, firstMs, flow }: Tally): void {
    if (answered === 0 || this.#options.isUnknownPod?.(addressAt(flow, direction)) !== true) return;
    this.#addGap(
      "partial",
      "The connections of a pod that the agent does not know are not recorded",
      undefined,
      firstMs,
    );
  }

  /** Gives a waiting flow to the pod that now has its address, if there is one. */
  #adopt(tally: Tally): void {
    const pod = this.pods.at(addressAt(tally.flow, tally.direction));
    const hasTime = pod !== undefined && this.#options.clock.monotonicMs() - this.#lastMs.close < DRAIN_MS.handover;
    if (!hasTime) {
      this.#waiting.push(tally);
      return;
    }
    const adopted = { ...tally, pod, isWaiting: false };
    this.#options.onTally?.(adopted);
    this.#outbox.push({ ...adopted, verdicts: this.judge.decide(adopted) });
  }

  #send(): void {
    const { split = (tally) => [tally] } = this.#options;
    let taken = 0;
    try {
      for (const tally of this.#outbox) {
        if (taken >= BATCH.tallies || this.#writer.wholeFlows >= BATCH.flows) break;
        taken++;
        for (const part of split(tally)) this.#writer.add(tally, part);
      }
    } finally {
      this.#outbox.splice(0, taken);
    }
    this.#emit();
  }

  #emit(): void {
    const gaps = [...this.#gaps.values()];
    this.#gaps.clear();
    const batch = this.#writer.take(gaps);
    if (batch !== undefined) this.#options.onFlows(batch);
  }

  /** Reads a slice of the conntrack table, if a dump is due. Returns false if there was nothing to do. */
  #continueDump(nowMs: number): boolean {
    if (this.#dump === undefined) {
      const bucketMs = floorTo(this.#options.clock.nowMs() - DUMP_DELAY_MS, BUCKET_MS);
      const isUrgent = this.#hasLostEvents || bucketMs !== this.#dumpedBucketMs;
      const intervalMs = isUrgent ? MIN_DUMP_INTERVAL_MS : this.#dumpIntervalMs;
      if (nowMs - this.#lastMs.dump < intervalMs) return false;
      this.#dumpedBucketMs = bucketMs;
      this.#dump = this.#options.kernel.dumpFlows({ skipsClosed: !this.#hasLostEvents });
      this.#lastMs.dump = nowMs;
      this.#hasLostEvents = false;
      this.#dumpIntervalMs = Math.min(2 * this.#dumpIntervalMs, 2 * BUCKET_MS);
      // Routes can change without a policy revision. The dumps after a start follow too closely to look them up again.
      if (isUrgent) this.judge.invalidate();
      return true;
    }
    if (this.#dumpedInWindow >= DUMP_FLOWS || !this.judge.hasTime("answered", 0.25)) return false;
    const sizeBefore = this.window.size;
    for (let i = 0; i < DUMP_FLOWS && this.#dump !== undefined; i++) {
      const next = this.#dump.next();
      if (next.done) this.#dump = undefined;
      else if (next.value !== undefined) this.#addOngoing(next.value);
      if (this.#options.clock.monotonicMs() - nowMs >= SLICE_MS) break;
    }
    this.#dumpedInWindow += this.window.size - sizeBefore;
    return true;
  }

  #addOngoing(entry: ConntrackFlow): void {
    const { original, reply, status, tcp } = entry;
    const hasReply = (status & SEEN_REPLY) !== 0;
    if ((tcp && !hasReply) || original.source.startsWith("127.") || !this.judge.evaluator.isFiltered(entry)) return;
    // If conntrack missed the handshake, the lower port is likely the server's. No rule may be drafted from a guess.
    const isGuess = tcp?.sawHandshake === false && !isTranslated(entry);
    const isReversed = isGuess && (original.sourcePort ?? 0) < (original.destinationPort ?? 0);
    const flow = isReversed ? { ...entry, original: reply, reply: original } : entry;
    const { destination, destinationPort, sourcePort = 0 } = flow.original;
    const key = [packetKey(flow), destination, destinationPort, this.#sourcePortClass(sourcePort)].join();
    this.window.add(key, 1, hasReply && !isGuess ? 1 : 0, () => flow, "dump");
  }

  #sourcePortClass(port: number): number {
    const lowest = port < FIRST_UNPRIVILEGED_PORT ? 0 : FIRST_UNPRIVILEGED_PORT;
    return Math.max(lowest, this.judge.evaluator.sourcePortClass(port));
  }

  #openEvents(onLost: () => void): EventReader {
    const { config, kernel } = this.#options;
    const setting = kernel.sysctls.read(EVENTS_SYSCTL);
    if (setting === "0" && !config.ShadowMode) kernel.sysctls.write(EVENTS_SYSCTL, "1");
    else if (setting === "0" || setting === undefined)
      throw new Error(`the sysctl net.netfilter.nf_conntrack_events is ${setting ?? "missing"}, but must be 1 or 2`);
    return kernel.openFlowEvents({
      sourcePortClass: (port) => this.#sourcePortClass(port),
      onEvent: (key, opened, answered, decode) => this.window.add(key, opened, answered, decode),
      onLost: () => {
        this.#hasLostEvents = true;
        onLost();
      },
    });
  }

  /** Opens the sources that are closed, and reports what could not be seen since the last call. */
  #openSources(): void {
    const { blindSpot, clock, kernel, log } = this.#options;
    const elapsedMs = this.#lastMs.open === -Infinity ? 0 : clock.monotonicMs() - this.#lastMs.open;
    const sinceMs = Math.round(clock.nowMs() - elapsedMs);
    this.#lastMs.open = clock.monotonicMs();
    const [events] = this.#sources;
    if (events?.reader && kernel.sysctls.read(EVENTS_SYSCTL) === "0") {
      events.reader.close();
      events.reader = undefined;
      events.problem = "Another program disabled conntrack events";
    }
    for (const source of this.#sources) {
      const { name, open, problem } = source;
      const kind = source === events ? "not-recording" : "partial";
      if (problem !== undefined) this.#addGap(kind, problem, undefined, sinceMs);
      try {
        source.reader ??= open(() => this.#addGap("lost-events", `The buffer for ${name} overflowed`));
        source.problem = undefined;
      } catch (error) {
        source.problem = `Cannot read ${name}: ${messageOf(error)}`;
        if (problem !== undefined) continue;
        this.#addGap(kind, source.problem);
        log("warn", `Failed to subscribe to ${name}; the flow record is incomplete`, { error: messageOf(error) });
      }
    }
    const hasUntracked = this.#hostEndpoints.values().some(Boolean);
    const unseen = blindSpot();
    if (unseen) this.#addGap("partial", unseen, undefined, sinceMs);
    if (hasUntracked)
      this.#addGap("partial", "Traffic that doNotTrack policy allows is not recorded", undefined, sinceMs);
  }

  #guard<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.#addGap("lost-events", `Failed to read flows: ${messageOf(error)}`);
      this.#emit();
      return undefined;
    }
  }

  #addGap(
    kind: FlowBatch["gaps"][number]["kind"],
    message: string,
    namespace?: string,
    sinceMs = this.#period.fromMs,
  ): void {
    const key = `${namespace} ${message}`;
    const fromMs = this.#gaps.get(key)?.fromMs ?? sinceMs;
    const toMs = this.#options.clock.nowMs() + (kind === "over-limit" || kind === "flood" ? WINDOW_MS : 0);
    this.#gaps.set(key, { kind, message, fromMs, toMs, ...(namespace !== undefined && { namespace }) });
  }
}
