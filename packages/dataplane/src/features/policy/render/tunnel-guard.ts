/**
 * The rules that keep tunnel endpoints to their peers. A tunnel endpoint believes the inner source address, so whoever
 * reaches one can send as any pod. NAT gives other senders a peer's address, so both ends take part:
 *
 *     sending or relaying node                       receiving node
 *     forward, IPVS relay ─> cali-tunnel-transit     input ─> cali-tunnel-peers ─> IPVS ─> cali-tunnel-input
 *     drops what it would pass on to a node's        marks packets from a peer            drops packets of workloads, DNATed
 *     tunnel port, after DNAT and before SNAT        to an address that senders guard     packets and unmarked packets
 *
 * While policy guards only count, these rules drop only the packets of Calico's interfaces and of the agent's tunnels.
 */
import { must, pushAll } from "@bulrush/base";
import { routingPorts } from "@bulrush/config";
import type { Family } from "@bulrush/ip";
import { isOpenToWorkloads, standardTunnels, type TunnelTraffic } from "@bulrush/model";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import { hasFib } from "../../../config/kernel-features.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { TunnelDevice } from "../../../kernel/tunnel-devices.ts";
import { chain, commented, HOOK_CHAIN, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { calicoMatches, type Guard, guardRules } from "./policy-guard.ts";
import { protocolLiteral } from "./rule/protocol.ts";
import {
  address,
  clearMark,
  destinationTranslated,
  equals,
  fibType,
  goto,
  inDirection,
  inNet,
  inSet,
  isPort,
  isProtocol,
  jump,
  marked,
  match,
  meta,
  notInSet,
  RETURN,
  RPF_FAILED,
  setElements,
  setMark,
  unmarked,
  verdict,
} from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { withoutOverlaps } from "./without-overlaps.ts";
import { workloadMatches } from "./workload-match.ts";

const LAYER = "filter";
const FROM_WORKLOAD = "cali-tunnel-from-wl";
const NOT_FROM_PEER = "cali-tunnel-not-peer";
const ROUTING = "cali-routing-transit";

const SETS = {
  nodes: "cali-tunnel-nodes",
  /** The nodes and the peers of all endpoints. */
  hosts: "cali-tunnel-hosts",
  pods: "cali-tunnel-pod-cidrs",
  direct: "cali-tunnel-direct-cidrs",
  masqueraded: "cali-tunnel-masq-cidrs",
} as const;

/** The base chains that check source addresses. Each exists only while the host needs it. */
export const SOURCE_CHECKS = {
  /** After DNAT. */
  outside: { name: layered(LAYER, HOOK_CHAIN.prerouting), hook: "prerouting", priority: 0 },
  /** After the chain that clears the marks of incoming packets. */
  outer: { name: layered(LAYER, "INPUT-TUNNEL"), hook: "input", priority: 121 },
  /** Before raw-PREROUTING clears the mark again. */
  inner: { name: layered(LAYER, "PREROUTING-TUNNEL"), hook: "prerouting", priority: -305 },
} as const;

/** IPv4 and IPv6 multicast addresses, in canonical form. */
const MULTICAST = /^(22[4-9]\.|23\d\.|ff[0-9a-f]{2}:)/;

/** The tunnel endpoints and their peers. All lists mix both IP families. */
export interface TunnelInputs {
  readonly devices: readonly TunnelDevice[];
  /** The addresses that all Nodes list. */
  readonly nodes: readonly string[];
  /** The addresses that this host's Node lists, or `undefined` if the host has no Node. */
  readonly own: readonly string[] | undefined;
  /** The main addresses of this host's Node that are on an interface. */
  readonly assigned: readonly string[];
  /** The interfaces that have those addresses. */
  readonly uplinks: readonly string[];
  /** The cluster's pod CIDRs and IP pools. */
  readonly podCidrs: readonly string[];
  /** The pod CIDRs and IP pools whose traffic is not always encapsulated. */
  readonly directCidrs: readonly string[];
  /** The IP pools whose traffic to other nodes' addresses the agent masquerades. */
  readonly masqueradedCidrs: readonly string[];
}

/** The chains and address sets of one IP family. */
export interface TunnelGuard {
  /** Includes those of {@link SOURCE_CHECKS} that the host needs. */
  readonly chains: readonly ChainState[];
  readonly sets: readonly { readonly name: string; readonly interval: boolean; readonly elements: readonly string[] }[];
}

/** A protocol or UDP port that is closed to workloads. */
interface Endpoint {
  readonly traffic: TunnelTraffic;
  readonly matches: readonly Statement[];
  /** The local devices that receive the traffic. Empty for a standard tunnel that only other nodes may have. */
  readonly devices: readonly TunnelDevice[];
  /** Whether every node guards the traffic, even without a device. */
  readonly isStandard: boolean;
  readonly peers: readonly string[];
  readonly peerSet: string;
}

/** Renders the rule that sends packets which this host passes on to `cali-tunnel-transit`. */
export function checkTunnelTransit(family: Family): RuleState {
  return rule(inSet(address("dst", family), SETS.hosts), jump(layered(LAYER, CHAIN.tunnelTransit)));
}

/** Renders the rules that send the BGP and BFD packets which this host passes on to `cali-routing-transit`. */
export function checkRoutingTransit(config: DataplaneConfig, topology: Topology): RuleState[] {
  return routingPorts(config, topology.bgpPort).map(({ protocol, port }) =>
    rule(isProtocol(protocol), isPort("dst", port), jump(layered(LAYER, ROUTING))),
  );
}

/** A BGP or BFD peer also trusts this node's address, which masquerading would lend to a pod or a Service's client. */
function routingTransit(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const destination = address("dst", family);
  const origins = [
    ...workloadMatches("in", config, topology, family),
    [destinationTranslated()],
    [marked(config.marks.relay)],
  ];
  return chain(LAYER, ROUTING, [
    rule(inDirection("reply"), verdict(RETURN)),
    rule(inSet(destination, SETS.pods), notInSet(destination, SETS.nodes), verdict(RETURN)),
    ...origins.map((from) =>
      commented("Drop BGP and BFD packets that leave the pod network", ...from, ...dropAs("routing-protocol")),
    ),
  ]);
}

/** Renders the rule that sends matching packets for this host to `cali-tunnel-peers` or `cali-tunnel-input`. */
export function checkTunnelInput(
  name: typeof CHAIN.tunnelPeers | typeof CHAIN.tunnelInput,
  matches: readonly Statement[] = [],
): RuleState {
  const isNotTcp = match(meta("l4proto"), "!=", { kind: "value", value: "tcp" });
  return rule(isNotTcp, ...matches, jump(layered(LAYER, name)));
}

export function tunnelGuard(
  inputs: TunnelInputs,
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
): TunnelGuard {
  const endpoints = endpointsOf(inputs.devices, config, family);
  const local = endpoints.filter(({ devices }) => devices.length > 0);
  const closed = endpoints.filter(({ traffic }) => !isOpenToWorkloads(traffic, config));
  const fromWorkload = workloadMatches("in", config, topology, family);
  const source = address("src", family);
  const destination = address("dst", family);
  const external = setElements(config.ExternalNodesCIDRList, family).map((cidr) =>
    cidr.includes("/") ? inNet(source, cidr) : equals(source, cidr),
  );
  const notFromPeer = goto(layered(LAYER, NOT_FROM_PEER));
  // Only the input chains can reject, because the postrouting hook also uses the transit chains.
  const notPeer = { name: "tunnel-not-peer", action: "refuse" } as const;
  const fromPod = { name: "tunnel-from-workload", action: "refuse" } as const;
  const fromCalico = calicoMatches("in", config);
  const guard = (endpoint: Endpoint, which: string, check: Omit<Guard, "comment">): RuleState[] => {
    const comment = `Drop ${endpoint.traffic.type} packets ${which}`;
    const matches = [...endpoint.matches, ...check.matches];
    return guardRules({ ...check, comment, matches }, topology.guardsOnlyCount && !isOwn(endpoint));
  };
  const nodes = setElements(inputs.nodes, family);
  // A node's resolver or masquerade can pick a standard port as the source port of a request.
  const passReplies = endpoints
    .filter(({ devices, traffic }) => devices.length === 0 && traffic.port !== undefined)
    .map(({ matches }) => rule(...matches, inDirection("reply"), verdict(RETURN)));
  const markPeers = (endpoint: Endpoint): RuleState[] => {
    const fromLoopback = [equals(meta("iifname"), "lo")];
    const peers = [fromLoopback, ...external.map((net) => [net]), ...senders(endpoint, inputs, family)];
    return peers.map((from) => rule(...endpoint.matches, ...from, setMark(config.marks.scratch1), verdict(RETURN)));
  };
  const dropInTransit = (endpoint: Endpoint): RuleState[] => {
    const destinationSets = endpoint.peers.length > 0 ? [SETS.nodes, endpoint.peerSet] : [SETS.nodes];
    return destinationSets.flatMap((set) =>
      guard(endpoint, "on their way to a node", {
        name: "tunnel-transit",
        matches: [inSet(destination, set)],
        alwaysDrops: fromCalico,
      }),
    );
  };
  const chains = [
    chain(LAYER, CHAIN.tunnelPeers, [
      ...local.map(({ matches }) => rule(...matches, clearMark(config.marks.scratch1))),
      ...local.flatMap(markPeers),
    ]),
    chain(LAYER, CHAIN.tunnelInput, [
      ...fromWorkload.map((from) => rule(...from, goto(layered(LAYER, FROM_WORKLOAD)))),
      ...local.flatMap((endpoint) => [
        ...guard(endpoint, "after DNAT", { ...notPeer, matches: [destinationTranslated()] }),
        ...guard(endpoint, "that are not from a peer", { ...notPeer, matches: [unmarked(config.marks.scratch1)] }),
      ]),
    ]),
    chain(LAYER, FROM_WORKLOAD, [
      ...passReplies,
      ...closed.flatMap((endpoint) =>
        guard(endpoint, "from workloads", { ...fromPod, matches: [], alwaysDrops: fromCalico }),
      ),
    ]),
    chain(LAYER, CHAIN.tunnelTransit, [
      ...endpoints
        .filter((endpoint) => !closed.includes(endpoint))
        .flatMap(({ matches }) => fromWorkload.map((from) => rule(...matches, ...from, verdict(RETURN)))),
      // A reply gets a node's address as its source if the request was DNATed.
      rule(destinationTranslated(), notFromPeer),
      rule(marked(config.marks.relay), notFromPeer),
      ...passReplies,
      ...fromWorkload.map((from) => rule(...from, notFromPeer)),
      // This host may be a router between two ends of a tunnel.
      ...[inSet(source, SETS.hosts), ...external].map((from) => rule(from, verdict(RETURN))),
      rule(notFromPeer),
    ]),
    chain(LAYER, NOT_FROM_PEER, endpoints.flatMap(dropInTransit)),
  ];
  const sets = [
    { name: SETS.nodes, interval: false, elements: nodes },
    { name: SETS.hosts, interval: false, elements: [...nodes, ...local.flatMap(({ peers }) => peers)] },
    ...local.map(({ peers, peerSet }) => ({ name: peerSet, interval: false, elements: peers })),
  ];
  const cidrSet = (name: string, cidrs: readonly string[]) => ({
    name,
    interval: true,
    elements: setElements(withoutOverlaps(cidrs), family),
  });
  const pods = cidrSet(SETS.pods, inputs.podCidrs);
  const isBgp = config.NetworkingMode === "BGP";
  if (isBgp) chains.push(routingTransit(config, topology, family));
  // The inner packet of a tunnel may be of the other IP family, so this depends on the devices of both.
  const checksInner = inputs.devices.some(lacksPeers) && inputs.own !== undefined;
  if (isBgp || checksInner || local.length > 0) sets.push(pods);
  const trusted = [...fromWorkload, ...external.map((net) => [net])];
  if (checksInner) pushAll(chains, innerSourceCheck(local.filter(acceptsOutsiders), trusted, config, topology, family));
  const canCheckPath = hasFib(config.missingFeatures, family);
  if (canCheckPath && local.length > 0 && pods.elements.length > 0 && inputs.uplinks.length > 0) {
    sets.push(cidrSet(SETS.direct, inputs.directCidrs), cidrSet(SETS.masqueraded, inputs.masqueradedCidrs));
    const onlyCounts = topology.guardsOnlyCount && !local.some(isOwn);
    chains.push(sourceCheck(inputs.uplinks, external, family, onlyCounts));
  }
  return { chains, sets };
}

function baseChain(check: keyof typeof SOURCE_CHECKS, rules: readonly RuleState[]): ChainState {
  const { name, ...hook } = SOURCE_CHECKS[check];
  return { name, base: { type: "filter", ...hook, policy: "accept" }, rules };
}

/**
 * Renders the chains that keep a host outside the cluster from sending as a pod or a node through a device that accepts
 * any host. The inner packet inherits the mark of the outer one.
 */
function innerSourceCheck(
  open: readonly Endpoint[],
  trusted: readonly Statement[][],
  { marks }: DataplaneConfig,
  { guardsOnlyCount }: Topology,
  family: Family,
): ChainState[] {
  const source = address("src", family);
  const comment = "Drop cluster addresses from an outside host";
  return [
    baseChain("outer", [
      ...trusted.map((from) => rule(...from, verdict(RETURN))),
      ...open.map(({ matches }) => rule(...matches, notInSet(source, SETS.nodes), setMark(marks.pass))),
    ]),
    baseChain(
      "inner",
      [SETS.pods, SETS.nodes].flatMap((set) => {
        const matches = [marked(marks.pass), inSet(source, set)];
        return guardRules({ name: "tunnel-not-peer", comment, matches }, guardsOnlyCount);
      }),
    ),
  ];
}

/**
 * Renders the chain that keeps other hosts from sending as a pod by going around the tunnel. It is the part of strict
 * reverse path filtering (RFC 3704) that an overlay cannot need.
 */
function sourceCheck(
  uplinks: readonly string[],
  external: readonly Statement[],
  family: Family,
  onlyCounts: boolean,
): ChainState {
  const source = address("src", family);
  const pass = (...matches: readonly Statement[]): RuleState => rule(...matches, verdict(RETURN));
  const mayKeepAddress = notInSet(source, SETS.masqueraded);
  return baseChain("outside", [
    pass(notInSet(source, SETS.pods)),
    pass(match(meta("iifname"), "!=", { kind: "anonymous", elements: uplinks })),
    // The two directions of such traffic can take different paths.
    ...[source, address("dst", family)].map((end) => pass(inSet(end, SETS.direct))),
    // Without masquerading, a pod reaches other nodes and their node ports directly, and gets replies through the tunnel.
    pass(inDirection("reply")),
    pass(equals(fibType("daddr"), "local")),
    // Only the agent's own masquerading proves that no pod arrives here with its address. Another overlay's is unknown.
    pass(mayKeepAddress, destinationTranslated()),
    pass(mayKeepAddress, notInSet(address("dst", family), SETS.pods)),
    ...external.map((net) => pass(net)),
    ...guardRules(
      { name: "outside-source", comment: "Drop pod addresses outside the tunnel", matches: [RPF_FAILED] },
      onlyCounts,
    ),
  ]);
}

/** Merges the devices and the standard tunnels by protocol and port. Rules cannot tell the devices on one port apart. */
function endpointsOf(all: readonly TunnelDevice[], config: DataplaneConfig, family: Family): Endpoint[] {
  const idOf = ({ port, protocol }: TunnelTraffic): string => (port === undefined ? `ip${protocol}` : `udp${port}`);
  const standard = new Map(standardTunnels(config).map((traffic) => [idOf(traffic), traffic]));
  const present = all.filter((device) => (device.family ?? family) === family);
  return [...Map.groupBy([...present, ...standard.values()], idOf)].map(([id, [first]]) => {
    const traffic = must(first, id);
    const devices = present.filter((device) => idOf(device) === id);
    const peers = devices.flatMap((device) => setElements(device.peers, family));
    const matches = [isProtocol(protocolLiteral({ number: traffic.protocol }))];
    if (traffic.port !== undefined) matches.push(isPort("dst", traffic.port));
    return { traffic, matches, devices, isStandard: standard.has(id), peers, peerSet: `cali-tunnel-peers-${id}` };
  });
}

/**
 * Returns the alternative matches for a packet from a peer of a local endpoint. A node's address proves the origin only
 * if that node drops what it would pass on, so it counts only for the ports and destinations that the node knows.
 */
function senders(endpoint: Endpoint, inputs: TunnelInputs, family: Family): Statement[][] {
  const { devices, isStandard, peers, peerSet } = endpoint;
  const source = address("src", family);
  const toOneOf = (addresses: readonly string[]): Statement[] => [
    match(address("dst", family), "==", { kind: "anonymous", elements: [...new Set(setElements(addresses, family))] }),
  ];
  const { own = [], assigned } = inputs;
  // A host whose main address is translated receives its tunnel packets at an unknown address.
  const isListed = setElements(assigned, family).length > 0;
  const outer = [
    ...own,
    ...devices.flatMap(({ local }) => local ?? []),
    ...peers.filter((peer) => MULTICAST.test(peer)),
  ];
  // A dual-stack overlay has one device per IP family on the same port.
  const receivers = devices.filter(({ local }) => local === undefined || local.includes(":") === (family === 6));
  const isBound = receivers.length > 0 && receivers.every(({ local }) => local !== undefined);
  const fromDevicePeer = (from: Statement): Statement[][] => {
    if (!isListed && !isBound) return [[from]];
    const toKnownAddress = [from, ...toOneOf(outer)];
    if (isBound) return [toKnownAddress];
    return [toKnownAddress, [from, notInSet(source, SETS.nodes)]];
  };
  const alternatives: Statement[][] = [];
  if (peers.length > 0) pushAll(alternatives, fromDevicePeer(inSet(source, peerSet)));
  const trustsNodes = isStandard || devices.some((device) => device.peers.length === 0);
  if (trustsNodes) {
    const toOwnAddress = isListed ? toOneOf(own) : [];
    alternatives.push([inSet(source, SETS.nodes), ...toOwnAddress]);
  }
  const hasMulticastGroup = peers.some((peer) => MULTICAST.test(peer));
  if (hasMulticastGroup) pushAll(alternatives, fromDevicePeer(notInSet(source, SETS.pods)));
  if (acceptsOutsiders(endpoint)) alternatives.push([notInSet(source, SETS.pods), notInSet(source, SETS.nodes)]);
  return alternatives;
}

/** Returns true for another program's device whose peers nothing lists, such as the target of a traffic mirror. */
function lacksPeers({ isClosed, peers }: TunnelDevice): boolean {
  return peers.length === 0 && isClosed !== true;
}

/** Returns true if a local endpoint accepts any host outside the cluster, because its peers would be a guess. */
function acceptsOutsiders({ devices }: Endpoint): boolean {
  return devices.every(lacksPeers);
}

function isOwn({ devices }: Endpoint): boolean {
  return devices.some((device) => device.isOwn);
}
