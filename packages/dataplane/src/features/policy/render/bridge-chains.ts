/**
 * The bridge table ties each bridged pod's addresses to its port. IP hooks see only the bridge, so policy is selected
 * by address; without this table a pod could borrow a neighbor's policy or receive its traffic.
 *
 *     port ─> PREROUTING ─────────> IP hooks (br_netfilter) ─> POSTROUTING ─────> port
 *             source MAC and IP,    policy, by address         destination IP
 *             ARP and NDP claims
 *
 * Rules match `ether type` and not `meta protocol`, which looks through a VLAN tag. br_netfilter skips tagged frames,
 * so they must be dropped here.
 */
import type { BaseChain, ChainState, PayloadField, RuleState, Statement, VerdictMapState } from "@bulrush/nftables";
import { addressesOf, type BridgedWorkload } from "../../../core/workload-endpoints.ts";
import { chain, commented, HOOK_CHAIN, layered, rule } from "./layer.ts";
import { type Direction, endpointChain } from "./names.ts";
import { renderPacketRate } from "./packet-rates.ts";
import { qosLimits } from "./qos-rules.ts";
import {
  ACCEPT,
  COUNTER,
  DROP,
  equals,
  icmpv6Types,
  inNet,
  jump,
  match,
  meta,
  payload,
  verdict,
} from "./statements.ts";

export const BRIDGE_TABLE = "calico-bridge";

const NEIGHBOR_ADVERTISEMENT = 136;
/**
 * ICMPv6 types that cross a pod bridge regardless of policy: MLD (RFC 2710, 3810) and neighbor discovery (RFC 4861).
 */
export const BRIDGED_ICMPV6: readonly number[] = [130, 131, 132, 135, NEIGHBOR_ADVERTISEMENT, 143];
/** ICMPv6 types that only routers may send: MLD query, router advertisement and redirect. */
const ROUTER_ICMPV6 = [130, 134, 137];
const LINK_LOCAL = "fe80::/10";

const LAYER = "filter";
/** Hook priority NF_BR_PRI_FILTER_BRIDGED. br_netfilter runs later, at priority 0. */
const PRIORITY = -200;
const FROM_PORT = layered(LAYER, "cali-from-port");
const TO_PORT = layered(LAYER, "cali-to-port");

const IPV4 = equals(payload("ether type"), "ip");
const IPV6 = equals(payload("ether type"), "ip6");
const ARP = equals(payload("ether type"), "arp");
const ADVERTISEMENT = [IPV6, ...icmpv6Types([NEIGHBOR_ADVERTISEMENT])];
const NEIGHBOR_DISCOVERY = [IPV6, ...icmpv6Types(BRIDGED_ICMPV6)];
const ALLOW = [verdict(ACCEPT)];
const DENY = [COUNTER, verdict(DROP)];

/** The chains and maps of the nftables table in the `bridge` family. */
export interface BridgeRuleset {
  /** The bridge table's base chains and the chains of each pod's bridge port. */
  readonly chains: readonly ChainState[];
  /** Maps each bridge port's chains to the pod on that port. Base chains have no entry. */
  readonly owners: ReadonlyMap<ChainState, BridgedWorkload>;
  readonly maps: readonly VerdictMapState[];
}

/**
 * Renders the bridge-family nftables table for pods that are attached to a Linux bridge. `gateways` are the host's own
 * addresses on those bridges, which no bridge port may spoof.
 */
export function renderBridgeTable(pods: readonly BridgedWorkload[], gateways: readonly string[]): BridgeRuleset {
  if (pods.length === 0) return { chains: [], owners: new Map(), maps: [] };
  const addresses = pods.flatMap(({ endpoint }) => addressesOf(endpoint));
  const macs = pods.map(({ attachment }) => attachment.mac);
  const portMap = (name: string, direction: Direction): VerdictMapState => ({
    name,
    key: "ifname",
    elements: new Map(pods.map((pod) => [pod.endpoint.name, { kind: "goto", chain: portChainName(pod, direction) }])),
  });
  const fromPort = rule({ kind: "vmap", key: meta("iifname"), map: FROM_PORT });
  const toPort = rule({ kind: "vmap", key: meta("oifname"), map: TO_PORT });
  const owners = new Map<ChainState, BridgedWorkload>();
  for (const pod of pods) {
    for (const egress of portChains(pod, "egress", fromPodRules(pod))) owners.set(egress, pod);
    for (const ingress of portChains(pod, "ingress", toPodRules(pod))) owners.set(ingress, pod);
  }
  const denyPodMacs = whenOneOf([], "ether saddr", macs, DENY);
  return {
    // The chain of a pod's bridge port always ends in a verdict, so the rules after the verdict map lookup apply only
    // to ports without an endpoint.
    chains: [
      baseChain("prerouting", [...denyClaims(gateways), fromPort, ...denyPodMacs, ...denyClaims(addresses)]),
      baseChain("postrouting", [
        toPort,
        ...whenOneOf([IPV4], "ip daddr", ipv4(addresses), DENY),
        ...whenOneOf([IPV6], "ip6 daddr", ipv6(addresses), DENY),
      ]),
      ...owners.keys(),
    ],
    owners,
    maps: [portMap(FROM_PORT, "egress"), portMap(TO_PORT, "ingress")],
  };
}

function fromPodRules({ attachment, endpoint }: BridgedWorkload): RuleState[] {
  const podAddresses = addressesOf(endpoint);
  const ipv6Rules = [
    commented("Router message from a pod", IPV6, ...icmpv6Types(ROUTER_ICMPV6), ...DENY),
    commented(
      "Advertisement of another address",
      ...ADVERTISEMENT,
      match(payload("icmpv6 taddr"), "!=", {
        kind: "anonymous",
        elements: [...ipv6(podAddresses), linkLocalOf(attachment.mac)],
      }),
      ...DENY,
    ),
    ...whenOneOf([IPV6], "ip6 saddr", ipv6(podAddresses), ALLOW),
    ...[LINK_LOCAL, "::/128"].map((source) =>
      rule(...NEIGHBOR_DISCOVERY, inNet(payload("ip6 saddr"), source), ...ALLOW),
    ),
  ];
  return [
    commented(
      "Spoofed MAC address",
      match(payload("ether saddr"), "!=", { kind: "value", value: attachment.mac }),
      ...DENY,
    ),
    ...whenOneOf([IPV4], "ip saddr", ipv4(podAddresses), ALLOW),
    ...whenOneOf([ARP], "arp saddr ip", ipv4(podAddresses), ALLOW),
    ...(ipv6(podAddresses).length > 0 ? ipv6Rules : []),
  ];
}

/**
 * Renders the rules that admit unicast, ARP and neighbor discovery to a bridged pod. Other broadcast and multicast is
 * dropped: it has no destination address by which to select the pod's policy.
 */
function toPodRules({ endpoint }: BridgedWorkload): RuleState[] {
  const podAddresses = addressesOf(endpoint);
  return [
    ...whenOneOf([IPV4], "ip daddr", ipv4(podAddresses), ALLOW),
    ...whenOneOf([IPV6], "ip6 daddr", ipv6(podAddresses), ALLOW),
    rule(ARP, ...ALLOW),
    rule(...NEIGHBOR_DISCOVERY, ...ALLOW),
  ];
}

/**
 * Renders the chains of a pod's bridge port. They also enforce the pod's packet rate limit and admin-down state,
 * because netfilter's IP hooks do not see the name of the bridge port.
 */
function portChains(pod: BridgedWorkload, direction: Direction, rules: readonly RuleState[]): ChainState[] {
  const { name, qos_controls, state } = pod.endpoint;
  const { packets } = qosLimits(qos_controls, direction);
  const rate = packets === undefined ? [] : [renderPacketRate(name, direction, packets)];
  const active = [...rate.map((limit) => rule(jump(limit.name))), ...rules];
  return [
    ...rate,
    chain(LAYER, endpointChain("workload", direction, name), [
      ...(state === "active" ? active : []),
      commented("Not an address of this pod", ...DENY),
    ]),
  ];
}

function portChainName({ endpoint }: BridgedWorkload, direction: Direction): string {
  return layered(LAYER, endpointChain("workload", direction, endpoint.name));
}

/** Drops frames that use one of the addresses as their source or announce it by ARP or NDP. */
function denyClaims(addresses: readonly string[]): RuleState[] {
  return [
    ...whenOneOf([IPV4], "ip saddr", ipv4(addresses), DENY),
    ...whenOneOf([ARP], "arp saddr ip", ipv4(addresses), DENY),
    ...whenOneOf([IPV6], "ip6 saddr", ipv6(addresses), DENY),
    ...whenOneOf(ADVERTISEMENT, "icmpv6 taddr", ipv6(addresses), DENY),
  ];
}

/** Renders a rule that matches any listed value, or no rule for an empty list: anonymous sets cannot be empty. */
function whenOneOf(
  protocol: readonly Statement[],
  field: PayloadField,
  elements: readonly string[],
  action: readonly Statement[],
): RuleState[] {
  if (elements.length === 0) return [];
  return [rule(...protocol, match(payload(field), "==", { kind: "anonymous", elements }), ...action)];
}

function baseChain(hook: BaseChain["hook"], rules: readonly RuleState[]): ChainState {
  return {
    ...chain(LAYER, HOOK_CHAIN[hook], rules),
    base: { type: "filter", hook, priority: PRIORITY, policy: "accept" },
  };
}

/** Returns the modified EUI-64 link-local address (RFC 4291, appendix A). */
function linkLocalOf(mac: string): string {
  const [first = "", b, c, d, e, f] = mac.split(":");
  return `fe80::${(Number.parseInt(first, 16) ^ 2).toString(16)}${b}:${c}ff:fe${d}:${e}${f}`;
}

function ipv4(addresses: readonly string[]): string[] {
  return addresses.filter((address) => !address.includes(":"));
}

function ipv6(addresses: readonly string[]): string[] {
  return addresses.filter((address) => address.includes(":"));
}
