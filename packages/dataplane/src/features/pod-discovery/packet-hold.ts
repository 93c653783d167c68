import { messageOf, minOf } from "@bulrush/base";
import { type PacketQueue, type QueuedPacket, readHeaders } from "@bulrush/netlink";
import type { HostMetadataUpdate, ToDataplane } from "@bulrush/proto";
import type { DropName } from "@bulrush/verdict/node";
import { Alarm } from "../../core/alarm.ts";
import { countQueueLosses } from "../../core/queue-losses.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { type QueueStatement, queueStatement } from "../../config/kernel-features.ts";
import type { DroppedPacket } from "../policy/drop-watch.ts";
import type { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { clusterRanges } from "./cluster-ranges.ts";
import { HOLD_QUEUE, type HoldScope, HoldTable } from "./hold-table.ts";
import type { AttachedPod, PodDiscoveryResult } from "./pod-attachments.ts";

/**
 * How long a packet waits for its pod's rules or address before it is dropped. During a rollout, an agent that has only
 * its CPU request is several seconds behind, and a late packet is better than a lost one.
 */
export const MAX_HOLD_MS = 10_000;
/**
 * How long all packets of an unpublished pod wait, before those that are not for other nodes pass. It is less than the
 * 5 s after which glibc asks again.
 */
const FIRST_HOLD_MS = 3000;
/**
 * How long a new pod's packets still wait once the datastore has its address, so that the other nodes can apply the same
 * update. It is the time for which Typha batches a busy node's pod changes by default, plus that agent's interval between
 * applies.
 */
export const SETTLE_MS = 150;
/** Maximum number of waiting packets per interface. The kernel also bounds their total. */
export const MAX_HELD_PACKETS = 256;
/** Enough for an IPv6 header and the ports. */
const COPY_BYTES = 48;
const RETRY_MS = 10_000;

/** A pod whose rules are programmed. Times are monotonic. */
interface Admission extends AttachedPod {
  readonly sinceMs: number;
  /** Until this time, all packets of the pod wait. */
  readonly holdUntilMs: number;
}

interface Held {
  readonly packet: QueuedPacket;
  readonly arrivedAtMs: number;
}

/**
 * Delays the packets of a starting pod until they can get their policy's verdict, here and on other nodes. See
 * `hold-table.ts` for the rules.
 *
 *     unknown ──rules are in──> unpublished ──address on the stream──> settling ──SETTLE_MS──> open
 *     all packets wait,         packets to and from other nodes        all packets wait
 *     then are dropped          wait, then are dropped
 *
 * With the Kubernetes datastore the address is due within moments, so all packets of an unpublished pod wait at first.
 * While the cluster has no policy, every pod is open, and no rule leads to the queue.
 *
 * Invariant: no packet is reinjected between `apply` and `reinject`, while `#admissions` is ahead of the kernel.
 */
export class PacketHold implements Reconciler {
  readonly #host: Host;
  readonly #ruleset: Pick<RulesetManagers, "holdTable" | "pods">;
  readonly #table: HoldTable;
  readonly #discover: () => PodDiscoveryResult | undefined;
  readonly #onDrop: (name: DropName, packet: DroppedPacket) => void;
  /** The metadata of each node, and the CIDR of each IP pool. */
  readonly #nodes = new Map<string, HostMetadataUpdate>();
  readonly #pools = new Map<string, string>();
  /** The waiting packets in order of arrival, by interface index. No list is empty. */
  readonly #held = new Map<number, Held[]>();
  /** Indexes of the interfaces without a pod that sent too many packets. The kernel drops their packets at once. */
  readonly #flooding = new Set<number>();
  #admissions = new Map<number, Admission>();
  #discovery: PodDiscoveryResult | undefined;
  /** Monotonic time of the latest update of a local pod, if one has arrived since the last apply. */
  #podUpdatedAtMs: number | undefined;
  /** Monotonic time at which the table must be rendered again, even if no pod has changed. */
  #renderAtMs = Infinity;
  /** Monotonic time as of which the table was last rendered. */
  #renderedAtMs = -Infinity;
  #statement: QueueStatement | undefined;
  #queue: PacketQueue | undefined;
  #failure: { readonly cause: string; readonly retryAtMs: number } | undefined;
  /** Schedules the verdicts. The dataplane's applies are throttled, so packets have a timer of their own. */
  readonly #timer: Alarm;
  #isApplying = false;

  /**
   * @param discover Returns the outcome of pod discovery, as the same object while it is unchanged.
   * @param onDrop Called for each packet that is dropped after it has waited.
   */
  constructor(
    host: Host,
    ruleset: Pick<RulesetManagers, "holdTable" | "pods">,
    discover: () => PodDiscoveryResult | undefined,
    onDrop: (name: DropName, packet: DroppedPacket) => void,
  ) {
    this.#onDrop = onDrop;
    this.#host = host;
    this.#ruleset = ruleset;
    this.#table = new HoldTable(ruleset.holdTable);
    this.#discover = discover;
    this.#timer = new Alarm(host.clock, () => this.#reinjectDue());
  }

  onUpdate(message: ToDataplane): void {
    // Only these messages publish a pod. Some others lead to no call of `apply`, so their time would become stale.
    const updatesPod = message.msg === "SandboxesUpdate" || message.msg === "WorkloadEndpointUpdate";
    if (updatesPod) this.#podUpdatedAtMs = this.#host.clock.monotonicMs();
    if (message.msg === "HostMetadataUpdate") this.#nodes.set(message.hostname, message);
    else if (message.msg === "HostMetadataRemove") this.#nodes.delete(message.hostname);
    else if (message.msg === "IPAMPoolUpdate") this.#pools.set(message.id, message.pool.cidr);
    else if (message.msg === "IPAMPoolRemove") this.#pools.delete(message.id);
    else return;
    if (this.#admissions.values().some(({ isPublished }) => !isPublished)) this.#renderAtMs = -Infinity;
  }

  /** Renders the table. Call it after pod discovery and before the rules are written. */
  apply(context: ApplyContext): void {
    const discovery = this.#discover();
    this.#isApplying = true;
    if (discovery !== undefined && (discovery !== this.#discovery || context.nowMs >= this.#renderAtMs)) {
      this.#admit(discovery, context.nowMs);
      this.#render(discovery, context);
      this.#renderedAtMs = context.nowMs;
    }
    this.#podUpdatedAtMs = undefined;
    if (this.#renderAtMs < Infinity) context.requeueAt(this.#renderAtMs);
  }

  /** Reinjects the packets that need not wait any longer. Call it after the rules and routes are written. */
  reinject(): void {
    this.#isApplying = false;
    this.#reinjectDue();
  }

  async stop(): Promise<void> {
    this.#timer.cancel();
    // Closing the queue drops its packets. Treat them like those that arrive while no agent runs.
    const reinject = (held: Held): void => {
      const mustDrop = this.#isApplying || this.#planVerdict(held).drop !== undefined;
      held.packet.setVerdict(mustDrop ? "drop" : "accept");
    };
    for (const held of [...this.#held.values()].flat()) reinject(held);
    this.#held.clear();
    const queue = this.#queue;
    this.#queue = undefined;
    await queue?.close((packet) => reinject({ packet, arrivedAtMs: this.#host.clock.monotonicMs() }));
  }

  #admit(discovery: PodDiscoveryResult, nowMs: number): void {
    const previous = this.#admissions;
    // Other nodes have been applying the update while this apply was throttled, so that time counts.
    const publishedAtMs = this.#podUpdatedAtMs ?? nowMs;
    // The wait must outlast this apply, which writes the pod's source checks and routes.
    const settledAtMs = Math.max(publishedAtMs + SETTLE_MS, nowMs + 1);
    const admit = (pod: AttachedPod): Admission => {
      // Pods that predate the agent may have connections, which must not stall.
      const old =
        this.#discovery === undefined ? { sinceMs: nowMs, holdUntilMs: nowMs, ...pod } : previous.get(pod.index);
      const sinceMs = old?.sinceMs ?? nowMs;
      if (this.#host.endpoints.allowsUnknownPods) return { ...pod, sinceMs, holdUntilMs: nowMs };
      if (pod.isPublished && old?.isPublished !== true) return { ...pod, sinceMs, holdUntilMs: settledAtMs };
      const firstHoldMs = this.#host.config.kubernetesDatastore ? FIRST_HOLD_MS : 0;
      return { ...pod, sinceMs, holdUntilMs: old?.holdUntilMs ?? nowMs + firstHoldMs };
    };
    this.#admissions = new Map(discovery.pods.map((pod) => [pod.index, admit(pod)]));
    this.#discovery = discovery;
    for (const index of this.#flooding)
      if (this.#admissions.has(index) || !discovery.links.byIndex.has(index)) this.#flooding.delete(index);
  }

  #render({ links, network }: PodDiscoveryResult, context: ApplyContext): void {
    const { config, endpoints } = this.#host;
    if (endpoints.allowsUnknownPods) return this.#holdNothing();
    const { nowMs } = context;
    const admissions = [...this.#admissions.values()];
    const unpublished = admissions.filter(({ isPublished }) => !isPublished);
    const expectsPods = config.kubernetesDatastore || network.cidrs.length + network.interfaces.length > 0;
    const open = admissions.filter(({ holdUntilMs }) => holdUntilMs <= nowMs);
    const names = (indexes: Iterable<number>): string[] =>
      [...indexes].flatMap((index) => links.byIndex.get(index)?.name ?? []);
    const scope: HoldScope = {
      openInterfaces: [
        ...network.external,
        ...network.foreign,
        ...names(this.#flooding),
        ...names(open.map(({ index }) => index)),
      ],
      openAddresses: open.flatMap(({ addresses, isBridged }) => (isBridged ? addresses : [])),
      subnets: this.#ruleset.pods.subnets,
      bridges: network.bridges,
      podInterfaces: network.interfaces,
      prefixes: config.InterfacePrefix,
      podCidrs: network.cidrs,
      unpublished: unpublished.flatMap(({ addresses }) => addresses),
      local: admissions.flatMap(({ addresses }) => addresses),
      host: config.missingFeatures.has("fib-inet")
        ? [...this.#host.interfaces.all()].flatMap(({ addresses }) => [...addresses])
        : undefined,
      // The list grows with the cluster, so it is programmed only when a pod's packets get as far as its rule.
      remote: unpublished.some(({ holdUntilMs }) => holdUntilMs <= nowMs) ? this.#remoteCidrs(unpublished) : undefined,
    };
    const queue = expectsPods || unpublished.length > 0 ? this.#listen(context) : undefined;
    this.#table.update(scope, queue);
    this.#ruleset.pods.setFloodingPorts(names(this.#flooding));
    const deadlines = admissions.map(({ holdUntilMs }) => holdUntilMs).concat(this.#failure?.retryAtMs ?? []);
    this.#renderAtMs = minOf(deadlines.filter((atMs) => atMs > nowMs));
  }

  #holdNothing(): void {
    this.#table.clear();
    this.#flooding.clear();
    this.#ruleset.pods.setFloodingPorts([]);
    this.#renderAtMs = Infinity;
  }

  #remoteCidrs(pods: readonly Admission[]): string[] {
    return clusterRanges({
      hostname: this.#host.config.FelixHostname,
      nodes: [...this.#nodes.values()],
      pools: [...this.#pools.values()],
      podAddresses: pods.flatMap(({ addresses }) => addresses),
    });
  }

  /** Binds the queue unless it is bound. Returns the statement that leads to it, or `undefined` if it is unavailable. */
  #listen({ kernel, log, nowMs }: ApplyContext): QueueStatement | undefined {
    if (this.#queue !== undefined) return this.#statement;
    if (kernel.openPacketQueue === undefined || nowMs < (this.#failure?.retryAtMs ?? -Infinity)) return undefined;
    try {
      this.#statement ??= queueStatement(this.#host.config.missingFeatures, HOLD_QUEUE);
      if (this.#statement === undefined) throw new Error("the kernel cannot queue packets");
      this.#queue = kernel.openPacketQueue({
        queue: HOLD_QUEUE,
        copyBytes: COPY_BYTES,
        onPacket: (packet) => this.#onPacket(packet),
        onLoss: (losses) => countQueueLosses(this.#host.counters, losses),
        onError: (error) => {
          log("warn", "Failed to read the queue of starting pods; binding it again", { error: error.message });
          this.#queue = undefined;
          this.#held.clear();
          this.#renderAtMs = -Infinity;
          this.#host.requestApply(1000);
        },
      });
      this.#failure = undefined;
      return this.#statement;
    } catch (error) {
      const cause = messageOf(error);
      const remedy = `Load the kernel modules nfnetlink_queue and nft_queue, and free NFQUEUE ${HOLD_QUEUE}`;
      if (cause !== this.#failure?.cause)
        log("warn", "Failed to hold packets; starting pods will lose their first packets", { cause, remedy });
      this.#failure = { cause, retryAtMs: nowMs + RETRY_MS };
      return undefined;
    }
  }

  #onPacket(packet: QueuedPacket): void {
    const { clock, requestApply } = this.#host;
    const { inputDevice: index } = packet;
    const held = this.#held.get(index) ?? [];
    if (held.length < MAX_HELD_PACKETS) {
      held.push({ packet, arrivedAtMs: clock.monotonicMs() });
      this.#held.set(index, held);
      // One pass serves a whole burst of packets.
      this.#timer.setFor(clock.monotonicMs());
      return;
    }
    this.#reinject(packet, "hold-overflow");
    // Opening a bridge would let all its pods skip the wait.
    const isShared = this.#discovery?.links.byIndex.get(index)?.kind === "bridge";
    if (!packet.isPrerouting || isShared || this.#admissions.has(index) || this.#flooding.has(index)) return;
    this.#flooding.add(index);
    this.#renderAtMs = -Infinity;
    requestApply();
  }

  #reinjectDue(): void {
    if (this.#isApplying) return;
    const nowMs = this.#host.clock.monotonicMs();
    let nextMs = Infinity;
    for (const [index, held] of this.#held) {
      const waiting: Held[] = [];
      for (const entry of held) {
        const { atMs, drop } = this.#planVerdict(entry);
        if (atMs <= nowMs) {
          this.#reinject(entry.packet, drop);
          continue;
        }
        waiting.push(entry);
        nextMs = Math.min(nextMs, atMs);
      }
      if (waiting.length === 0) this.#held.delete(index);
      else this.#held.set(index, waiting);
    }
    this.#timer.setFor(nextMs);
  }

  #reinject(packet: QueuedPacket, drop: DropName | undefined): void {
    if (drop === undefined) return packet.setVerdict("accept");
    const { drops } = this.#host.counters;
    drops[drop] = (drops[drop] ?? 0) + 1;
    const headers = drop === "hold-overflow" ? undefined : readHeaders(packet.bytes);
    packet.setVerdict("drop");
    if (headers) this.#onDrop(drop, { ...headers, inputDevice: packet.inputDevice });
  }

  /** Returns when the packet leaves the queue and, unless it is accepted, the name under which it is dropped. */
  #planVerdict({ arrivedAtMs, packet }: Held): { readonly atMs: number; readonly drop?: DropName } {
    // The last policy was deleted while the packet waited.
    if (this.#host.endpoints.allowsUnknownPods) return { atMs: -Infinity };
    const { destination = "", source = "" } = readHeaders(packet.bytes) ?? {};
    const expiry = {
      atMs: arrivedAtMs + MAX_HOLD_MS,
      drop: packet.isPrerouting ? "unknown-pod" : "unpublished-address",
    } as const;
    if (packet.isPrerouting) {
      const pod = this.#admissions.get(packet.inputDevice);
      if (pod === undefined) {
        const name = this.#discovery?.links.byIndex.get(packet.inputDevice)?.name ?? "";
        return this.#discovery?.network.external.includes(name) ? { atMs: -Infinity } : expiry;
      }
      // The packet passed its bridge port before the port's addresses were known, and policy goes by its source.
      const isSpoofed = pod.isBridged && !pod.addresses.includes(source);
      if (isSpoofed) return { atMs: -Infinity, drop: "spoofed-source" };
      // The cluster's ranges are programmed by the apply that ends an unpublished pod's hold. Before it, a reinjected
      // packet to an external address would be queued again, as if it were for another node.
      const awaitsApply = !pod.isPublished && pod.holdUntilMs > this.#renderedAtMs;
      return { atMs: awaitsApply ? Infinity : pod.holdUntilMs };
    }
    const pod = this.#admissions
      .values()
      .find(({ addresses }) => addresses.includes(source) || addresses.includes(destination));
    // Policy has judged the packet already, so it must not be reinjected for the next pod with the address.
    if (pod === undefined || pod.sinceMs > arrivedAtMs) return { atMs: -Infinity, drop: "unknown-pod" };
    return pod.isPublished ? { atMs: pod.holdUntilMs } : expiry;
  }
}
