/** Derives the rules of one workload and direction from the flows that were recorded there. */
import { compareStrings, formatList } from "@bulrush/base";
import { isHostCidr } from "@bulrush/ip";
import { type FlowPeer, networkOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { isDomainName } from "@bulrush/verdict";
import { type Block, blockContains, blockText, MAX_LISTED, parseNetworks } from "./networks.ts";
import { isLinkLocal, isLookupAtNode, type Surroundings } from "./surroundings.ts";
import { selects, type Term } from "./workloads.ts";

export const API_SERVER = "default/kubernetes";
const FIRST_EPHEMERAL_PORT = 32_768;
export const DNS: readonly Traffic[] = [
  { protocol: "udp", port: 53 },
  { protocol: "tcp", port: 53 },
];

export interface Traffic {
  readonly protocol: string;
  readonly port?: number | undefined;
  readonly endPort?: number | undefined;
  readonly icmpType?: number | undefined;
}

/** Pods that match any of some selectors, networks, or a domain name. */
export type Peers =
  | { readonly namespace: string; readonly selectors: readonly (readonly Term[])[] }
  | { readonly blocks: readonly Block[] }
  | { readonly domain: string };

export interface Rule {
  readonly peers: Peers;
  readonly traffic: readonly Traffic[];
  /** Names the peers. */
  readonly comment: string;
  /** How the rule allows more, or less, than its reader would expect. */
  readonly warnings: readonly string[];
}

export function remoteEnd(flow: RecordedFlow): FlowPeer {
  return flow.direction === "egress" ? flow.destination : flow.source;
}

/**
 * Returns one rule for each peer, such that every rule is the only one to allow some flow.
 *
 * @param hasDomains Whether the policy's kind can have domain names.
 */
export function rulesFor(flows: readonly RecordedFlow[], around: Surroundings, hasDomains: boolean): Rule[] {
  const domainOf = ({ direction, domain = "", destination, service }: RecordedFlow): string | undefined => {
    const isExternal = direction === "egress" && destination.kind === "external" && !isLinkLocal(destination.address);
    return hasDomains && isExternal && service === undefined && isDomainName(domain) ? domain : undefined;
  };
  const alike = Map.groupBy(flows, (flow) => {
    const peer = remoteEnd(flow);
    const who = peer.namespace === undefined ? peer.kind : [peerName(peer), around.workloads.of(peer)?.identity];
    const via = [flow.domain, flow.service && (flow.service.name ?? "")];
    return JSON.stringify([who, via, flow.ipVersion, isLinkLocal(peer.address), trafficOf(flow)]);
  });
  const parts = [...alike.values()].map((group) => {
    const flow = group[0] as RecordedFlow;
    const domain = domainOf(flow);
    const traffic = trafficOf(flow);
    if (domain !== undefined) return { peers: { domain }, comment: domain, warnings: [], traffic, group };
    return { ...(podPeers(flow, around) ?? addressPeers(group, around)), traffic, group };
  });
  const rules = [...Map.groupBy(parts, ({ peers }) => JSON.stringify(peers))]
    // Shorter lists of peers come first, so that they are dropped in favor of longer ones.
    .sort(([a], [b]) => a.length - b.length || compareStrings(a, b))
    .map(([, same]) => ({ ...merge(same), flows: same.flatMap(({ group }) => group) }));
  const kept = new Set(rules);
  for (const rule of rules) {
    const heirs = rule.flows.map((flow) =>
      kept.values().find((other) => other !== rule && allows(other, flow, domainOf(flow))),
    );
    if (heirs.includes(undefined)) continue;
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

function podPeers(flow: RecordedFlow, { workloads, services }: Surroundings): Omit<Rule, "traffic"> | undefined {
  const { namespace } = remoteEnd(flow);
  if (namespace === undefined) return undefined;
  const workload = workloads.of(remoteEnd(flow));
  if (workload === undefined) {
    const warnings = [
      `you may not read the pods of namespace ${namespace}, so a rule allows its ports for all of them`,
    ];
    return { peers: { namespace, selectors: [[]] }, comment: `any pod in ${namespace}`, warnings };
  }
  // The next connection to the Service may reach another backend.
  const backends = flow.direction === "egress" ? services.get(flow.service?.name ?? "")?.backends : undefined;
  const all = workloads.in(namespace).filter((each) => each === workload || backends?.includes(each));
  const selectors = distinct(all.map((each) => workloads.selector(each)));
  const warnings = all
    .filter(({ identity }) => identity.length === 0)
    .map(({ name }) => `the peer ${namespace}/${name} has no lasting label, so its rule also allows pods like it`);
  return {
    peers: { namespace, selectors },
    comment: formatList(all.map(({ name }) => `${namespace}/${name}`)),
    warnings,
  };
}

/** @param flows Flows that differ only in the address of the peer. */
function addressPeers(flows: readonly RecordedFlow[], around: Surroundings): Omit<Rule, "traffic"> {
  const flow = flows[0] as RecordedFlow;
  const observed = flows.map((each) => networkOf(remoteEnd(each)));
  const { comment, others = [], warning } = relatedAddresses(flow, observed, around);
  const addresses = parseNetworks([...observed, ...others]).filter(({ family }) => family === flow.ipVersion);
  const blocks = around.cover(addresses);
  const wide = blocks.filter(({ cidr }) => !isHostCidr(cidr)).map(blockText);
  const widening = wide.length > 0 && `widened ${addresses.length} addresses to ${formatList(wide)}`;
  return { peers: { blocks }, comment, warnings: [warning, widening].flatMap((text) => text || []) };
}

/** Returns the addresses that the same peer has after a failover, or after either end has moved to another node. */
function relatedAddresses(
  flow: RecordedFlow,
  observed: readonly string[],
  { services, nodes, hasNodes }: Surroundings,
): { readonly comment: string; readonly others?: Iterable<string>; readonly warning?: string } {
  const { kind, address } = remoteEnd(flow);
  const name = flow.service?.name;
  const service = services.get(name ?? "");
  const warning = hasNodes
    ? "a rule lists the addresses of the current nodes; update it when you add a node"
    : "the Nodes could not be read, so a rule lists only the node addresses in the record; add those of the other nodes and their tunnels";
  if (isLinkLocal(address)) return { comment: "a link-local address" };
  if (flow.direction === "ingress") {
    if (kind === "node") return { comment: "nodes and host-network pods", others: nodes.all, warning };
    if (flow.service === undefined || service?.isLocal === true) return { comment: "external clients" };
    return { comment: "external clients, and the nodes that forward them", others: nodes.all, warning };
  }
  // A cache at an address that no Node lists, such as a cluster IP, has that address on every node.
  if (isLookupAtNode(flow) && hasNodes && !observed.some((each) => nodes.all.has(each)))
    return { comment: "the node's resolver" };
  if (kind === "node" && name !== API_SERVER) {
    const others = observed.every((each) => nodes.own.has(each)) ? nodes.own : nodes.all;
    return { comment: "nodes and host-network pods", others, warning };
  }
  if (name !== undefined) {
    const comment = name === API_SERVER ? "the API server" : `Service ${name}`;
    if (service?.endpoints.length) return { comment, others: service.endpoints };
    return { comment, warning: `the endpoints of Service ${name} could not be read; add those that were not observed` };
  }
  if (flow.domain === undefined) return { comment: "external addresses" };
  return { comment: flow.domain, warning: `the addresses of ${flow.domain} may change; --kind calico allows the name` };
}

/** Merges rules that have the same peers. */
function merge(rules: readonly Rule[]): Rule {
  const warnings = rules.flatMap((rule) => rule.warnings);
  const sorted = distinct(rules.flatMap((rule) => rule.traffic)).sort((a, b) => (a.port ?? 0) - (b.port ?? 0));
  const traffic = [...Map.groupBy(sorted, ({ protocol }) => protocol)].flatMap(([protocol, all]) => {
    const ephemeral = all.filter(({ port = 0 }) => port >= FIRST_EPHEMERAL_PORT);
    if (ephemeral.length <= MAX_LISTED) return all;
    const [port, endPort] = [ephemeral[0]?.port, ephemeral.at(-1)?.port];
    warnings.push(`widened ${ephemeral.length} ports to the range ${port}-${endPort}`);
    return [...all.slice(0, -ephemeral.length), { protocol, port, endPort }];
  });
  const names = formatList(distinct(rules.map(({ comment }) => comment)));
  const comment = traffic.every((each) => DNS.includes(each)) ? `${names} (DNS)` : names;
  return { peers: (rules[0] as Rule).peers, traffic, comment, warnings: distinct(warnings) };
}

/** Returns whether a rule allows a flow for good. An address does not stand for a pod or a domain name. */
function allows({ peers, traffic }: Rule, flow: RecordedFlow, domain: string | undefined): boolean {
  const { namespace, labels = {} } = remoteEnd(flow);
  const used = flow.port ?? 0;
  const hasTraffic = traffic.some(
    ({ protocol, port = 0, endPort = port, icmpType }) =>
      protocol === flow.protocol && port <= used && used <= endPort && icmpType === flow.icmp?.type,
  );
  if (!hasTraffic) return false;
  if ("domain" in peers) return peers.domain === domain;
  if ("namespace" in peers)
    return peers.namespace === namespace && peers.selectors.some((terms) => selects(terms, labels));
  if (namespace !== undefined || domain !== undefined) return false;
  return parseNetworks([networkOf(remoteEnd(flow))]).some((cidr) =>
    peers.blocks.some((block) => blockContains(block, cidr)),
  );
}

/** Removes equal values, and sorts the rest by their JSON. */
function distinct<T>(values: readonly T[]): T[] {
  const byText = new Map(values.map((value) => [JSON.stringify(value), value]));
  return [...byText].sort(([a], [b]) => compareStrings(a, b)).map(([, value]) => value);
}
