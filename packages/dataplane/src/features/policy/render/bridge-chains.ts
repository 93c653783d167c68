/**
 * The bridge table ties each bridged pod's addresses to its port. IP hooks see only the bridge, so policy is selected
 * by address; without this table a pod could borrow a neighbor's policy or receive its traffic.
 *
 *     port ─> PREROUTING ─────────> IP hooks (br_netfilter) ─> POSTROUTING ─────> port
 *             source MAC and IP,    policy, by address         destination IP
 *             ARP and NDP claims
 *
 * Every pod port has a list of what is allowed. Until its pod is known, that is ARP, neighbor discovery and DHCP. Its
 * packets from an unclaimed pod address get as far as the IP hooks, which hold them for the pod (hold-table.ts) or drop
 * them. While the cluster has no policy, such a port also receives every frame that is not for a known pod.
 *
 * Policy cannot name a pod by a multicast, broadcast or link-local address. Such traffic therefore passes only from a pod
 * whose egress is open to a pod whose ingress is open. The ports of bridges without pods skip every rule.
 *
 * While policy guards only count, only packet rate limits and the admin-down state drop frames here.
 *
 * Rules match `ether type` and not `meta protocol`, which looks through a VLAN tag. br_netfilter skips tagged frames,
 * so they must be dropped here.
 */
import { pushAll } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import type {
  BaseChain,
  ChainState,
  KeyField,
  PayloadField,
  RuleState,
  Statement,
  VerdictMapState,
} from "@bulrush/nftables";
import type { GuardName } from "@bulrush/verdict/node";
import { addressesOf, type BridgedWorkload, linkLocalOf } from "../../../core/workload-endpoints.ts";
import { gotoVerdict } from "./dispatch.ts";
import { chain, commented, HOOK_CHAIN, layered, rule } from "./layer.ts";
import { countAs, dropAs } from "./named-drop.ts";
import { endpointChain } from "./names.ts";
import { renderPacketRate } from "./packet-rates.ts";
import { qosLimits } from "./qos-rules.ts";
import {
  ACCEPT,
  equals,
  goto,
  icmpv6Types,
  inInterfaces,
  inNet,
  inSet,
  isPort,
  isProtocol,
  jump,
  match,
  meta,
  notInNet,
  notInSet,
  outInterfaces,
  payload,
  RETURN,
  verdict,
} from "./statements.ts";

export const BRIDGE_TABLE = "calico-bridge";
/** Names of the sets of the bridge table. */
export const PORT_SETS = {
  /** The ports that lead to a pod, and those that are known not to. */
  pods: "cali-pod-ports",
  others: "cali-other-ports",
  /** Includes the ports of the bridges that carry no pods. */
  foreign: "cali-foreign-ports",
  /** Ports of unknown pods that sent more packets than can be held. */
  flooding: "cali-flooding-ports",
  /** The sources of each IP family that the port of an unknown pod may use. The IP hooks filter all of them. */
  cidrs: { 4: "cali-pod-cidrs-v4", 6: "cali-pod-cidrs-v6" },
} as const;

/** The values that a rule matches: a list, or the name of a set. */
type Values = readonly string[] | { readonly set: string };

/** The sets that describe the known pods. With them, a pod that comes or goes changes no shared chain. */
const KNOWN = {
  ipv4: { set: "cali-pod-addresses-v4" },
  ipv6: { set: "cali-pod-addresses-v6" },
  macs: { set: "cali-pod-macs" },
  /** The pods whose egress is not open. */
  restrictedMacs: { set: "cali-restricted-macs" },
} as const;

const NEIGHBOR_ADVERTISEMENT = 136;
/**
 * ICMPv6 types that cross a pod bridge regardless of policy: MLD (RFC 2710, 3810) and neighbor discovery (RFC 4861).
 */
export const BRIDGED_ICMPV6: readonly number[] = [130, 131, 132, 135, NEIGHBOR_ADVERTISEMENT, 143];
/** ICMPv6 types that only routers may send: MLD query, router advertisement and redirect. */
const ROUTER_ICMPV6 = [130, 134, 137];
const LINK_LOCAL = "fe80::/10";
/** The IPv6 destinations that name no pod: link-local and multicast. */
const ON_LINK = [LINK_LOCAL, "ff00::/8"];

const LAYER = "filter";
/** Hook priority NF_BR_PRI_FILTER_BRIDGED. br_netfilter runs later, at priority 0. */
const PRIORITY = -200;
const FROM_PORT = layered(LAYER, "cali-from-port");
const TO_PORT = layered(LAYER, "cali-to-port");
const FROM_UNKNOWN = "cali-from-unknown-port";
const TO_UNKNOWN = "cali-to-unknown-port";
const ADVERTISED = "cali-advertised-address";
const TO_OPEN = "cali-to-open-port";

const IPV4 = equals(payload("ether type"), "ip");
const IPV6 = equals(payload("ether type"), "ip6");
const ARP = equals(payload("ether type"), "arp");
/** Ports of DHCP (RFC 2131). */
const DHCP = { client: 68, server: 67 } as const;
const ADVERTISEMENT = [IPV6, ...icmpv6Types([NEIGHBOR_ADVERTISEMENT])];
const NEIGHBOR_DISCOVERY = [IPV6, ...icmpv6Types(BRIDGED_ICMPV6)];
/** Matches the broadcast by which a host without an address asks for one (RFC 2131). */
export const DHCP_REQUEST: readonly Statement[] = [
  equals(payload("ip saddr"), "0.0.0.0"),
  equals(payload("ip daddr"), "255.255.255.255"),
  ...udpPorts(DHCP.client, DHCP.server),
];
/**
 * Matches a port that appeared after the rules were written, as while the agent is down, and that is named like those of
 * the bridge CNI plugin. Its bridge is unknown, because `meta ibrname` needs an optional kernel module.
 */
const FROM_NEW_VETH = [inInterfaces("veth"), notInSet(meta("iifname"), PORT_SETS.others)];
const TO_NEW_VETH = [outInterfaces("veth"), notInSet(meta("oifname"), PORT_SETS.others)];
const ALLOW = [verdict(ACCEPT)];

/** Returns the statements that end the rule of a policy guard: `dropAs` or `countAs`. */
type GuardAs = (name: GuardName) => Statement[];

/** The objects of the bridge table that have an element for each pod. */
interface PortIndex {
  readonly chain: ChainState;
  readonly sets: readonly { readonly set: string; readonly key: KeyField; readonly elements: readonly string[] }[];
  readonly maps: readonly VerdictMapState[];
}

/** The pod bridges' address ranges, and the host's own addresses on them, which no port may spoof. */
export interface PodBridges {
  readonly gateways: readonly string[];
  readonly gatewayMacs: readonly string[];
  readonly allocation: readonly string[];
  readonly bridgeSubnets: readonly string[];
  readonly allowsUnknownPods: boolean;
  readonly guardsOnlyCount: boolean;
}

/** Renders the objects that list the known pods. `restricted` lists those whose egress is not open. */
export function renderPortIndex(
  pods: readonly BridgedWorkload[],
  restricted: readonly BridgedWorkload[],
  guardsOnlyCount: boolean,
): PortIndex {
  const addresses = pods.flatMap((pod) => [...addressesOf(pod.endpoint), linkLocalOf(pod)]);
  const macOf = ({ attachment }: BridgedWorkload): string => attachment.mac;
  const portMap = (name: string, direction: Direction): VerdictMapState => ({
    name,
    key: "ifname",
    elements: new Map(pods.map((pod) => [pod.endpoint.name, gotoVerdict(portChainName(pod, direction))])),
  });
  return {
    chain: chain(LAYER, ADVERTISED, denyAdvertisements(addresses, guardOf(guardsOnlyCount))),
    sets: [
      { ...KNOWN.ipv4, key: "ipv4_addr", elements: ipv4(addresses) },
      { ...KNOWN.ipv6, key: "ipv6_addr", elements: ipv6(addresses) },
      { ...KNOWN.macs, key: "ether_addr", elements: pods.map(macOf) },
      { ...KNOWN.restrictedMacs, key: "ether_addr", elements: restricted.map(macOf) },
    ],
    maps: [portMap(FROM_PORT, "egress"), portMap(TO_PORT, "ingress")],
  };
}

/** Renders the chains of a pod's port. A direction is open if no policy or profile restricts it. */
export function renderPortChains(
  pod: BridgedWorkload,
  isOpen: Readonly<Record<Direction, boolean>>,
  guardsOnlyCount: boolean,
): ChainState[] {
  const guardAs = guardOf(guardsOnlyCount);
  return [
    ...portChains(pod, "egress", fromPodRules(pod, isOpen.egress, guardAs), guardAs),
    ...portChains(pod, "ingress", toPodRules(pod, isOpen.ingress), guardAs),
  ];
}

/** Renders the chains that belong to no pod, including the base chains. */
export function renderSharedChains(podBridges: PodBridges): ChainState[] {
  const { gatewayMacs, gateways } = podBridges;
  const guardAs = guardOf(podBridges.guardsOnlyCount);
  const fromPort = rule({ kind: "vmap", key: meta("iifname"), map: FROM_PORT });
  const toPort = rule({ kind: "vmap", key: meta("oifname"), map: TO_PORT });
  const toUnknown = goto(layered(LAYER, TO_UNKNOWN));
  const fromUnknown = goto(layered(LAYER, FROM_UNKNOWN));
  // The chain of a pod's bridge port never returns here, so the rules after the verdict map lookup apply only
  // to ports without an endpoint.
  return [
    baseChain("prerouting", [
      rule(inSet(meta("iifname"), PORT_SETS.foreign), ...ALLOW),
      ...denyClaims(ipv4(gateways), ipv6(gateways), guardAs),
      ...denyAdvertisements(gateways, guardAs),
      fromPort,
      ...whenOneOf([], "ether saddr", KNOWN.macs, guardAs("spoofed-mac")),
      ...denyClaims(KNOWN.ipv4, KNOWN.ipv6, guardAs),
      rule(...ADVERTISEMENT, jump(layered(LAYER, ADVERTISED))),
      rule(inSet(meta("iifname"), PORT_SETS.pods), fromUnknown),
      // The destination shows that a new port is on a pod bridge. Its other IP packets meet the IP hooks.
      ...whenOneOf(FROM_NEW_VETH, "ether daddr", gatewayMacs, [fromUnknown]),
      ...whenOneOf(FROM_NEW_VETH, "ether daddr", KNOWN.macs, [fromUnknown]),
      rule(
        ...FROM_NEW_VETH,
        match(payload("ether type"), "!=", { kind: "anonymous", elements: ["ip", "ip6", "arp"] }),
        ...guardAs("non-ip-frame"),
      ),
    ]),
    baseChain("postrouting", [
      toPort,
      rule(inSet(meta("oifname"), PORT_SETS.foreign), ...ALLOW),
      rule(inSet(meta("oifname"), PORT_SETS.pods), toUnknown),
      // The source shows that a new port is on a pod bridge.
      ...whenOneOf(TO_NEW_VETH, "ether saddr", KNOWN.macs, [toUnknown]),
      ...denyDestinations(guardAs),
    ]),
    ...unknownPortChains(podBridges, guardAs),
    openPortChain(guardAs),
  ];
}

/**
 * Renders the chain that admits multicast, broadcast and link-local traffic to a pod whose ingress is open. The hook
 * does not know the input port, so it recognizes restricted senders by their MAC addresses.
 */
function openPortChain(guardAs: GuardAs): ChainState {
  return chain(LAYER, TO_OPEN, [
    ...whenOneOf([], "ether saddr", KNOWN.restrictedMacs, [verdict(RETURN)]),
    denyRouterMessages(guardAs),
    rule(IPV4, inNet(payload("ip daddr"), "224.0.0.0/4"), ...ALLOW),
    rule(IPV4, equals(payload("ether daddr"), "ff:ff:ff:ff:ff:ff"), ...ALLOW),
    ...ON_LINK.map((net) => rule(IPV6, inNet(payload("ip6 daddr"), net), ...ALLOW)),
  ]);
}

/** Renders the chains of the ports whose pod is not known. Claims of other pods' addresses are already dropped. */
function unknownPortChains(podBridges: PodBridges, guardAs: GuardAs): ChainState[] {
  const { allocation, allowsUnknownPods, gatewayMacs } = podBridges;
  const discovery = [rule(ARP, ...ALLOW), rule(...NEIGHBOR_DISCOVERY, ...ALLOW)];
  const deny = commented("Unknown pod", ...guardAs("unknown-pod"));
  const otherSources = allowsUnknownPods ? checkUnknownSources(podBridges, guardAs) : [deny];
  const otherDestinations = allowsUnknownPods ? [...denyDestinations(guardAs), rule(...ALLOW)] : [deny];
  return [
    chain(LAYER, FROM_UNKNOWN, [
      ...whenOneOf([], "ether saddr", gatewayMacs, guardAs("spoofed-mac")),
      denyRouterMessages(guardAs),
      ...denyClaimsOutside(allocation, guardAs),
      ...discovery,
      rule(IPV4, ...DHCP_REQUEST, ...ALLOW),
      rule(inSet(meta("iifname"), PORT_SETS.flooding), ...guardAs("unknown-pod")),
      rule(IPV4, inSet(payload("ip saddr"), PORT_SETS.cidrs[4]), ...ALLOW),
      rule(IPV6, inSet(payload("ip6 saddr"), PORT_SETS.cidrs[6]), ...ALLOW),
      ...otherSources,
    ]),
    chain(LAYER, TO_UNKNOWN, [
      ...discovery,
      rule(IPV4, ...udpPorts(DHCP.server, DHCP.client), ...ALLOW),
      ...otherDestinations,
    ]),
  ];
}

/** Renders the source check of an unknown pod that is allowed, for the addresses outside the known pod ranges. */
function checkUnknownSources({ allocation, bridgeSubnets }: PodBridges, guardAs: GuardAs): RuleState[] {
  const rules = ON_LINK.map((net) =>
    rule(IPV6, inNet(payload("ip6 saddr"), LINK_LOCAL), inNet(payload("ip6 daddr"), net), ...ALLOW),
  );
  if (allocation.length === 0 && bridgeSubnets.length === 0) {
    // Neither the Node nor the bridge says which addresses pods get.
    rules.push(rule(IPV4, ...ALLOW), rule(IPV6, ...ALLOW));
  } else if (allocation.length === 0) {
    pushAll(rules, allowNets(IPV4, "ip saddr", ipv4(bridgeSubnets)));
    pushAll(rules, allowNets(IPV6, "ip6 saddr", ipv6(bridgeSubnets)));
  }
  return [...rules, commented("Not a pod address", ...guardAs("bridge-source"))];
}

/** Drops the copies of frames for known pods that a bridge floods to other ports. */
function denyDestinations(guardAs: GuardAs): RuleState[] {
  return [
    ...whenOneOf([IPV4], "ip daddr", KNOWN.ipv4, guardAs("bridge-destination")),
    ...whenOneOf([IPV6], "ip6 daddr", KNOWN.ipv6, guardAs("bridge-destination")),
  ];
}

/**
 * Drops ARP and neighbor discovery that claims an address outside the given CIDRs, such as that of a router behind an
 * uplink. Renders nothing for an empty list. A host may always probe without an address.
 */
function denyClaimsOutside(cidrs: readonly string[], guardAs: GuardAs): RuleState[] {
  if (cidrs.length === 0) return [];
  const outside = (field: PayloadField, nets: readonly string[]): Statement[] =>
    nets.map((net) => notInNet(payload(field), net));
  return [
    rule(ARP, ...outside("arp saddr ip", [...ipv4(cidrs), "0.0.0.0/32"]), ...guardAs("address-claim")),
    rule(
      ...NEIGHBOR_DISCOVERY,
      ...outside("ip6 saddr", [...ipv6(cidrs), LINK_LOCAL, "::/128"]),
      ...guardAs("address-claim"),
    ),
    rule(...ADVERTISEMENT, ...outside("icmpv6 taddr", ipv6(cidrs)), ...guardAs("address-claim")),
  ];
}

function udpPorts(source: number, destination: number): Statement[] {
  return [isProtocol("udp"), isPort("src", source), isPort("dst", destination)];
}

function fromPodRules(pod: BridgedWorkload, isOpen: boolean, guardAs: GuardAs): RuleState[] {
  const podAddresses = addressesOf(pod.endpoint);
  const linkLocal = linkLocalOf(pod);
  const { subnets = [] } = pod;
  return [
    commented(
      "Spoofed MAC address",
      match(payload("ether saddr"), "!=", { kind: "value", value: pod.attachment.mac }),
      ...guardAs("spoofed-mac"),
    ),
    ...whenOneOf([IPV4], "ip saddr", ipv4(podAddresses), ALLOW),
    ...whenOneOf([ARP], "arp saddr ip", ipv4(podAddresses), ALLOW),
    ...allowNets(IPV4, "ip saddr", ipv4(subnets)),
    // A router asks for its gateway from the source of its own packet, which may be its address in the subnet.
    ...allowNets(ARP, "arp saddr ip", ipv4(subnets)),
    denyRouterMessages(guardAs),
    commented(
      "Advertisement of another address",
      ...ADVERTISEMENT,
      match(payload("icmpv6 taddr"), "!=", { kind: "anonymous", elements: [...ipv6(podAddresses), linkLocal] }),
      ...guardAs("address-claim"),
    ),
    ...whenOneOf([IPV6], "ip6 saddr", ipv6(podAddresses), ALLOW),
    ...allowNets(IPV6, "ip6 saddr", ipv6(subnets)),
    ...[LINK_LOCAL, "::/128"].map((source) =>
      rule(...NEIGHBOR_DISCOVERY, inNet(payload("ip6 saddr"), source), ...ALLOW),
    ),
    ...(isOpen ? ON_LINK : []).map((net) =>
      rule(IPV6, equals(payload("ip6 saddr"), linkLocal), inNet(payload("ip6 daddr"), net), ...ALLOW),
    ),
    rule(IPV6, inNet(payload("ip6 saddr"), LINK_LOCAL), ...guardAs("bridge-link-local")),
  ];
}

/** Renders the rules that admit traffic to a bridged pod. */
function toPodRules({ endpoint, subnets = [] }: BridgedWorkload, isOpen: boolean): RuleState[] {
  const podAddresses = addressesOf(endpoint);
  return [
    ...whenOneOf([IPV4], "ip daddr", ipv4(podAddresses), ALLOW),
    ...whenOneOf([IPV6], "ip6 daddr", ipv6(podAddresses), ALLOW),
    ...allowNets(IPV4, "ip daddr", ipv4(subnets)),
    ...allowNets(IPV6, "ip6 daddr", ipv6(subnets)),
    rule(ARP, ...ALLOW),
    rule(...NEIGHBOR_DISCOVERY, ...ALLOW),
    ...(isOpen ? [rule(jump(layered(LAYER, TO_OPEN)))] : []),
  ];
}

/**
 * Renders the chains of a pod's bridge port. They also enforce the pod's packet rate limit and admin-down state,
 * because netfilter's IP hooks do not see the name of the bridge port.
 */
function portChains(
  pod: BridgedWorkload,
  direction: Direction,
  rules: readonly RuleState[],
  guardAs: GuardAs,
): ChainState[] {
  const { name, qos_controls, state } = pod.endpoint;
  const { packets } = qosLimits(qos_controls, direction);
  const rate = packets === undefined ? [] : [renderPacketRate(name, direction, packets)];
  const mismatch = direction === "egress" ? "bridge-source" : "bridge-destination";
  const active = [...rate.map((limit) => rule(jump(limit.name))), ...rules];
  return [
    ...rate,
    chain(LAYER, endpointChain("workload", direction, name), [
      ...(state === "active" ? active : []),
      commented("Not an address of this pod", ...(state === "active" ? guardAs(mismatch) : dropAs("endpoint-down"))),
    ]),
  ];
}

function portChainName({ endpoint }: BridgedWorkload, direction: Direction): string {
  return layered(LAYER, endpointChain("workload", direction, endpoint.name));
}

function guardOf(guardsOnlyCount: boolean): GuardAs {
  return guardsOnlyCount ? countAs : dropAs;
}

function denyRouterMessages(guardAs: GuardAs): RuleState {
  return commented("Router message from a pod", IPV6, ...icmpv6Types(ROUTER_ICMPV6), ...guardAs("router-message"));
}

/** Drops frames that use one of the addresses as their source or announce it by ARP. */
function denyClaims(v4: Values, v6: Values, guardAs: GuardAs): RuleState[] {
  return [
    ...whenOneOf([IPV4], "ip saddr", v4, guardAs("address-claim")),
    ...whenOneOf([ARP], "arp saddr ip", v4, guardAs("address-claim")),
    ...whenOneOf([IPV6], "ip6 saddr", v6, guardAs("address-claim")),
  ];
}

/** Drops neighbor advertisements for the addresses. With a named set here, nft 1.0 could not load its own listing. */
function denyAdvertisements(addresses: readonly string[], guardAs: GuardAs): RuleState[] {
  return whenOneOf(ADVERTISEMENT, "icmpv6 taddr", ipv6(addresses), guardAs("address-claim"));
}

/** Renders a rule that matches any of the values, or no rule for an empty list: anonymous sets cannot be empty. */
function whenOneOf(
  protocol: readonly Statement[],
  field: PayloadField,
  elements: Values,
  action: readonly Statement[],
): RuleState[] {
  if ("set" in elements) return [rule(...protocol, inSet(payload(field), elements.set), ...action)];
  if (elements.length === 0) return [];
  return [rule(...protocol, match(payload(field), "==", { kind: "anonymous", elements }), ...action)];
}

function allowNets(protocol: Statement, field: PayloadField, cidrs: readonly string[]): RuleState[] {
  return cidrs.map((cidr) => rule(protocol, inNet(payload(field), cidr), ...ALLOW));
}

function baseChain(hook: BaseChain["hook"], rules: readonly RuleState[]): ChainState {
  return {
    ...chain(LAYER, HOOK_CHAIN[hook], rules),
    base: { type: "filter", hook, priority: PRIORITY, policy: "accept" },
  };
}

function ipv4(addresses: readonly string[]): string[] {
  return addresses.filter((address) => !address.includes(":"));
}

function ipv6(addresses: readonly string[]): string[] {
  return addresses.filter((address) => address.includes(":"));
}
