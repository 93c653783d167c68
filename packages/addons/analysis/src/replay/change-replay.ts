import { isStaged } from "@bulrush/calc";
import { sameValue, type Update } from "@bulrush/model";
import {
  type FlowPeer,
  labelVariants,
  localEnd,
  peerName,
  type RecordedFlow,
  workloadIdentity,
} from "@bulrush/proto/flows";
import type { Input } from "../peers/cluster.ts";
import { inEveryCase } from "./cases.ts";
import { withKnownDomains } from "./known-domains.ts";
import { causeOf, isDenyingStage, isUnidentified, Replayer, UNIDENTIFIED } from "./replayer.ts";

/** The recorded traffic from one peer to a port of another, which a change denies or may deny. */
export interface BrokenConnection {
  readonly from: string;
  /** A peer, or the domain name of an external address. */
  readonly to: string;
  /** For example, "TCP 5432". */
  readonly traffic: string;
  /** How often it was opened. One that both ends recorded counts once. */
  readonly count: number;
  /** How many of them got a reply. */
  readonly answered: number;
  readonly lastMs: number;
  /** The rules or defaults that deny the connection, or the reasons why its verdict is unknown. */
  readonly causes: readonly string[];
  /** The latest flow. */
  readonly flow: RecordedFlow;
}

/** The lists start with answered connections, and then with the most frequent. */
export interface ReplayResult {
  readonly broken: readonly BrokenConnection[];
  readonly unknown: readonly BrokenConnection[];
  /** The number of distinct connections that were recorded as allowed. */
  readonly replayed: number;
  /** How many of them are denied both before and after the change. */
  readonly alreadyDenied: number;
  /** How many of them are not {@link realTraffic}, and that the change may deny. They are in neither list. */
  readonly neverConnected: number;
}

/** A flow gets the first outcome that any of its pods' label sets has. */
const OUTCOMES = ["broken", "unknown", "kept", "already-denied"] as const;
interface Finding {
  readonly outcome: (typeof OUTCOMES)[number];
  readonly cause: string;
}

/** One-way datagrams from one peer to more ports of another than this are a scan. */
const MAX_ONE_WAY_PORTS = 5;
/** A sender that keeps its socket is one connection. It outlives the kernel's timeout only if it goes on sending. */
const MIN_STREAM_MS = 120_000;

/**
 * Returns the allowed flows that an application needs: answered ones, and one-way datagrams that were repeated. A
 * refused connection, a single datagram and a scan have nothing to lose. Drafts and checks share this definition.
 */
export function realTraffic(all: readonly RecordedFlow[]): ReadonlySet<RecordedFlow> {
  const allowed = all.filter(({ decision }) => decision.verdict === "allow");
  const datagrams = allowed.filter(({ protocol }) => protocol !== "tcp" && protocol !== "sctp");
  const pairs = Map.groupBy(
    datagrams,
    (flow) => `${peerName(flow.source)} ${flow.domain ?? peerName(flow.destination)}`,
  );
  const needed = [...pairs.values()].flatMap(neededDatagrams);
  const answered = allowed.filter((flow) => flow.answered > 0);
  return new Set([...answered, ...needed]);
}

/** Returns the datagram flows between one pair of peers that were answered, or were repeated and are not a scan. */
function neededDatagrams(flowsOfPair: readonly RecordedFlow[]): RecordedFlow[] {
  const byPort = Map.groupBy(flowsOfPair, trafficOf);
  const ports = Array.from(byPort.values(), (flows) => ({ flows, ...totalsOf(flows) }));
  const oneWay = ports.filter(({ answered }) => answered === 0).sort((a, b) => a.count - b.count);
  const isScan = oneWay.length > MAX_ONE_WAY_PORTS;
  const medianCount = oneWay[Math.floor(oneWay.length / 2)]?.count ?? 0;
  // During a scan, a port counts only if it got far more connections than the median port.
  const noiseLevel = isScan ? 4 * medianCount : 1;
  return ports.flatMap(({ flows, count, answered }) => {
    if (answered > 0 || count > noiseLevel) return flows;
    return noiseLevel <= 1 && flows.some(isStream) ? flows : [];
  });
}

function isStream({ firstMs, lastMs }: RecordedFlow): boolean {
  return lastMs - firstMs >= MIN_STREAM_MS;
}

/**
 * Returns the connections that were recorded as allowed, and that `before` allows and `after` denies.
 *
 * @param namespace Set if the states have the policies of only this namespace and the global ones.
 */
export function replayChange(
  before: Input,
  after: Input,
  recordedFlows: readonly RecordedFlow[],
  namespace?: string,
): ReplayResult {
  const flows = withKnownDomains(recordedFlows);
  const baseline = new Replayer(before, { namespace });
  const scopes = [...changedScopes(before.updates, after.updates), ...changedScopes(after.updates, before.updates)];
  const change = { before: baseline, after: new Replayer(after, { baseline, namespace }), scopes: new Set(scopes) };
  // Ignore the flows that a node reports for a pod that it is known not to have run.
  const allowed = flows.filter(
    (flow) => flow.decision.verdict === "allow" && !(flow.unverified && localEnd(flow).kind === "unknown"),
  );
  const connections = Map.groupBy(allowed, (flow) => connectionKey(peerName(flow.source), flow));
  const traffic = realTraffic(flows);
  const broken: BrokenConnection[] = [];
  const unknown: BrokenConnection[] = [];
  let alreadyDenied = 0;
  let neverConnected = 0;
  for (const recorded of connections.values()) {
    const hasTraffic = recorded.some((flow) => traffic.has(flow));
    const siblings = hasTraffic ? recorded.filter((flow) => traffic.has(flow)) : recorded;
    const findings = siblings.map((flow) => {
      const variants = labelVariants(flow).map((each) =>
        compare(change, each, () => otherEndOf(each, siblings, connections)),
      );
      const [worst] = variants.sort((a, b) => OUTCOMES.indexOf(a.outcome) - OUTCOMES.indexOf(b.outcome));
      return { flow, ...(worst as Finding) };
    });
    const byOutcome = Object.groupBy(findings, ({ outcome }) => outcome);
    if (!hasTraffic && (byOutcome.broken || byOutcome.unknown)) neverConnected++;
    else if (byOutcome.broken) broken.push(summarize(byOutcome.broken));
    else if (byOutcome.unknown) unknown.push(summarize(byOutcome.unknown));
    else if (byOutcome["already-denied"]) alreadyDenied++;
  }
  broken.sort(byImportance);
  unknown.sort(byImportance);
  return { broken, unknown, replayed: connections.size, alreadyDenied, neverConnected };
}

/** Puts answered connections first, then the more frequent, and then the more recent. */
function byImportance(a: BrokenConnection, b: BrokenConnection): number {
  return Math.sign(b.answered) - Math.sign(a.answered) || b.count - a.count || b.lastMs - a.lastMs;
}

interface Change {
  readonly before: Replayer;
  readonly after: Replayer;
  /** The namespaces whose policies differ between the states. "" stands for all. */
  readonly scopes: ReadonlySet<string>;
}

/** Whether the other end has a flow of its own, which shows the packet as that end's policy sees it. */
type OtherEnd = "recorded" | "masqueraded" | "missing";

/**
 * Compares the verdicts of a flow before and after a change. Both states get the same assumptions about what the record
 * does not show, so that a missing fact makes the outcome unknown only if the change depends on it.
 */
function compare({ before, after, scopes }: Change, flow: RecordedFlow, findOtherEnd: () => OtherEnd): Finding {
  const { results, isComplete, uncertainty } = inEveryCase((cases): Finding => {
    const denials = after.stages(flow, cases).filter(isDenyingStage);
    if (denials.length === 0) return { outcome: "kept", cause: "" };
    const otherEnd = findOtherEnd();
    const speaksForOtherEnd = otherEnd === "missing" && isOfNodeOrPod(flow);
    const denial = denials.find(({ isOwn }) => isOwn) ?? (speaksForOtherEnd ? denials[0] : undefined);
    if (denial === undefined) return { outcome: "kept", cause: "" };
    // A node's address may stand for traffic that the node only forwards, to which other policies apply.
    const isPathKnown = otherEnd !== "masqueraded" && flow.source.kind !== "node" && flow.destination.kind !== "node";
    const earlier = before.stages(flow, cases).filter(isDenyingStage);
    const wasDenied = earlier.some(({ isOwn }) => isOwn || isPathKnown || !denial.isOwn);
    return { outcome: wasDenied ? "already-denied" : "broken", cause: causeOf(denial) };
  });
  const broken = results.find(({ outcome }) => outcome === "broken");
  const kept = results.find(({ outcome }) => outcome === "kept");
  if (!isComplete || (broken && kept)) return { outcome: "unknown", cause: uncertainty };
  // An unknown peer at the other end is known to its own node, which recorded that end.
  const unevaluated = [flow.source, flow.destination].filter((peer) =>
    peer === localEnd(flow) ? isUnidentified(peer) : peer.kind === "hidden",
  );
  const mayBeAffected = ({ namespace }: FlowPeer): boolean =>
    namespace === undefined ? scopes.size > 0 : scopes.has(namespace) || scopes.has("");
  if (kept && unevaluated.some(mayBeAffected)) return { outcome: "unknown", cause: UNIDENTIFIED };
  return broken ?? kept ?? { outcome: "already-denied", cause: "" };
}

/** Any node can claim to have forwarded any packet, so such a flow counts only for that node's own host endpoints. */
function isOfNodeOrPod(flow: RecordedFlow): boolean {
  const { kind } = localEnd(flow);
  return kind === "node" || kind === "workload";
}

/** @param connections The allowed flows of both ends, by {@link connectionKey}. */
function otherEndOf(
  flow: RecordedFlow,
  siblings: readonly RecordedFlow[],
  connections: ReadonlyMap<string, readonly RecordedFlow[]>,
): OtherEnd {
  const isCounterpart = (other: RecordedFlow): boolean =>
    other.direction !== flow.direction &&
    other.ipVersion === flow.ipVersion &&
    workloadIdentity(other.destination) === workloadIdentity(flow.destination);
  const isSame = (other: RecordedFlow): boolean => workloadIdentity(other.source) === workloadIdentity(flow.source);
  if (siblings.some((other) => isCounterpart(other) && isSame(other))) return "recorded";
  const mayBeTranslated = flow.direction === "egress" && (flow.service || flow.destination.kind === "node");
  const fromNode = mayBeTranslated ? connections.get(connectionKey(`node:${flow.node}`, flow)) : undefined;
  // The flows from a node to its own pods are probes.
  return fromNode?.some((other) => isCounterpart(other) && other.node !== flow.node) ? "masqueraded" : "missing";
}

function connectionKey(from: string, flow: RecordedFlow): string {
  return `${from} ${flow.domain ?? peerName(flow.destination)} ${trafficOf(flow)}`;
}

function trafficOf({ protocol, port, icmp }: RecordedFlow): string {
  const name = /^\d/.test(protocol) ? `protocol ${protocol}` : protocol.toUpperCase();
  if (icmp !== undefined) return `${name} type ${icmp.type}`;
  return port === undefined ? name : `${name} ${port}`;
}

/** A connection that both ends recorded counts once. */
function totalsOf(flows: readonly RecordedFlow[]): { count: number; answered: number } {
  const { egress = [], ingress = [] } = Object.groupBy(flows, ({ direction }) => direction);
  const total = (field: "count" | "answered"): number => {
    const sumOf = (end: readonly RecordedFlow[]): number => end.reduce((sum, each) => sum + each[field], 0);
    return Math.max(sumOf(egress), sumOf(ingress));
  };
  return { count: total("count"), answered: total("answered") };
}

function summarize(findings: readonly (Finding & { readonly flow: RecordedFlow })[]): BrokenConnection {
  const flows = findings.map(({ flow }) => flow);
  const flow = flows.reduce((latest, each) => (each.lastMs > latest.lastMs ? each : latest));
  return {
    from: peerName(flow.source),
    to: flow.domain ?? peerName(flow.destination),
    traffic: trafficOf(flow),
    ...totalsOf(flows),
    lastMs: flow.lastMs,
    causes: [...new Set(findings.map(({ cause }) => cause))].sort(),
    flow,
  };
}

/** Returns the namespace of each enforced policy of `updates` that differs in `others`, and "" for a tier. */
function changedScopes(updates: readonly Update[], others: readonly Update[]): string[] {
  const values = new Map(others.map(({ path, value }) => [path, value]));
  return updates.flatMap(({ key, path, value }) => {
    const isPolicy = key.type === "Policy" && !isStaged(key);
    if ((!isPolicy && key.type !== "Tier") || sameValue(value, values.get(path))) return [];
    return isPolicy ? key.namespace : "";
  });
}
