/** Derives the rules of one workload from the flows that were recorded there. */
import { compareStrings, formatList } from "@bulrush/base";
import { formatCidr, isHostCidr } from "@bulrush/ip";
import { type FlowPeer, networkOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { type Direction, isDomainName } from "@bulrush/verdict";
import { type Block, blockContains, isWithin, MAX_LISTED, parseNetworks } from "./networks.ts";
import { isLinkLocal, isLookupAtNode, type Surroundings } from "./surroundings.ts";
import { isStableTerm, selects, type Term, termsOf } from "./workloads.ts";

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

const DNS: readonly Traffic[] = [
  { protocol: "udp", port: 53 },
  { protocol: "tcp", port: 53 },
];

export interface Traffic {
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
  | { readonly blocks: readonly Block[] }
  | { readonly name: string };

export interface Rule {
  readonly direction: Direction;
  readonly peers: Peers;
  readonly traffic: readonly Traffic[];
  /** Names the peers. */
  readonly comment: string;
  readonly reviews: readonly (keyof typeof REVIEWS)[];
  /** The flows for which the rule was drafted. */
  readonly flows: readonly RecordedFlow[];
}

type RulePeers = Pick<Rule, "peers" | "comment" | "reviews">;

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
export function rulesFor(flows: readonly RecordedFlow[], around: Surroundings, hasNames: boolean): Rule[] {
  const named = (flow: RecordedFlow): string | undefined => (hasNames ? nameOf(flow, around) : undefined);
  const alike = Map.groupBy(flows, (flow) => {
    const peer = remoteEnd(flow);
    const who = peer.namespace === undefined ? peer.kind : [peerName(peer), around.workloads.of(peer)?.identity];
    const via = [flow.domain, named(flow), flow.service && (flow.service.name ?? ""), isPublic(flow, around)];
    return JSON.stringify([flow.direction, who, via, flow.ipVersion, isLinkLocal(peer.address), trafficOf(flow)]);
  });
  const peersOf = (group: readonly RecordedFlow[], flow: RecordedFlow): RulePeers => {
    const name = named(flow);
    if (name !== undefined) return { peers: { name }, comment: name, reviews: [] };
    if (isPublic(flow, around))
      return { peers: { anyone: true }, comment: "anywhere, because outside clients use this port", reviews: [] };
    return podPeers(group, around) ?? addressPeers(group, around);
  };
  const parts = [...alike.values()].map((group) => {
    const flow = group[0] as RecordedFlow;
    return { ...peersOf(group, flow), direction: flow.direction, traffic: trafficOf(flow), flows: group };
  });
  const rules = [...Map.groupBy(parts, ({ direction, peers }) => JSON.stringify([direction, peers]))]
    // Shorter lists of peers come first, so that they are dropped in favor of longer ones.
    .sort(([a], [b]) => a.length - b.length || compareStrings(a, b))
    .map(([, same]) => merge(same));
  const kept = new Set(rules);
  for (const rule of rules) {
    const heirs = rule.flows.map((flow) =>
      kept.values().find((other) => other !== rule && allows(other, flow, named(flow))),
    );
    if (heirs.includes(undefined) || "anyone" in rule.peers) continue;
    kept.delete(rule);
    for (const [i, flow] of rule.flows.entries()) heirs[i]?.flows.push(flow);
  }
  return [...kept].sort((a, b) => compareStrings(a.comment, b.comment));
}

export function isLookup({ port, service }: RecordedFlow): boolean {
  return (service?.port ?? port) === 53;
}

function trafficOf({ protocol, port, icmp }: RecordedFlow): readonly Traffic[] {
  // A resolver repeats a query over TCP when the answer is large.
  const isDns = DNS.some((dns) => dns.protocol === protocol && dns.port === port);
  return isDns ? DNS : [{ protocol, port, icmpType: icmp?.type }];
}

/** Returns whether a flow came from outside through a node port or load balancer, directly or through another node. */
function isPublic(flow: RecordedFlow, { services, workloads }: Surroundings): boolean {
  const { direction, source, destination, service } = flow;
  const mayBeForwarded = source.kind === "node" && source.name !== flow.node && service === undefined;
  if (direction === "egress" || (source.kind !== "external" && !mayBeForwarded)) return false;
  if (service !== undefined) return services.get(service.name ?? "")?.isExposed ?? true;
  return services
    .values()
    .some(
      ({ isExposed, isLocal, backends, ports }) =>
        isExposed &&
        !(isLocal && mayBeForwarded) &&
        backends.some((backend) => backend === workloads.of(destination)) &&
        ports.some(({ protocol, targets }) => protocol === flow.protocol && targets.includes(flow.port ?? 0)),
    );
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
  const isLasting =
    terms.length > 0 &&
    terms.every(isStableTerm) &&
    flows.every((each) => selects(terms, each.destination.labels ?? {}));
  const selectors = isLasting ? [terms] : distinct(all.map((each) => workloads.selector(each)));
  const comment = formatList(all.map(({ name }) => `${namespace}/${name}`));
  return { peers: { namespace, selectors }, comment, reviews: [] };
}

/** @param flows Flows that differ only in the address of the peer. */
function addressPeers(flows: readonly RecordedFlow[], around: Surroundings): RulePeers {
  const flow = flows[0] as RecordedFlow;
  const observed = flows.map((each) => networkOf(remoteEnd(each)));
  const { comment, others = [], review } = relatedAddresses(flow, observed, around);
  const addresses = parseNetworks([...observed, ...others]).filter(({ family }) => family === flow.ipVersion);
  const blocks = around.cover(addresses);
  const isWide = blocks.some(({ cidr }) => !isHostCidr(cidr) && !isWithin(around.nodes.subnets, cidr));
  return { peers: { blocks }, comment, reviews: [...(review ? [review] : []), ...(isWide ? ["wide" as const] : [])] };
}

/** Returns the addresses that the same peer has after a failover, on another node, or on a new one. */
function relatedAddresses(
  flow: RecordedFlow,
  observed: readonly string[],
  { services, nodes }: Surroundings,
): { readonly comment: string; readonly others?: Iterable<string>; readonly review?: keyof typeof REVIEWS } {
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
    if (!parseNetworks(observed).every((cidr) => isWithin(nodes.subnets, cidr))) return { ...related, review: "nodes" };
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
function merge(rules: readonly Rule[]): Rule & { flows: RecordedFlow[] } {
  const reviews = rules.flatMap((rule) => rule.reviews);
  const flows = rules.flatMap((rule) => rule.flows);
  const frequent = new Set(flows.filter(({ count }) => count > 2).map(({ port }) => port));
  const sorted = distinct(rules.flatMap((rule) => rule.traffic)).sort((a, b) => (a.port ?? 0) - (b.port ?? 0));
  const traffic = [...Map.groupBy(sorted, ({ protocol }) => protocol)].flatMap(([protocol, all]) => {
    const ports = all.flatMap(({ port = 0 }) => (port > 1023 ? port : []));
    const rare = ports.filter((port) => ports.length > MAX_LISTED || !frequent.has(port));
    const random = rare.filter((port) => port >= FIRST_DYNAMIC_PORT);
    if (random.length < MIN_RANDOM_PORTS) {
      if (random.length > 1 || rare.length > MIN_RANDOM_PORTS) reviews.push("ports");
      return all;
    }
    reviews.push("range");
    // The next port may be beyond those seen so far, and configured ranges have round limits.
    const first = Math.floor((random[0] ?? 0) / 1000) * 1000;
    const endPort = Math.min(65_535, Math.ceil((random.at(-1) ?? 0) / 1000) * 1000);
    return [...all.filter(({ port = 0 }) => port < first || port > endPort), { protocol, port: first, endPort }];
  });
  const names = formatList(distinct(rules.map(({ comment }) => comment)));
  const comment = flows.every(isLookup) ? `${names} (DNS)` : names;
  return { ...(rules[0] as Rule), traffic, comment, reviews: distinct(reviews), flows };
}

/** Returns whether a rule allows a flow for good. An address does not stand for a pod or a name. */
export function allows({ direction, peers, traffic }: Rule, flow: RecordedFlow, name?: string): boolean {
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
    return peers.namespace === namespace && peers.selectors.some((terms) => selects(terms, labels));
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
