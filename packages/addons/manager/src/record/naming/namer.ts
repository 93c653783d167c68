/**
 * Decides who was at each end of a flow. A wrong name would become a wrong rule, so an end that two workloads could
 * have held is `unknown`, and a flow waits while an update that could settle it may still arrive.
 * See docs/design/flows.md#names.
 */
import { must } from "@bulrush/base";
import { type CidrTrie, parseAddress } from "@bulrush/ip";
import { endsOf, type FlowPeer, type RecordedFlow, type UploadedFlow } from "@bulrush/proto/flows";
import { FOREVER_MS, type FlowSide, type WatchPeriodRow } from "../storage/schema.ts";
import type { PodRange, StartingPod } from "./cluster-watch.ts";
import type { CompactPeer } from "./label-sets.ts";
import {
  addressOfEnd,
  type FlowTimes,
  isCertain,
  isOfNamedPod,
  isPossible,
  type LeaseIndex,
  SLACK_MS,
  type UploadedEnd,
} from "./lease-index.ts";
import type { Lease } from "./leases.ts";

/** How long a flow waits for a late update, for a starting pod's address, and for another node's spool. */
export const NAMING_WAIT_MS = { update: 5000, address: 20_000, spool: 60_000 } as const;
/** A node may learn this much later than the manager that its pod was deleted. */
const DELETION_DELAY_MS = 60_000;

/** Flows of one node, by the manager's clock. */
export interface NodeFlows {
  readonly node: string;
  /** False without node identity. A client can then claim any node, and there is nothing to verify. */
  readonly isAuthenticated: boolean;
  readonly trustedResolvers: readonly string[];
  readonly flows: readonly UploadedFlow[];
}

export type NamedFlow = RecordedFlow & Record<FlowSide, CompactPeer> & Pick<UploadedFlow, "isOngoing">;

export type PodRangeTries = Readonly<Record<PodRange["kind"], CidrTrie<true>>>;

/** The inputs of naming other than the leases. */
export interface ClusterKnowledge {
  readonly ranges: PodRangeTries;
  readonly starting: readonly StartingPod[];
  readonly watchPeriods: readonly WatchPeriodRow[];
  readonly firstWatchMs: number;
  readonly nowMs: number;
}

/** The end at which a flow was recorded. */
interface OwnEnd {
  readonly peer: CompactPeer;
  readonly isUnverified: boolean;
}

/** Each method returns "wait" if its answer may still change. */
export class Namer {
  readonly #leases: LeaseIndex;
  readonly #awaited: ReadonlySet<Lease>;
  readonly #cluster: ClusterKnowledge;

  /** @param awaited The uncertain leases whose nodes may still upload evidence. */
  constructor(leases: LeaseIndex, awaited: ReadonlySet<Lease>, cluster: ClusterKnowledge) {
    this.#leases = leases;
    this.#awaited = awaited;
    this.#cluster = cluster;
  }

  name(uploaded: UploadedFlow, report: NodeFlows): NamedFlow | "wait" {
    const { resolver: _, domain, service, source, destination, ...flow } = uploaded;
    const isEgress = flow.direction === "egress";
    const own = this.#ownEnd(isEgress ? source : destination, uploaded, report);
    const far = this.#farEnd(isEgress ? destination : source, uploaded, report);
    if (own === "wait" || far === "wait") return "wait";
    const ends = isEgress ? { source: own.peer, destination: far } : { source: far, destination: own.peer };
    const needsDomain = ["external", "unknown"].includes(ends.destination.kind) || flow.domainReason !== undefined;
    return {
      ...flow,
      ...ends,
      ...(service && { service: this.#nameService(service, uploaded) }),
      ...(domain !== undefined && needsDomain && this.#isResolverTrusted(uploaded, report) && { domain }),
      node: report.node,
      ...(own.isUnverified && { unverified: true }),
    };
  }

  /** Returns whether later connections like this one get the same names for as long as no lease changes. */
  isSettled(uploaded: UploadedFlow, named: NamedFlow): boolean {
    if (named.unverified || endsOf(named).some(({ kind }) => kind === "unknown")) return false;
    const isLasting = (lease: Lease): boolean => lease.until_ms === FOREVER_MS && !lease.is_terminating;
    return endsOf(uploaded).every((end) => {
      const holders = this.#leases.atAddress(end).filter((lease) => isPossible(lease, uploaded));
      const pods = this.#leases.ofPod(end).filter((lease) => lease.node === named.node && isOfNamedPod(lease, end));
      return holders.every(isLasting) && (end.peer?.kind !== "workload" || pods.some(isLasting));
    });
  }

  #nameService(service: NonNullable<UploadedFlow["service"]>, flow: UploadedFlow): typeof service {
    const { name: _claimed, ...destination } = service;
    const name = this.#leases.serviceAt(destination, flow.protocol, flow);
    return name === undefined ? destination : { ...destination, name };
  }

  #isResolverTrusted(flow: UploadedFlow, { trustedResolvers }: NodeFlows): boolean {
    if (flow.resolver === undefined) return true;
    const service = this.#leases.serviceAt({ address: flow.resolver, port: 53 }, "udp", flow);
    return service !== undefined && trustedResolvers.includes(service);
  }

  #farEnd(end: UploadedEnd, flow: FlowTimes, report: NodeFlows): CompactPeer | "wait" {
    // A total spans no change of owner, so one that began before the record is named as of its end.
    const beganBeforeRecord = flow.firstMs < this.#cluster.firstWatchMs;
    const times = beganBeforeRecord ? { firstMs: flow.lastMs, lastMs: flow.lastMs } : flow;
    return this.#confirmClaim(end, flow, report) ?? this.#peerAt(end, times);
  }

  /** A node is believed only about itself and the pods that were scheduled to it. */
  #ownEnd(end: UploadedEnd, flow: FlowTimes, report: NodeFlows): OwnEnd | "wait" {
    const confirmed = this.#confirmClaim(end, flow, report);
    if (confirmed === undefined && end.peer?.kind === "workload")
      return this.#unconfirmedPod(end, end.peer, flow, report);
    const peer = confirmed ?? this.#peerAt(end, flow);
    if (peer === "wait") return "wait";
    const host = peer.kind === "node" ? peer.name : peer.node;
    if (report.isAuthenticated && host !== undefined && host !== report.node)
      return { peer: unknown(end.address), isUnverified: true };
    const isMirrorPod = peer.kind === "unknown" && peer.namespace !== undefined;
    if (host !== undefined || !report.isAuthenticated) return { peer, isUnverified: isMirrorPod };
    if (peer.kind === "external") return { peer, isUnverified: true };
    const mayBeOwnPod = this.#leases.atAddress(end).some(({ node }) => node === report.node) || this.#isInOutage(flow);
    return { peer, isUnverified: !mayBeOwnPod };
  }

  /** Names a pod that the node claims, but that the manager has not seen there. It may have run during an outage. */
  #unconfirmedPod(end: UploadedEnd, claimed: FlowPeer, flow: FlowTimes, report: NodeFlows): OwnEnd | "wait" {
    if (this.#cluster.nowMs - flow.lastMs < NAMING_WAIT_MS.update) return "wait";
    const peer = { ...claimed, address: end.address, node: report.node };
    if (!report.isAuthenticated) return { peer, isUnverified: false };
    const knownLeases = [...this.#leases.atAddress(end), ...this.#leases.ofPod(end)];
    const mayHaveRun = this.#isInOutage(flow) && !knownLeases.some((lease) => isCertain(lease, flow));
    return { peer: mayHaveRun ? peer : unknown(end.address), isUnverified: true };
  }

  /** Returns the manager's description of an end that the agent has named, if that is the node or was scheduled to it. */
  #confirmClaim(end: UploadedEnd, flow: FlowTimes, { node }: NodeFlows): CompactPeer | undefined {
    if (end.peer?.kind === "node") return { kind: "node", name: node, address: end.address };
    const pods = this.#leases
      .ofPod(end)
      .filter((pod) => pod.node === node && isOfNamedPod(pod, end) && flow.firstMs <= pod.until_ms + DELETION_DELAY_MS);
    const pod = pods.find((each) => isCertain(each, flow)) ?? pods[0];
    return pod && podPeer(pod, end.address, flow);
  }

  /** Names an end by its address. */
  #peerAt(end: UploadedEnd, flow: FlowTimes): CompactPeer | "wait" {
    const { address } = end;
    const possible = this.#leases.atAddress(end).filter((lease) => isPossible(lease, flow));
    // Only its node vouches for a finished pod's address, so it may be neither an outside address nor another node's.
    const isCredible = (pod: Lease): boolean =>
      !pod.is_unchecked || (this.#isIn("sites", end) && possible.every(({ node }) => node === pod.node));
    const pods = possible.filter((lease) => lease.kind === "pod" && isCredible(lease));
    if (pods.length > 0) return this.#podAmong(pods, address, flow);
    const nodeLeases = possible.filter(({ kind }) => kind === "node");
    const [node, otherNode] = new Set(nodeLeases.map(({ name }) => name));
    if (node === undefined) return this.#unleasedPeer(end, flow);
    return otherNode === undefined ? { kind: "node", name: node, address } : unknown(address);
  }

  /** Names an address that no known object had at the time. Near the pods' addresses, it may still be a pod's. */
  #unleasedPeer(end: UploadedEnd, flow: FlowTimes): FlowPeer | "wait" {
    const { nowMs, starting } = this.#cluster;
    const external = { kind: "external", name: end.address, address: end.address } as const;
    if (!this.#isIn("sites", end)) return external;
    const waitMs = starting.length > 0 ? NAMING_WAIT_MS.address : NAMING_WAIT_MS.update;
    if (nowMs - flow.lastMs < waitMs) return "wait";
    const isForPods = this.#isIn("networks", end) || this.#leases.atAddress(end).some(({ kind }) => kind === "pod");
    return isForPods || !this.#isWatched(flow) ? unknown(end.address) : external;
  }

  /**
   * Names an address that these pods may have had. The result is `unknown` unless the pods that certainly had it cover
   * the flow's start and end, and all have the same label set.
   */
  #podAmong(pods: readonly Lease[], address: string, flow: FlowTimes): CompactPeer | "wait" {
    const isUncertain = (pod: Lease): boolean =>
      pod.certain_from_ms > flow.firstMs || pod.certain_until_ms < flow.lastMs;
    if (pods.some((pod) => this.#awaited.has(pod) && isUncertain(pod))) return "wait";
    const holders = pods.filter((pod) => isCertain(pod, flow)).sort((a, b) => a.until_ms - b.until_ms);
    const holder = holders.at(-1);
    if (holder === undefined) return unknown(address);
    const peer = podPeer(holder, address, flow);
    const coversStart = holders.some((pod) => pod.certain_from_ms <= flow.firstMs + SLACK_MS);
    const coversEnd = holders.some((pod) => pod.certain_until_ms >= flow.lastMs - SLACK_MS);
    const areAlike = holders.slice(0, -1).every((pod) => podPeer(pod, address, flow).labelSetId === peer.labelSetId);
    if (!coversStart || !coversEnd || !areAlike) return unknown(address);

    // The address may already belong to a pod of the same node that has not reported it.
    const { nowMs, starting } = this.#cluster;
    const successors = starting.filter(({ node, createdMs }) => node === holder.node && createdMs <= flow.lastMs);
    if (successors.length === 0) return peer;
    if (nowMs - flow.lastMs < NAMING_WAIT_MS.address) return "wait";
    const isBeingReplaced = holder.is_terminating === 1 || successors.some(({ name }) => name === holder.name);
    return isBeingReplaced ? unknown(address) : peer;
  }

  #isIn(kind: PodRange["kind"], end: UploadedEnd): boolean {
    const address = parseAddress(addressOfEnd(end));
    return address !== undefined && this.#cluster.ranges[kind].lookup(address) !== undefined;
  }

  #isWatched({ firstMs, lastMs }: FlowTimes): boolean {
    return this.#cluster.watchPeriods.some(({ from_ms, to_ms }) => from_ms <= firstMs && lastMs <= to_ms);
  }

  /** Returns whether a flow fits between two watch periods. The node chooses the times, so any others prove nothing. */
  #isInOutage(flow: FlowTimes): boolean {
    if (this.#isWatched(flow)) return false;
    return this.#cluster.watchPeriods.some((after, i, periods) => {
      const outageStartMs = periods[i - 1]?.to_ms ?? Infinity;
      return flow.firstMs >= outageStartMs - DELETION_DELAY_MS && flow.lastMs <= after.from_ms + DELETION_DELAY_MS;
    });
  }
}

function unknown(address: string): FlowPeer {
  return { kind: "unknown", name: address, address };
}

/** Describes a pod with the labels that it had at the time of a flow. */
function podPeer(pod: Lease, address: string, { lastMs }: FlowTimes): CompactPeer {
  const { versions = [] } = pod.details;
  const version = versions.findLast(({ sinceMs }) => sinceMs <= lastMs) ?? versions[0];
  const { peer } = must(version, "a version of a pod");
  if (!pod.is_mirror) return { ...peer, address };
  // A kubelet chooses the names and labels of its mirror pods, so they stand for no workload.
  const { labelSetId: _labelSetId, identity: _identity, labels: _labels, ...place } = peer;
  return { ...place, ...unknown(address) };
}
