import { pushAll } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { IPIP_DEVICE, VXLAN_DEVICE } from "../../../kernel/interface-names.ts";
import { chain, commented } from "./layer.ts";
import { builtInMatch } from "./rule/match-blocks.ts";
import type { SetLookup } from "./set-shape.ts";
import { COUNTER, isPort, isProtocol, outInterface, outInterfaces } from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { HOST_SETS, portRangeExcludingVxlan, tunnelMasquerade } from "./tunnel-rules.ts";

/** IDs of the IP sets that contain IP pool CIDRs. */
export const POOL_SETS = {
  /** IP pools with outgoing NAT enabled. */
  masquerade: "masq-ipam-pools",
  /** All workload IP pools. Traffic to these pools is not masqueraded. */
  all: "network-ip-pools",
} as const;

/** Returns true if the IP family needs a NAT postrouting chain. */
export function hasPostrouting(config: DataplaneConfig, topology: Topology, family: Family): boolean {
  if (config.missingFeatures.has(family === 4 ? "nat" : "nat-ip6")) return false;
  return topology.masquerade[family] || tunnelDevices(config, topology, family).length > 0;
}

/** Returns the names of the tunnel devices on which this host has an address. */
function tunnelDevices(config: DataplaneConfig, topology: Topology, family: Family): string[] {
  return [
    ...(family === 4 && topology.ipip && topology.ipipAddress ? [IPIP_DEVICE] : []),
    ...(topology.vxlan[family] && topology.tunnelAddress[family] ? [VXLAN_DEVICE[family]] : []),
    ...(config.wireguard[family] ? [config.wireguardDevice[family]] : []),
  ];
}

/**
 * Renders the NAT postrouting chain. It applies outgoing NAT to workload traffic that leaves the cluster, and
 * masquerades the host's own packets when they enter a tunnel.
 */
export function natPostroutingChain(
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
  sets: SetLookup,
): ChainState {
  const rules: RuleState[] = [];
  const hasVxlan = topology.vxlan[family];
  if (topology.masquerade[family]) pushAll(rules, natOutgoing(config, family, sets, hasVxlan));
  for (const device of tunnelDevices(config, topology, family))
    pushAll(rules, tunnelMasquerade(device, config, family, hasVxlan));
  return chain("nat", CHAIN.postrouting, rules);
}

function natOutgoing(config: DataplaneConfig, family: Family, sets: SetLookup, hasVxlan: boolean): RuleState[] {
  const excluded: string[] = [POOL_SETS.all];
  if (config.NATOutgoingExclusions === "IPPoolsAndHostIPs") excluded.push(HOST_SETS.all);
  const outgoing = { src_ip_set_ids: [POOL_SETS.masquerade], not_dst_ip_set_ids: excluded };
  const { before, condition } = builtInMatch(outgoing, family, sets, config.marks);
  const matches = [...condition, ...matchOutInterface(config.IptablesNATOutgoingInterfaceFilter)];
  const natRule = (ports: DataplaneConfig["NATPortRange"], ...extraMatches: readonly Statement[]): RuleState =>
    commented("NAT outgoing", ...matches, ...extraMatches, COUNTER, translation(config, family, ports));
  const { NATPortRange } = config;
  // The NATPortRange setting applies only to TCP and UDP.
  if (NATPortRange !== undefined)
    return [
      ...before,
      natRule(NATPortRange, isProtocol("tcp")),
      natRule(NATPortRange, isProtocol("udp")),
      natRule(undefined),
    ];
  if (!hasVxlan) return [...before, natRule(undefined)];
  // SNAT to a fixed address preserves source ports, so only packets sent from the VXLAN port need a new source port.
  const portMatch = outgoingAddress(config, family) === undefined ? [] : [isPort("src", config.VXLANPort)];
  return [...before, natRule(portRangeExcludingVxlan(config), isProtocol("udp"), ...portMatch), natRule(undefined)];
}

/** Returns `NATOutgoingAddress`, which applies only to IPv4. */
function outgoingAddress(config: DataplaneConfig, family: Family): string | undefined {
  return family === 4 ? config.NATOutgoingAddress : undefined;
}

function translation(config: DataplaneConfig, family: Family, range: DataplaneConfig["NATPortRange"]): Statement {
  const ports = range === undefined ? {} : { ports: range };
  const address = outgoingAddress(config, family);
  return address === undefined
    ? { kind: "masquerade", fullyRandom: true, ...ports }
    : { kind: "nat", type: "snat", address, ...ports };
}

/**
 * Matches packets that leave through the named interface, or all packets if `name` is empty. As in Calico, a trailing
 * `+` (`eth+`) is a wildcard.
 */
function matchOutInterface(name: string): Statement[] {
  if (name === "") return [];
  return [name.endsWith("+") ? outInterfaces(name.slice(0, -1)) : outInterface(name)];
}
