/** Identity, selection and sums of recorded flows. The manager, bulrushctl and the console share these. */
import { connectionKey, isOwnNode } from "./identity.ts";
import type { FlowPeer, FlowQuery, RecordedFlow } from "./schemas.ts";

/** The number of flows in an answer, unless the query has a limit. */
export const DEFAULT_FLOW_LIMIT = 10_000;

/** Labels that a controller changes with every revision or run. */
const PER_REVISION =
  /^(?:(?:rollouts-)?pod-template-hash|pod-template-generation|controller-revision-hash|(?:batch\.kubernetes\.io\/)?(?:controller-uid|job-name|job-completion-index))$/;

/** Returns the labels that a replacement of the peer's pod would also have, sorted by name. */
export function lastingLabels({ labels = {} }: FlowPeer): [string, string][] {
  return Object.entries(labels)
    .filter(([name]) => !PER_REVISION.test(name))
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Returns `namespace/workload`, `node:NAME`, the address, or `namespace/*` for a hidden peer. */
export function peerName({ kind, name, namespace }: FlowPeer): string {
  if (kind === "node") return `node:${name}`;
  return namespace === undefined ? name : `${namespace}/${name || "*"}`;
}

/** Returns a string that is equal for the pods of a workload that no policy can tell apart. */
export function peerKey(peer: FlowPeer): string {
  const { kind, address, serviceAccount, ports } = peer;
  return JSON.stringify([kind, peerName(peer), kind === "node" && address, lastingLabels(peer), serviceAccount, ports]);
}

/**
 * Returns a string that is equal for flows that {@link addFlows} may sum. A sum keeps the details of only one flow, so
 * unlike a row of the record, it also tells label sets apart.
 */
export function flowKey(flow: RecordedFlow): string {
  const rules = [flow.decision, flow.staged].map((it) => [it?.verdict, it?.tier, it?.builtIn ?? it?.policy, it?.rule]);
  return connectionKey(flow, peerKey) + JSON.stringify([flow.loggedBy, rules]);
}

/** Sums two flows with the same key. The details, such as the pod's name, are those of the later one. */
export function addFlows(a: RecordedFlow | undefined, b: RecordedFlow): RecordedFlow {
  if (a === undefined) return b;
  const timeline = a.timeline?.map((count, i) => count + (b.timeline?.[i] ?? 0));
  const undated = {
    count: (a.undated?.count ?? 0) + (b.undated?.count ?? 0),
    answered: (a.undated?.answered ?? 0) + (b.undated?.answered ?? 0),
  };
  return {
    ...(a.lastMs > b.lastMs ? a : b),
    ...(timeline && { timeline }),
    ...(undated.count > 0 && { undated }),
    ...((a.isOpen || b.isOpen) && { isOpen: true }),
    count: a.count + b.count,
    answered: a.answered + b.answered,
    firstMs: Math.min(a.firstMs, b.firstMs),
  };
}

/** Returns the end at which a flow was recorded. Its namespace owns the flow, for limits and for authorization. */
export function localEnd(flow: RecordedFlow): FlowPeer {
  return flow.direction === "egress" ? flow.source : flow.destination;
}

/** Returns the source and the destination. */
export function endsOf<Peer>({ source, destination }: Readonly<Record<"source" | "destination", Peer>>): Peer[] {
  return [source, destination];
}

/** The built-in drops that every rollout causes: late packets of a closed connection, or for a deleted pod. */
export const ROUTINE_DROPS: readonly string[] = ["conntrack-invalid", "unknown-pod"];

/** Returns whether one of the {@link ROUTINE_DROPS} decided a flow. */
export function isRoutineDrop({ decision }: Pick<RecordedFlow, "decision">): boolean {
  return decision.builtIn !== undefined && ROUTINE_DROPS.includes(decision.builtIn);
}

/** Returns true if a flow meets every condition of a query. */
export function matchesQuery(flow: RecordedFlow, query: FlowQuery): boolean {
  const { sinceMs = 0, untilMs = Infinity, namespaces, workload, node, verdict, policy } = query;
  if (flow.lastMs < sinceMs || flow.firstMs > untilMs) return false;
  if (node && flow.node !== node) return false;
  if (namespaces && !involvesNamespace(flow, namespaces)) return false;
  if (workload && !involvesWorkload(flow, workload)) return false;
  if (verdict && !matchesVerdict(flow, query)) return false;
  return !policy || involvesPolicy(flow, policy);
}

function involvesNamespace(flow: RecordedFlow, namespaces: readonly string[]): boolean {
  return endsOf(flow).some(({ namespace }) => namespace !== undefined && namespaces.includes(namespace));
}

function involvesWorkload(flow: RecordedFlow, name: string): boolean {
  return flow.domain === name || endsOf(flow).some((end) => end.name === name || peerName(end) === name);
}

function matchesVerdict(flow: RecordedFlow, { verdict, policy }: FlowQuery): boolean {
  const { decision, staged, loggedBy } = flow;
  if (verdict === "log") return Boolean(loggedBy);
  // A routine drop counts only if the query also names a policy or a built-in rule.
  if (verdict === decision.verdict) return Boolean(policy) || !isRoutineDrop(flow);
  if (!staged || staged.verdict === decision.verdict) return false;
  return verdict === `staged-${staged.verdict}`;
}

/** @param policy A policy's ID, or the part of it that follows a slash. */
function involvesPolicy({ decision, staged, loggedBy }: RecordedFlow, policy: string): boolean {
  const policies = [
    loggedBy,
    decision.builtIn ?? decision.policy,
    decision.isolatedBy,
    staged?.policy,
    staged?.isolatedBy,
  ];
  return policies.flat().some((id) => id !== undefined && `/${id}`.endsWith(`/${policy}`));
}

/** The traffic from one named peer to a port of another, from the flows of both ends. */
export interface Connection {
  /** The flow that best shows the present state: the latest denial that still stands, or else the latest flow. */
  readonly latest: RecordedFlow;
  /** Latest first. */
  readonly flows: readonly RecordedFlow[];
  /** The latest flow at each end that recorded one, the source first. */
  readonly sides: readonly RecordedFlow[];
  /** Connections that were allowed. One that both ends recorded counts once. */
  readonly allowed: number;
  readonly answered: number;
  /** Sampled packets that either end denied. */
  readonly denied: number;
}

/**
 * Groups flows by the names of their ends, their protocol and their port. Latest first. Each built-in drop is a group
 * of its own, so that a stray packet does not show a working connection as denied.
 */
export function connectionsOf(all: readonly RecordedFlow[]): Connection[] {
  const groups = Map.groupBy(
    all.toSorted((a, b) => b.lastMs - a.lastMs),
    ({ source, destination, protocol, port, decision }) =>
      [peerName(source), peerName(destination), protocol, port, decision.builtIn].join(" "),
  );
  return [...groups.values()].flatMap((flows) => toConnection(flows) ?? []);
}

/** Summarizes the flows of one connection, which must be sorted latest first. Returns undefined if there are none. */
function toConnection(flows: readonly RecordedFlow[]): Connection | undefined {
  const byDirection = Map.groupBy(flows, ({ direction }) => direction);
  const [latestSide = [], otherSide = []] = byDirection.values();
  const latestOfEachSide = [latestSide[0], otherSide[0]];
  const latest = flows.find(isStillDenied) ?? latestOfEachSide.find(isUnfixedDenial) ?? flows[0];
  if (latest === undefined) return undefined;
  const egress = byDirection.get("egress") ?? [];
  const ingress = byDirection.get("ingress") ?? [];
  const sides = [egress[0], ingress[0]].filter((flow) => flow !== undefined);
  const answered = Math.max(sum(egress, "allow", "answered"), sum(ingress, "allow", "answered"));
  const denied = sum(flows, "deny", "count");
  // The source's node allows the attempts that the destination's node denies.
  const allowed = denied > 0 ? answered : Math.max(sum(egress, "allow", "count"), sum(ingress, "allow", "count"));
  return { latest, flows, sides, allowed, answered, denied };
}

function isUnfixedDenial(flow: RecordedFlow | undefined): boolean {
  return flow?.decision.verdict === "deny" && flow.denial?.state !== "fixed";
}

/** Returns the {@link peerName} of an end, `(own node)` for whichever node each pod ran on, or both. */
export function endName({ flows }: Connection, side: "source" | "destination"): string {
  const names = flows.map((flow) => (isOwnNode(flow, flow[side]) ? "(own node)" : peerName(flow[side])));
  return [...new Set(names)].sort().join(", ");
}

/** During a rollout, the old pods' connections are allowed while those of the new pods are denied. */
function isStillDenied({ decision, denial }: RecordedFlow): boolean {
  return decision.verdict === "deny" && denial?.policyVerdict === "deny";
}

function sum(flows: readonly RecordedFlow[], verdict: "allow" | "deny", field: "count" | "answered"): number {
  return flows.reduce((total, flow) => total + (flow.decision.verdict === verdict ? flow[field] : 0), 0);
}
