import { CodedError, messageOf, pushAll } from "@bulrush/base";
import { canonicalAddress, familyOf } from "@bulrush/ip";
import { patternsMatching } from "@bulrush/model";
import type { Flow, PacketQueue, QueuedPacket } from "@bulrush/netlink";
import { failedWith, type Statement } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { Resolution } from "../../api/resolution.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import { probeQueue } from "../../kernel/nftables/probe.ts";
import { DomainPatterns } from "../policy/managers/domain-patterns.ts";
import type { PolicyReconciler } from "../policy/policy-reconciler.ts";
import { boundedName } from "../policy/render/names.ts";
import { domainSet } from "../policy/render/rule/domain-match.ts";
import { FairQueue } from "./fair-queue.ts";
import {
  type LearnedAddress,
  MAX_POD_LENGTH,
  readLearnedAddresses,
  writeLearnedAddresses,
} from "./learned-addresses.ts";
import type { Answer, Lookups } from "./lookups.ts";
import { PodAddresses } from "./pod-addresses.ts";
import { DNS_QUEUE, QueueTable } from "./queue-table.ts";
import { parseSegment, type Segment } from "./segment.ts";

const SERVICE_PREFIX = "k8s-service:";
const MAX_TTL_SECONDS = 86_400;
const RETRY_MS = 10_000;
const WARNING_INTERVAL_MS = 60_000;
/** Elements per transaction outside a lookup, chosen to fit in the smallest netlink send buffer. */
const BATCH_ELEMENTS = 250;
/**
 * Limit on the packets that wait for inspection. With the overhead, it is at most half of the kernel's queue, so that a
 * flood loses its own packets here before the kernel drops those of other pods.
 */
const BACKLOG_BYTES = 2 * 1024 * 1024;
const PACKET_OVERHEAD_BYTES = 1024;
/** How long to inspect packets before reading new ones, which may belong to a pod without a backlog. */
const TURN_MS = 1;

/** A local pod that a domain name rule selects. */
interface Pod {
  readonly name: string;
  readonly addresses: readonly string[];
  /** The name of the set for each of the pod's patterns. */
  readonly sets: ReadonlyMap<string, string>;
  readonly learned: PodAddresses;
  lookups: Lookups | undefined;
}

/**
 * Learns addresses from DNS for the pods that domain name rules select.
 *
 *     query ──> NFQUEUE ──> FairQueue ──> Lookups (remember) ──> release
 *     reply ──> NFQUEUE ──> FairQueue ──> Lookups (match) ──> PodAddresses ──> the pattern's set ──> release
 *
 * Elements expire in the kernel, and packets bypass the queue while it is unbound, so neither depends on the agent.
 * Without a selected pod there is no queue or table, and the DNS library is not loaded.
 */
export class DomainNames implements Reconciler {
  readonly #host: Host;
  readonly #policy: PolicyReconciler;
  readonly #patterns = new DomainPatterns();
  readonly #table: QueueTable;
  /** The addresses of each entry of `DNSTrustedServers`. */
  readonly #resolvers = new Map<string, readonly string[]>();
  #pods = new Map<string, Pod>();
  #podsByAddress = new Map<string, Pod>();
  /** Elements whose pod no longer has the address or the pattern, and that must be deleted from the kernel. */
  #orphans: LearnedAddress[] = [];
  /** Addresses that have stopped belonging to a pod since the last apply. */
  readonly #released = new Set<string>();
  #isStale = false;
  #hasAdopted = false;
  #restoredCreations = 0;
  #statement: Statement | undefined;
  #nextProbeMs = -Infinity;
  #queue: PacketQueue | undefined;
  readonly #backlog = new FairQueue<{ readonly packet: QueuedPacket; readonly segment: Segment }>(BACKLOG_BYTES);
  #nextTurn: NodeJS.Immediate | undefined;
  #warnedAtMs = -Infinity;

  constructor(host: Host, policy: PolicyReconciler) {
    this.#host = host;
    this.#policy = policy;
    this.#table = new QueueTable(policy.managers.dnsTable);
    for (const server of host.config.DNSTrustedServers) this.#resolvers.set(server, canonicalAddresses([server]));
    host.endpoints.onInterfaceChange.add(() => {
      this.#isStale ||= !this.#patterns.isEmpty;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (this.#patterns.onUpdate(message)) this.#isStale = true;
    if (message.msg === "AddressesReleased") for (const address of message.addresses) this.#released.add(address);
    if (message.msg !== "ServiceUpdate" && message.msg !== "ServiceRemove") return;
    const server = `${SERVICE_PREFIX}${message.namespace}/${message.name}`;
    if (!this.#resolvers.has(server)) return;
    this.#resolvers.set(server, message.msg === "ServiceUpdate" ? canonicalAddresses(message.cluster_ips) : []);
    this.#isStale = true;
  }

  /** Runs before the policy rules change, so that a new pod never inherits the elements of a reused address. */
  async apply(context: ApplyContext): Promise<void> {
    const isStale = this.#isStale;
    this.#isStale = false;
    if (isStale) this.#selectPods();
    this.#adopt(context);
    if (this.#released.size > 0) for (const { learned } of this.#pods.values()) this.#release(learned);
    this.#released.clear();
    this.#deleteOrphans(context);
    if (this.#pods.size === 0) {
      if (isStale) this.#table.clear();
      void this.stop();
      return;
    }
    const hadStatement = this.#statement !== undefined;
    // A probe aborts a transaction, which is too slow to repeat in every apply.
    if (!hadStatement && context.nowMs >= this.#nextProbeMs) {
      this.#statement = probeQueue(context.kernel.nft, DNS_QUEUE);
      this.#nextProbeMs = context.nowMs + RETRY_MS;
    }
    const resolvers = [...new Set([...this.#resolvers.values()].flat())];
    if (this.#statement !== undefined && (isStale || !hadStatement))
      this.#table.update(this.#statement, [...this.#podsByAddress.keys()], resolvers);
    const problem = await this.#listen(resolvers.length > 0);
    if (problem === undefined) return;
    const message = `Rules with domainNames allow no new addresses, because ${problem.cause}`;
    const { remedy } = problem;
    context.protection.problems = [{ kind: "DomainNamesUnavailable", subject: "domainNames", message, remedy }];
    context.requeueAt(context.nowMs + RETRY_MS);
  }

  /** Runs after the policy rules change. Refills the sets if they were recreated, as by a repair or a rebuild. */
  restore(context: ApplyContext): void {
    const creations = this.#policy.programmer.timeoutSetCreations;
    if (creations === this.#restoredCreations) return;
    const nowMs = this.#host.clock.monotonicMs();
    const entries = [...this.#pods.values()].flatMap(({ learned }) => learned.entries);
    try {
      for (const added of batches(entries.filter((entry) => entry.expiresAtMs > nowMs && this.#hasSet(entry))))
        this.#write({ added });
      this.#restoredCreations = creations;
    } catch (error) {
      context.fail("restore the addresses learned from DNS", error);
    }
  }

  /**
   * Returns whether a tracked flow's destination counts as a member of a pattern's set. The first case that applies
   * decides:
   *
   * 1. The pod has resolved the address for this set, even if it has expired: true.
   * 2. The pod has lost a pattern that had the address: true if one of the address's names matches this set.
   * 3. Otherwise the address may have been forgotten at a restart or eviction: true if a domain name rule marked the
   *    flow.
   */
  isResolved({ mark, original, reply }: Flow, set: string): boolean {
    const pod = this.#podsByAddress.get(original.source);
    if (pod === undefined) return false;
    const ends = { podAddress: original.source, address: reply.source };
    if (pod.learned.has({ ...ends, set })) return true;
    const names = pod.learned.withdrawnNames(ends);
    if (names !== undefined) return names.some((name) => setsFor(pod, name).includes(set));
    return (mark & this.#host.config.marks.resolved) !== 0;
  }

  /** Returns the addresses that the local pods have resolved, including closed and recently expired ones. */
  resolutions(): Resolution[] {
    return [...this.#podsByAddress.keys()].flatMap((podAddress) => this.resolutionsOf(podAddress));
  }

  /** Returns the resolutions of a pod address, or only those that lead to `address`, directly or through a Service. */
  resolutionsOf(podAddress: string, address?: string): Resolution[] {
    const nowMs = this.#host.clock.monotonicMs();
    return (this.#podsByAddress.get(podAddress)?.learned.entries ?? [])
      .filter((entry) => entry.podAddress === podAddress && entry.address === (address ?? entry.address))
      .map((entry) => ({ ...entry, names: [entry.name], expiresInMs: Math.max(0, entry.expiresAtMs - nowMs) }));
  }

  async stop(): Promise<void> {
    // Closing the queue drops the packets that it holds.
    this.#inspectBacklog(Infinity);
    const queue = this.#queue;
    this.#queue = undefined;
    await queue?.close();
  }

  #selectPods(): void {
    const { endpoints } = this.#host;
    const previous = this.#pods;
    this.#pods = new Map();
    for (const interfaceName of endpoints.interfaceNames()) {
      const workload = endpoints.ownerOf(interfaceName);
      const patterns = workload === undefined ? [] : [...this.#patterns.of(workload.endpoint)];
      if (workload === undefined || patterns.length === 0) continue;
      const name = boundedName("", workload.id.workload, MAX_POD_LENGTH);
      const key = `${interfaceName} ${name}`;
      const { learned = new PodAddresses(), lookups } = previous.get(key) ?? {};
      const sets = new Map(patterns.map((pattern) => [pattern, domainSet(pattern, 4).name]));
      this.#pods.set(key, { name, addresses: addressesOf(workload.endpoint), sets, learned, lookups });
    }
    const pods = [...this.#pods.values()];
    this.#podsByAddress = new Map(pods.flatMap((pod) => pod.addresses.map((address) => [address, pod] as const)));
    for (const { learned } of previous.values()) this.#release(learned);
  }

  /** Turns the entries that their pod may no longer use, and those with a released address at either end, into orphans. */
  #release(learned: PodAddresses): void {
    let sets: ReadonlySet<string> | undefined;
    for (const entry of learned.entries) {
      const pod = this.#podsByAddress.get(entry.podAddress);
      const isReleased = this.#released.has(entry.podAddress) || this.#released.has(entry.address);
      if (!isReleased && pod?.learned === learned && (sets ??= new Set(pod.sets.values())).has(entry.set)) continue;
      learned.withdraw(entry);
      this.#orphans.push(entry);
    }
  }

  /** Takes over the previous run's elements. Without a selected pod, the first apply deletes their sets instead. */
  #adopt(context: ApplyContext): void {
    if (this.#hasAdopted) return;
    try {
      const entries = this.#pods.size === 0 ? [] : readLearnedAddresses(context.kernel.nft, context.nowMs);
      for (const entry of entries.sort((a, b) => a.expiresAtMs - b.expiresAtMs)) {
        const pod = this.#podsByAddress.get(entry.podAddress);
        if (pod?.name === entry.pod) pod.learned.adopt(entry);
        else this.#orphans.push(entry);
      }
      for (const { learned } of this.#pods.values()) this.#release(learned);
      this.#hasAdopted = true;
    } catch (error) {
      context.fail("read the addresses learned from DNS", error);
    }
  }

  #deleteOrphans(context: ApplyContext): void {
    const bySet = Map.groupBy(this.#orphans, ({ address, set }) => `${familyOf(address)} ${set}`);
    this.#orphans = [];
    for (const removed of [...bySet.values()].flatMap(batches))
      try {
        this.#write({ removed });
      } catch (error) {
        // The elements went with their set.
        if (failedWith(error, "ENOENT")) continue;
        pushAll(this.#orphans, removed);
        context.fail("delete addresses learned from DNS", error);
      }
  }

  /** Binds the queue unless it is bound. Returns the reason if nothing can be learned. */
  async #listen(hasResolver: boolean): Promise<{ cause: string; remedy: string } | undefined> {
    const { config, kernel, log, requestApply, signal } = this.#host;
    const remedy = "Load the kernel module nfnetlink_queue, and either nft_queue or both nft_compat and xt_NFQUEUE";
    const isRejected = !this.#policy.programmer.isSupported(this.#policy.managers.dnsTable);
    if (this.#statement === undefined || isRejected || kernel.openPacketQueue === undefined)
      return { cause: "the kernel cannot queue packets", remedy };
    const { Lookups } = await import("./lookups.ts");
    for (const pod of this.#pods.values()) pod.lookups ??= new Lookups();
    if (signal.aborted) return undefined;
    try {
      this.#queue ??= kernel.openPacketQueue({
        queue: DNS_QUEUE,
        onPacket: (packet) => this.#onPacket(packet),
        onError: (error) => {
          log("warn", "Failed to read the DNS queue; binding it again", { error: error.message });
          this.#queue = undefined;
          requestApply(1000);
        },
      });
    } catch (error) {
      const cause = `the DNS queue cannot be bound: ${messageOf(error)}`;
      return { cause, remedy: `${remedy}, and stop any other program that uses NFQUEUE ${DNS_QUEUE}` };
    }
    if (hasResolver) return undefined;
    return {
      cause: `no trusted resolver has an address (DNSTrustedServers=${config.DNSTrustedServers.join(",")})`,
      remedy: "Set DNSTrustedServers to the Service or the addresses that the pods send DNS queries to",
    };
  }

  #onPacket(packet: QueuedPacket): void {
    const segment = parseSegment(packet.bytes);
    const pod = segment && this.#podOf(segment, packet);
    if (segment === undefined || pod === undefined) return packet.release("accept");
    const evicted = this.#backlog.push(pod.name, { packet, segment }, packet.bytes.length + PACKET_OVERHEAD_BYTES);
    for (const item of evicted) item.packet.release("drop");
    this.#nextTurn ??= setImmediate(() => this.#inspectBacklog(TURN_MS));
  }

  #podOf({ destination, source }: Segment, { isPrerouting: isQuery }: QueuedPacket): Pod | undefined {
    return this.#podsByAddress.get(isQuery ? source : destination);
  }

  /** Inspects and releases waiting packets for about `durationMs`, and schedules another turn if some remain. */
  #inspectBacklog(durationMs: number): void {
    const { clock } = this.#host;
    clearImmediate(this.#nextTurn);
    const endMs = clock.monotonicMs() + durationMs;
    while (!this.#backlog.isEmpty && clock.monotonicMs() < endMs)
      this.#backlog.serve(({ packet, segment }) => {
        const startMs = clock.monotonicMs();
        this.#inspect(segment, packet, startMs);
        packet.release("accept");
        return clock.monotonicMs() - startMs;
      });
    this.#nextTurn = this.#backlog.isEmpty ? undefined : setImmediate(() => this.#inspectBacklog(TURN_MS));
  }

  #inspect(segment: Segment, packet: QueuedPacket, nowMs: number): void {
    const pod = this.#podOf(segment, packet);
    if (pod?.lookups === undefined) return;
    if (packet.isPrerouting) pod.lookups.onQuery(segment, nowMs, (name) => setsFor(pod, name).length > 0);
    else for (const answer of pod.lookups.onReply(segment, nowMs)) this.#learn(pod, answer, nowMs);
  }

  #learn(pod: Pod, { addresses, name }: Answer, nowMs: number): void {
    const sets = setsFor(pod, name);
    const entries = addresses.flatMap(({ address, ttlSeconds }) => {
      const expiresAtMs =
        nowMs + 1000 * Math.min(Math.max(ttlSeconds, this.#host.config.DNSMinimumTTL), MAX_TTL_SECONDS);
      return pod.addresses
        .filter((podAddress) => familyOf(podAddress) === familyOf(address))
        .flatMap((podAddress) => sets.map((set) => ({ set, pod: pod.name, podAddress, name, address, expiresAtMs })))
        .filter((entry) => this.#hasSet(entry));
    });
    try {
      if (!pod.learned.learn(entries, nowMs, (change) => this.#write(change)))
        this.#warn(pod, name, "The pod resolves new addresses too quickly");
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#warn(pod, name, error.message);
    }
  }

  #warn(pod: Pod, name: string, error: string): void {
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = nowMs;
    this.#host.log("warn", "Failed to allow the addresses of a DNS reply", { pod: pod.name, name, error });
  }

  /** Returns false if the set is not in the kernel, as when its policy failed closed or its IP family is disabled. */
  #hasSet({ address, set }: LearnedAddress): boolean {
    return this.#policy.managers.tables.get(familyOf(address))?.isSetApplied(set) === true;
  }

  #write({ added = [], removed = [] }: { added?: LearnedAddress[]; removed?: LearnedAddress[] }): void {
    // An evicted element's set may be gone, which must not fail the additions of the same transaction.
    const present = added.length === 0 ? removed : removed.filter((entry) => this.#hasSet(entry));
    const run = this.#policy.programmer.runOutOfBand.bind(this.#policy.programmer);
    writeLearnedAddresses(run, { added, removed: present }, this.#host.clock.monotonicMs());
  }
}

function setsFor(pod: Pod, name: string): string[] {
  return patternsMatching(name).flatMap((pattern) => pod.sets.get(pattern) ?? []);
}

/** Returns the canonical form of the texts that are IP addresses. */
function canonicalAddresses(texts: readonly string[]): string[] {
  return texts.flatMap((text) => canonicalAddress(text) ?? []);
}

function batches<T>(items: readonly T[]): T[][] {
  const count = Math.ceil(items.length / BATCH_ELEMENTS);
  return Array.from({ length: count }, (_, i) => items.slice(i * BATCH_ELEMENTS, (i + 1) * BATCH_ELEMENTS));
}
