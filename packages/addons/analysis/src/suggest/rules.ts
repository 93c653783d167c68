/**
 * Rules that allowed only the recorded addresses and ports would break after a rollout, a failover or a new node. This
 * module derives one workload's rules from its flows, names each peer by something that lasts, and marks the rules
 * that still need a review.
 */
import { compareStrings, formatList } from "@bulrush/base";
import { formatCidr, isHostCidr } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import { type FlowPeer, networkOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { isDomainName } from "@bulrush/verdict";
import { type NetworkBlock, blockContains, isInNetworks, MAX_LISTED, parseNetworks } from "./networks.ts";
import { isLinkLocal, isLookupAtNode, type Surroundings } from "./surroundings.ts";
import { isStableTerm, matchesTerms, type Term, termsOf } from "./workloads.ts";

export const API_SERVER = "default/kubernetes";
/** Servers usually choose their data ports above this one, and few have a fixed port there. */
const FIRST_DYNAMIC_PORT = 30_000;
/** This many dynamic ports of one peer, each hardly used, become a range. */
const MIN_RANDOM_PORTS = 4;

/** Why a rule needs a review, and what to do. The most important come first. */
export const REVIEWS = {
  nodes:
    "a new node will be denied, because no subnet is known that has only nodes and their tunnels. Add one if there is any, or draft again when you add a node",
  names: "the addresses of a domain name may change. Omit --kind kubernetes to allow the name",
  ports: "the server seems to choose its ports, and the next one will be denied. Replace them with its port range",
  range: "ports that the server seems to choose became a range. Replace it with the server's configured range",
  wide: "many addresses became networks. Narrow them to those that you need",
  namespace: "you may not read the peer's labels, so its whole namespace is allowed. Ask its owner for a selector",
  endpoints: "the endpoints of a Service could not be read. Add those that were not observed",
  subnet: "the Nodes do not state the size of their subnet. Correct it if it is not a /24 or /64",
  addresses: "no domain name was recorded. If the addresses can change, restart the client and draft again",
} as const;

const DNS: readonly DraftTraffic[] = [
  { protocol: "udp", port: 53 },
  { protocol: "tcp", port: 53 },
];

export interface DraftTraffic {
  readonly protocol: string;
  readonly port?: number | undefined;
  readonly endPort?: number | undefined;
  readonly icmpType?: number | undefined;
}

/** Any address, every pod, the pods that match any of some selectors, networks, or a name from {@link nameOf}. */
export type Peers =
  | { readonly anyone: true }
  | { readonly anyPod: true }
  | { readonly namespace: string; readonly selectors: readonly (readonly Term[])[] }
  | { readonly blocks: readonly NetworkBlock[] }
  | { readonly name: string };

export interface DraftRule {
  readonly direction: Direction;
  readonly peers: Peers;
  readonly traffic: readonly DraftTraffic[];
  /** Names the peers. */
  readonly comment: string;
  readonly reviews: readonly (keyof typeof REVIEWS)[];
  /** The flows for which the rule was drafted. */
  readonly flows: readonly RecordedFlow[];
}

type RulePeers = Pick<DraftRule, "peers" | "comment" | "reviews">;
type Review = keyof typeof REVIEWS;

/** A rule that can take over the flows of a redundant one. */
interface MergedRule extends DraftRule {
  readonly flows: RecordedFlow[];
}

/** Returns the result of {@link nameOf}, or undefined if the policy's kind cannot name its peers. */
type NameLookup = (flow: RecordedFlow) => string | undefined;

export function remoteEnd(flow: RecordedFlow): FlowPeer {
  return flow.direction === "egress" ? flow.destination : flow.source;
}

/** Returns the name by which a Calico rule can allow a flow at any address: a domain name, or {@link API_SERVER}. */
export function nameOf(flow: RecordedFlow, { services }: Surroundings): string | undefined {
  const { direction, domain = "", destination, service } = flow;
  if (direction === "ingress" || isLinkLocal(destination.address)) return undefined;
  const isToApiServer = service?.name === API_SERVER || destination.isApiServer === true;
  if (isToApiServer && services.get(API_SERVER)?.endpoints.length) return API_SERVER;
  return destination.kind === "external" && service === undefined && isDomainName(domain) ? domain : undefined;
}

/**
 * Returns one rule for each peer and direction, such that every rule is the only one to allow some flow.
 *
 * @param hasNames Whether the policy's kind can name its peers.
 */
export function rulesFor(flows: readonly RecordedFlow[], cluster: Surroundings, hasNames: boolean): DraftRule[] {
  const nameFor: NameLookup = (flow) => (hasNames ? nameOf(flow, cluster) : undefined);
  const groups = Map.groupBy(flows, (flow) => groupKeyOf(flow, nameFor(flow), cluster));
  const groupRules = [...groups.values()].map((group): DraftRule => {
    const flow = group[0] as RecordedFlow;
    const peers = peersOf(group, nameFor(flow), cluster);
    return { ...peers, direction: flow.direction, traffic: trafficOf(flow), flows: group };
  });
  const byPeers = Map.groupBy(groupRules, ({ direction, peers }) => JSON.stringify([direction, peers]));
  // Shorter lists of peers come first, so that they are dropped in favor of longer ones.
  const sorted = [...byPeers].sort(([a], [b]) => a.length - b.length || compareStrings(a, b));
  const merged = sorted.map(([, rules]) => merge(rules));
  return dropRedundantRules(merged, nameFor).sort((a, b) => compareStrings(a.comment, b.comment));
}

/** Returns a key that is equal for flows that differ only in the address of the peer. */
function groupKeyOf(flow: RecordedFlow, name: string | undefined, cluster: Surroundings): string {
  const peer = remoteEnd(flow);
  const identity = peer.namespace === undefined ? peer.kind : [peerName(peer), cluster.workloads.of(peer)?.identity];
  const serviceName = flow.service && (flow.service.name ?? "");
  const route = [flow.domain, name, serviceName, isPublic(flow, cluster)];
  return JSON.stringify([flow.direction, identity, route, flow.ipVersion, isLinkLocal(peer.address), trafficOf(flow)]);
}

/** @param flows Flows with the same {@link groupKeyOf}. */
function peersOf(flows: readonly RecordedFlow[], name: string | undefined, cluster: Surroundings): RulePeers {
  if (name !== undefined) return { peers: { name }, comment: name, reviews: [] };
  if (isPublic(flows[0] as RecordedFlow, cluster))
    return { peers: { anyone: true }, comment: "anywhere, because outside clients use this port", reviews: [] };
  return podPeers(flows, cluster) ?? addressPeers(flows, cluster);
}

/** Drops, in order, each rule whose flows the remaining rules all allow, and adds its flows to those rules. */
function dropRedundantRules(rules: readonly MergedRule[], nameFor: NameLookup): DraftRule[] {
  const kept = new Set(rules);
  for (const rule of rules) {
    const coveringRules = rule.flows.map((flow) =>
      kept.values().find((other) => other !== rule && allows(other, flow, nameFor(flow))),
    );
    const isNeeded = coveringRules.includes(undefined) || "anyone" in rule.peers;
    if (isNeeded) continue;
    kept.delete(rule);
    for (const [i, flow] of rule.flows.entries()) coveringRules[i]?.flows.push(flow);
  }
  return [...kept];
}

export function isLookup({ port, service }: RecordedFlow): boolean {
  return (service?.port ?? port) === 53;
}

function trafficOf({ protocol, port, icmp }: RecordedFlow): readonly DraftTraffic[] {
  // A resolver repeats a query over TCP when the answer is large.
  const isDns = DNS.some((dns) => dns.protocol === protocol && dns.port === port);
  return isDns ? DNS : [{ protocol, port, icmpType: icmp?.type }];
}

/** Returns whether a flow came from outside through a node port or load balancer, directly or through another node. */
function isPublic(flow: RecordedFlow, { services, exposed, workloads }: Surroundings): boolean {
  const { direction, source, destination, service } = flow;
  const mayBeForwarded = source.kind === "node" && source.name !== flow.node && service === undefined;
  if (direction === "egress" || (source.kind !== "external" && !mayBeForwarded)) return false;
  if (service !== undefined) return services.get(service.name ?? "")?.isExposed ?? true;
  const candidates = exposed.get(destination.namespace) ?? [];
  return candidates.some(({ isLocal, backends, ports }) => {
    // With `externalTrafficPolicy: Local`, no node forwards a client to another node.
    if (isLocal && mayBeForwarded) return false;
    const isBackend = backends.some((backend) => backend === workloads.of(destination));
    return (
      isBackend && ports.some(({ protocol, targets }) => protocol === flow.protocol && targets.includes(flow.port ?? 0))
    );
  });
}

/** @param flows Flows with the same workload and Service. */
function podPeers(flows: readonly RecordedFlow[], { workloads, services }: Surroundings): RulePeers | undefined {
  const flow = flows[0] as RecordedFlow;
  const { namespace, labels } = remoteEnd(flow);
  if (namespace === undefined) return undefined;
  const workload = workloads.of(remoteEnd(flow));
  if (workload === undefined) {
    const peers = { namespace, selectors: [termsOf(Object.entries(labels ?? {}))] };
    return { peers, comment: labels ? namespace : `any pod in ${namespace}`, reviews: labels ? [] : ["namespace"] };
  }
  // The next connection to the Service may reach another backend.
  const service = flow.direction === "egress" ? services.get(flow.service?.name ?? "") : undefined;
  const { backends = [], terms = [] } = service ?? {};
  const all = workloads.in(namespace).filter((each) => each === workload || backends.includes(each));
  const canUseServiceSelector =
    terms.length > 0 &&
    terms.every(isStableTerm) &&
    flows.every((each) => matchesTerms(terms, each.destination.labels ?? {}));
  const selectors = canUseServiceSelector ? [terms] : distinct(all.map((each) => workloads.selector(each)));
  const comment = formatList(all.map(({ name }) => `${namespace}/${name}`));
  return { peers: { namespace, selectors }, comment, reviews: [] };
}

/** @param flows Flows that differ only in the address of the peer. */
function addressPeers(flows: readonly RecordedFlow[], cluster: Surroundings): RulePeers {
  const flow = flows[0] as RecordedFlow;
  const observed = flows.map((each) => networkOf(remoteEnd(each)));
  const { comment, others = [], review } = relatedAddresses(flow, observed, cluster);
  const addresses = parseNetworks([...observed, ...others]).filter(({ family }) => family === flow.ipVersion);
  const blocks = cluster.cover(addresses);
  const isWide = blocks.some(({ cidr }) => !isHostCidr(cidr) && !isInNetworks(cluster.nodes.subnets, cidr));
  const reviews: Review[] = review ? [review] : [];
  if (isWide) reviews.push("wide");
  return { peers: { blocks }, comment, reviews };
}

/** Returns the addresses that the same peer has after a failover, on another node, or on a new one. */
function relatedAddresses(
  flow: RecordedFlow,
  observed: readonly string[],
  { services, nodes }: Surroundings,
): { readonly comment: string; readonly others?: Iterable<string>; readonly review?: Review } {
  const { kind, address } = remoteEnd(flow);
  const name = flow.direction === "egress" ? flow.service?.name : undefined;
  const subnets = nodes.subnets.map(formatCidr);
  if (isLinkLocal(address)) return { comment: "a link-local address" };
  // A cache at an address that no Node lists, such as a cluster IP, has that address on every node.
  if (isLookupAtNode(flow) && nodes.own.size > 0 && !observed.some((each) => nodes.all.has(each)))
    return { comment: "the node's resolver" };
  if (kind === "node" && name !== API_SERVER) {
    const isOwn = flow.direction === "egress" && observed.every((each) => nodes.own.has(each));
    const related = {
      comment: "nodes and host-network pods",
      others: [...(isOwn ? nodes.own : nodes.all), ...subnets],
    };
    const isInNodeSubnets = parseNetworks(observed).every((cidr) => isInNetworks(nodes.subnets, cidr));
    if (!isInNodeSubnets) return { ...related, review: "nodes" };
    return nodes.hasPrefixes ? related : { ...related, review: "subnet" };
  }
  if (name !== undefined) {
    const comment = name === API_SERVER ? "the API server" : `Service ${name}`;
    const endpoints = services.get(name)?.endpoints ?? [];
    if (kind !== "node") return { comment, others: endpoints, ...(endpoints.length === 0 && { review: "endpoints" }) };
    // An assumed subnet is no reason to open the API server's port on every node.
    if (nodes.hasPrefixes && subnets.length > 0) return { comment, others: [...endpoints, ...subnets] };
    return { comment, others: endpoints, review: endpoints.length > 0 ? "nodes" : "endpoints" };
  }
  if (flow.source.isApiServer) return { comment: "the API server's present address" };
  if (flow.direction === "ingress") return { comment: "external clients" };
  return { comment: flow.domain ?? "external addresses", review: flow.domain === undefined ? "addresses" : "names" };
}

/** Merges rules that have the same peers. */
function merge(rules: readonly DraftRule[]): MergedRule {
  const reviews = rules.flatMap((rule) => rule.reviews);
  const flows = rules.flatMap((rule) => rule.flows);
  const frequent = new Set(flows.filter(({ count }) => count > 2).map(({ port }) => port));
  const sorted = distinct(rules.flatMap((rule) => rule.traffic)).sort((a, b) => (a.port ?? 0) - (b.port ?? 0));
  const byProtocol = Map.groupBy(sorted, ({ protocol }) => protocol);
  const summaries = Array.from(byProtocol, ([protocol, entries]) => summarizePorts(protocol, entries, frequent));
  const traffic = summaries.flatMap((summary) => summary.traffic);
  for (const { review } of summaries) {
    if (review !== undefined) reviews.push(review);
  }
  const names = formatList(distinct(rules.map(({ comment }) => comment)));
  const comment = flows.every(isLookup) ? `${names} (DNS)` : names;
  return { ...(rules[0] as DraftRule), traffic, comment, reviews: distinct(reviews), flows };
}

/**
 * Replaces the ports that a server seems to choose at random with one range.
 *
 * @param traffic The traffic of one protocol, sorted by port.
 */
function summarizePorts(
  protocol: string,
  traffic: readonly DraftTraffic[],
  frequentPorts: ReadonlySet<number | undefined>,
): { readonly traffic: readonly DraftTraffic[]; readonly review?: Review } {
  const unprivileged = traffic.flatMap(({ port = 0 }) => (port > 1023 ? port : []));
  const rare =
    unprivileged.length > MAX_LISTED ? unprivileged : unprivileged.filter((port) => !frequentPorts.has(port));
  const random = rare.filter((port) => port >= FIRST_DYNAMIC_PORT);
  if (random.length < MIN_RANDOM_PORTS) {
    const mayBeRandom = random.length > 1 || rare.length > MIN_RANDOM_PORTS;
    return mayBeRandom ? { traffic, review: "ports" } : { traffic };
  }
  const lowest = random[0] ?? 0;
  const highest = random.at(-1) ?? 0;
  // The next port may be beyond those seen so far, and configured ranges have round limits.
  const startPort = Math.floor(lowest / 1000) * 1000;
  const endPort = Math.min(65_535, Math.ceil(highest / 1000) * 1000);
  const outsideRange = traffic.filter(({ port = 0 }) => port < startPort || port > endPort);
  return { traffic: [...outsideRange, { protocol, port: startPort, endPort }], review: "range" };
}

/**
 * Returns whether a rule allows a flow and will continue to. A rule that lists addresses does not count for a pod or
 * for a peer with a `name`, because their addresses change.
 */
export function allows({ direction, peers, traffic }: DraftRule, flow: RecordedFlow, name?: string): boolean {
  const { namespace, labels = {} } = remoteEnd(flow);
  const used = flow.port ?? 0;
  const hasTraffic = traffic.some(
    ({ protocol, port = 0, endPort = port, icmpType }) =>
      protocol === flow.protocol && port <= used && used <= endPort && icmpType === flow.icmp?.type,
  );
  if (!hasTraffic || direction !== flow.direction) return false;
  if ("anyone" in peers) return true;
  if ("anyPod" in peers) return namespace !== undefined;
  if ("name" in peers) return peers.name === name;
  if ("namespace" in peers)
    return peers.namespace === namespace && peers.selectors.some((terms) => matchesTerms(terms, labels));
  if (namespace !== undefined || name !== undefined) return false;
  return parseNetworks([networkOf(remoteEnd(flow))]).some((cidr) =>
    peers.blocks.some((block) => blockContains(block, cidr)),
  );
}

/** Removes equal values, and sorts the rest by their JSON. */
function distinct<T>(values: readonly T[]): T[] {
  const byText = new Map(values.map((value) => [JSON.stringify(value), value]));
  return [...byText].sort(([a], [b]) => compareStrings(a, b)).map(([, value]) => value);
}
