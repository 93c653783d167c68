/** Names the ends of uploaded flows as of their time, and checks what nodes say of their own. See docs/design/flows.md#names. */
import { type CidrTrie, parseAddress } from "@bulrush/ip";
import { endsOf, type FlowPeer, type RecordedFlow, type UploadedFlow } from "@bulrush/proto/flows";
import type { WatchBatch } from "./cluster-watch.ts";
import { type Database, load, type Meta } from "./database.ts";
import { loadTenures, saveTenures, type Tenure, type ThinPeer } from "./tenures.ts";

/** The two ends of a connection see it at times that differ by up to this much. */
const SLACK_MS = 500;
/** How long a flow waits for a late update, for a starting pod's address, and for another node's spool. */
const WAIT_MS = { update: 5000, address: 20_000, spool: 60_000 } as const;
/** A node may learn this much later than the manager that its pod was deleted. */
const DELETION_DELAY_MS = 60_000;

type End = UploadedFlow["source"];

/** Flows of one node, by the manager's clock. */
export interface Report {
  readonly node: string;
  /** False without node identity. A client can then claim any node, and there is nothing to verify. */
  readonly isAuthenticated: boolean;
  readonly trustedResolvers: readonly string[];
  readonly flows: readonly UploadedFlow[];
}

export type NamedFlow = RecordedFlow & Record<"source" | "destination", ThinPeer> & Pick<UploadedFlow, "isOngoing">;

export type PodRanges = Readonly<Record<"networks" | "sites", CidrTrie<true>>>;

interface Circumstances extends Pick<WatchBatch, "starting">, Pick<Meta, "watches" | "firstWatchMs"> {
  readonly ranges: PodRanges;
  readonly nowMs: number;
}

/** Returns the flows whose names are final, and the reports whose flows must be tried again later. */
export async function nameFlows(db: Database, reports: readonly Report[], circumstances: Circumstances) {
  const claims = reports.flatMap(({ flows }) => flows.flatMap(claimsFor));
  const tenures = await loadTenures(db, "claim", claims);
  const recent = tenures.filter(({ doubtMs = 0 }) => doubtMs > circumstances.nowMs - WAIT_MS.spool);
  const nodes = recent.map(({ node }) => node);
  const uploadedMs = new Map((await load(db, "ledgers", nodes)).map(({ id, to_ms }) => [id, to_ms]));
  const awaited = recent.filter(({ node, doubtMs = 0 }) => (uploadedMs.get(node) ?? 0) < doubtMs);
  const namer = new Namer(tenures, new Set(awaited), circumstances);
  await saveTenures(db, new Set(reports.flatMap((report) => namer.takeEvidence(report))));
  const named: NamedFlow[] = [];
  const waiting = reports.map((report) => {
    const flows = report.flows.filter((flow) => {
      const result = namer.name(flow, report);
      if (result !== undefined && !namer.isMoot(result)) named.push(result);
      return result === undefined;
    });
    return { ...report, flows };
  });
  return { named, waiting: waiting.filter(({ flows }) => flows.length > 0) };
}

function claimsFor({ source, destination, service, resolver }: UploadedFlow): string[] {
  const ofEnd = (end: End): string[] => [end.primary ?? end.address, ...(podOf(end) ? [`pod ${podOf(end)}`] : [])];
  const services = [service?.address, service && `:${service.port}`, resolver].flatMap((at) => at ?? []);
  return [...ofEnd(source), ...ofEnd(destination), ...services.map((at) => `service ${at}`)];
}

/** Returns the `NAMESPACE/NAME` of the pod that the agent has named, if any. */
function podOf({ peer }: End): string | undefined {
  return peer?.kind === "workload" ? `${peer.namespace}/${peer.pod}` : undefined;
}

function unknown(address: string): FlowPeer {
  return { kind: "unknown", name: address, address };
}

function isPossible({ fromMs, until_ms }: Tenure, { firstMs, lastMs }: UploadedFlow): boolean {
  return fromMs <= lastMs + SLACK_MS && until_ms >= firstMs - SLACK_MS;
}

/** Returns whether the holder is known to have had the claim at some time of the flow. */
function isCertain(tenure: Tenure, { firstMs, lastMs }: UploadedFlow): boolean {
  const { sureFromMs, sureUntilMs, earlierMs = -1, laterMs = Infinity } = tenure;
  return (
    sureFromMs <= lastMs + SLACK_MS && sureUntilMs >= firstMs - SLACK_MS && firstMs > earlierMs && lastMs < laterMs
  );
}

function isClaimed({ holder }: Tenure, end: End): boolean {
  return holder.name === podOf(end) && (end.uidHash ?? holder.uidHash) === (holder.uidHash ?? end.uidHash);
}

class Namer {
  readonly #byClaim: ReadonlyMap<string, Tenure[]>;
  /** The tenures in doubt whose nodes may still upload evidence. */
  readonly #awaited: ReadonlySet<Tenure>;
  readonly #now: Circumstances;

  constructor(tenures: readonly Tenure[], awaited: ReadonlySet<Tenure>, now: Circumstances) {
    this.#byClaim = Map.groupBy(tenures, ({ claim }) => claim);
    this.#awaited = awaited;
    this.#now = now;
  }

  /** A node knows which of its pods had an address while the manager did not watch. Returns the tenures that changed. */
  takeEvidence({ node, flows }: Report): Tenure[] {
    const learn = (tenure: Tenure, end: End, flow: UploadedFlow): boolean => {
      const { firstMs, lastMs } = flow;
      const isWithin = firstMs >= tenure.sureFromMs && lastMs <= tenure.sureUntilMs;
      if (tenure.doubtMs === undefined || tenure.node !== node || isWithin || !isPossible(tenure, flow)) return false;
      if (isClaimed(tenure, end)) {
        tenure.sureFromMs = Math.max(tenure.fromMs, Math.min(tenure.sureFromMs, firstMs));
        tenure.sureUntilMs = Math.min(tenure.until_ms, Math.max(tenure.sureUntilMs, lastMs));
      } else if (firstMs < tenure.sureFromMs) tenure.earlierMs = Math.max(tenure.earlierMs ?? 0, lastMs);
      else tenure.laterMs = Math.min(tenure.laterMs ?? Infinity, firstMs);
      return true;
    };
    return flows.flatMap((flow) =>
      [flow.source, flow.destination]
        .filter(podOf)
        .flatMap((end) => this.#of(end.primary ?? end.address).filter((tenure) => learn(tenure, end, flow))),
    );
  }

  /** Returns undefined if a name may still change. */
  name(uploaded: UploadedFlow, report: Report): NamedFlow | undefined {
    const { resolver, domain, service, source, destination, ...flow } = uploaded;
    const isEgress = flow.direction === "egress";
    const [ownEnd, farEnd] = isEgress ? [source, destination] : [destination, source];
    const own = this.#ownPeer(ownEnd, uploaded, report);
    // A total spans no change of owner, so one that began before the record is named as of its end.
    const period = flow.firstMs < (this.#now.firstWatchMs ?? 0) ? { ...uploaded, firstMs: flow.lastMs } : uploaded;
    const far = this.#claimedPeer(farEnd, uploaded, report) ?? this.#peerAt(farEnd, period);
    if (own === undefined || far === undefined) return undefined;
    const ends = isEgress ? { source: own.peer, destination: far } : { source: far, destination: own.peer };
    const name = service && this.#serviceAt(service, flow.protocol, uploaded);
    const resolvedBy = resolver && this.#serviceAt({ address: resolver, port: 53 }, "udp", uploaded);
    const isTrusted = resolver === undefined || report.trustedResolvers.some((each) => each === resolvedBy);
    const hasDomain = ["external", "unknown"].includes(ends.destination.kind) || flow.domainReason !== undefined;
    const { name: _claimed, ...address } = service ?? { address: "" };
    return {
      ...flow,
      ...ends,
      ...(service && { service: name ? { ...address, name } : address }),
      ...(hasDomain && isTrusted && domain !== undefined && { domain }),
      node: report.node,
      ...(!own.isVerified && (report.isAuthenticated || own.peer.kind === "unknown") && { unverified: true }),
    };
  }

  /** Agents start before the manager. Their flows from before the record are kept only if the peer is known. */
  isMoot(flow: NamedFlow): boolean {
    const isEarly = flow.lastMs < (this.#now.firstWatchMs ?? 0);
    return isEarly && !flow.unverified && endsOf(flow).some(({ kind }) => kind === "unknown");
  }

  #of(claim: string): readonly Tenure[] {
    return this.#byClaim.get(claim) ?? [];
  }

  #isWatched({ firstMs, lastMs }: UploadedFlow): boolean {
    return this.#now.watches.some(([fromMs, toMs]) => fromMs <= firstMs && lastMs <= toMs);
  }

  /** Returns whether a flow fits between two watches. The node chooses the times, so any others prove nothing. */
  #isInOutage({ firstMs, lastMs }: UploadedFlow): boolean {
    const next = this.#now.watches.findIndex(([fromMs], i) => i > 0 && lastMs <= fromMs + DELETION_DELAY_MS);
    return firstMs >= (this.#now.watches[next - 1]?.[1] ?? Infinity) - DELETION_DELAY_MS;
  }

  /** Names the end at which a flow was recorded. */
  #ownPeer(end: End, flow: UploadedFlow, report: Report): { peer: ThinPeer; isVerified: boolean } | undefined {
    const { address, peer: claim } = end;
    let peer = this.#claimedPeer(end, flow, report);
    if (peer === undefined && claim?.kind === "workload") {
      if (this.#now.nowMs - flow.lastMs < WAIT_MS.update) return undefined;
      const rivals = [...this.#of(end.primary ?? address), ...this.#of(`pod ${podOf(end)}`)];
      const mayHaveRun = !this.#isWatched(flow) && this.#isInOutage(flow) && !rivals.some((it) => isCertain(it, flow));
      const isKept = mayHaveRun || !report.isAuthenticated;
      return { peer: isKept ? { ...claim, address, node: report.node } : unknown(address), isVerified: false };
    }
    peer ??= this.#peerAt(end, flow);
    if (peer === undefined) return undefined;
    const host = peer.kind === "node" ? peer.name : (peer.node ?? report.node);
    if (host !== report.node && report.isAuthenticated) return { peer: unknown(address), isVerified: false };
    return { peer, isVerified: peer.kind !== "unknown" || peer.namespace === undefined };
  }

  /** Returns the manager's description of an end that the agent has named, if that is the node or was scheduled to it. */
  #claimedPeer(end: End, flow: UploadedFlow, report: Report): ThinPeer | undefined {
    if (end.peer?.kind === "node") return { kind: "node", name: report.node, address: end.address };
    const pods = this.#of(`pod ${podOf(end)}`).filter(
      (pod) => pod.node === report.node && isClaimed(pod, end) && flow.firstMs <= pod.until_ms + DELETION_DELAY_MS,
    );
    const pod = pods.find((each) => isCertain(each, flow)) ?? pods[0];
    return pod && podPeer(pod, end.address, flow);
  }

  /** Names an end by its address. */
  #peerAt({ address, primary }: End, flow: UploadedFlow): ThinPeer | undefined {
    const { nowMs, ranges, starting } = this.#now;
    const ageMs = nowMs - flow.lastMs;
    const parsed = parseAddress(primary ?? address);
    const isNearPods = parsed !== undefined && ranges.sites.lookup(parsed) !== undefined;
    const all = this.#of(primary ?? address);
    const possible = all.filter((tenure) => isPossible(tenure, flow));
    const pods = possible.filter(
      ({ holder, node }) =>
        holder.kind === "pod" && (!holder.isUnchecked || (isNearPods && possible.every((each) => each.node === node))),
    );
    if (pods.length === 0) {
      const [name, rival] = new Set(possible.flatMap(({ holder }) => (holder.kind === "node" ? holder.name : [])));
      if (name !== undefined) return rival === undefined ? { kind: "node", name, address } : unknown(address);
      if (!isNearPods) return { kind: "external", name: address, address };
      if (ageMs < (starting.length > 0 ? WAIT_MS.address : WAIT_MS.update)) return undefined;
      const isForPods = ranges.networks.lookup(parsed) !== undefined || all.some(({ holder }) => holder.kind === "pod");
      return isForPods || !this.#isWatched(flow) ? unknown(address) : { kind: "external", name: address, address };
    }
    const isInDoubt = (pod: Tenure): boolean => pod.sureFromMs > flow.firstMs || pod.sureUntilMs < flow.lastMs;
    if (pods.some((pod) => this.#awaited.has(pod) && isInDoubt(pod))) return undefined;
    const holders = pods.filter((pod) => isCertain(pod, flow)).sort((a, b) => a.until_ms - b.until_ms);
    const owner = holders.at(-1);
    const isCovered =
      holders.some(({ sureFromMs }) => sureFromMs <= flow.firstMs + SLACK_MS) &&
      holders.some(({ sureUntilMs }) => sureUntilMs >= flow.lastMs - SLACK_MS);
    const peers = holders.map((pod) => podPeer(pod, address, flow));
    if (owner === undefined || !isCovered || peers.some(({ traits }) => traits !== peers[0]?.traits))
      return unknown(address);
    // The address may already belong to a pod of the same node that has not reported it.
    const heirs = starting.filter(({ node, createdMs }) => node === owner.node && createdMs <= flow.lastMs);
    if (heirs.length === 0) return peers.at(-1);
    if (ageMs < WAIT_MS.address) return undefined;
    const isLeaving = owner.holder.isTerminating === true;
    return isLeaving || heirs.some(({ name }) => name === owner.holder.name) ? unknown(address) : peers.at(-1);
  }

  #serviceAt({ address, port }: { address: string; port?: number }, protocol: string, flow: UploadedFlow) {
    const services = [...this.#of(`service ${address}`), ...this.#of(`service :${port}`)]
      .filter((tenure) => isPossible(tenure, flow) && tenure.holder.ports?.includes(`${protocol} ${port}`))
      .map(({ holder }) => holder)
      .sort((a, b) => (a.rank ?? 0) - (b.rank ?? 0));
    const [first] = services;
    return services.some(({ name, rank }) => rank === first?.rank && name !== first?.name) ? undefined : first?.name;
  }
}

/** A kubelet chooses the names and labels of its mirror pods, so they stand for no workload, even to an honest agent. */
function podPeer({ holder, versions }: Tenure, address: string, flow: UploadedFlow): ThinPeer {
  const { peer } = versions.findLast(({ sinceMs }) => sinceMs <= flow.lastMs) ?? (versions[0] as Tenure["versions"][0]);
  if (!holder.isMirror) return { ...peer, address };
  const { traits: _traits, identity: _identity, labels: _labels, ...place } = peer;
  return { ...place, ...unknown(address) };
}
