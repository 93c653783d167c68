import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneRule, PortRange, RouteUpdate } from "@bulrush/proto";
import { hasFib } from "../../../config/kernel-features.ts";
import { localAddress } from "./local-address.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { commented, rule } from "./layer.ts";
import { builtInMatch } from "./rule/match-blocks.ts";
import { protocolLiteral } from "./rule/protocol.ts";
import type { SetLookup } from "./set-shape.ts";
import { address, COUNTER, equals, fibType, inSet, isPort, isProtocol, outInterface, type Side } from "./statements.ts";
import type { Topology } from "./topology.ts";
import { allow } from "./verdicts.ts";

/** IDs of the IP sets that contain host addresses. */
export const HOST_SETS = {
  /** The IP set of all cluster hosts, plus the CIDRs in the `ExternalNodesCIDRList` setting. */
  all: "all-hosts-net",
  /** Remote hosts that have a VXLAN tunnel endpoint, plus `ExternalNodesCIDRList`. */
  vxlan: "all-vxlan-net",
} as const;

/** Bounds of the source port range for masqueraded packets. */
const LOWEST_PORT = 1024;
const HIGHEST_PORT = 65_535;

const UDP = { name: "udp" } as const;

/**
 * Renders the rules that exempt VXLAN packets between this host and its peers from conntrack, which would add an outer
 * entry for every inner flow. Other packets to the port stay tracked, because policy and Services apply to them.
 */
export function vxlanUntracked(peer: Side, config: DataplaneConfig, family: Family, sets: SetLookup): RuleState[] {
  const toHost = peer === "src" ? [localAddress("dst", "==", config, family)] : [];
  return sets(HOST_SETS.vxlan).names.map((name) =>
    rule(isProtocol("udp"), isPort("dst", config.VXLANPort), inSet(address(peer, family), name), ...toHost, {
      kind: "notrack",
    }),
  );
}

/** The IANA protocol number of IP-in-IP. */
const IPIP = { number: 4 } as const;

/** Returns the alternative matches for the packets that the agent's own tunnel devices receive. */
export function ownTunnelMatches(config: DataplaneConfig, { ipip, vxlan }: Topology, family: Family): Statement[][] {
  const matches: Statement[][] = [];
  if (vxlan[family]) matches.push([isProtocol("udp"), isPort("dst", config.VXLANPort)]);
  if (ipip && family === 4) matches.push([isProtocol(protocolLiteral(IPIP))]);
  return matches;
}

/** Renders the rules that exempt incoming IPIP packets of cluster hosts from host endpoint policy. */
export function ipipInput(config: DataplaneConfig, sets: SetLookup): RuleState[] {
  const from = { protocol: IPIP, src_ip_set_ids: [HOST_SETS.all] };
  return allowTunnel(from, "IPIP packets from Calico hosts", config, 4, sets);
}

/** Renders the rules that allow IPIP packets from this host to cluster hosts. */
export function ipipOutput(config: DataplaneConfig, sets: SetLookup): RuleState[] {
  const to = { protocol: IPIP, dst_ip_set_ids: [HOST_SETS.all] };
  return allowTunnel(to, "IPIP packets to other Calico hosts", config, 4, sets);
}

/** Renders the rules that exempt incoming VXLAN packets of known peers from host endpoint policy. */
export function vxlanInput(config: DataplaneConfig, family: Family, sets: SetLookup): RuleState[] {
  const from = { ...vxlanMatch(config), src_ip_set_ids: [HOST_SETS.vxlan] };
  return allowTunnel(from, `IPv${family} VXLAN packets from allowed hosts`, config, family, sets);
}

/** Renders the rules that allow VXLAN packets from this host to known peers. */
export function vxlanOutput(config: DataplaneConfig, family: Family, sets: SetLookup): RuleState[] {
  const to = { ...vxlanMatch(config), dst_ip_set_ids: [HOST_SETS.vxlan] };
  return allowTunnel(to, `IPv${family} VXLAN packets to allowed hosts`, config, family, sets);
}

/** Returns the criteria of the tunnel packets, in one direction, that the rules of this file exempt from host policy. */
export function exemptTunnels(
  direction: Direction,
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
): Partial<DataplaneRule>[] {
  const peers = direction === "ingress" ? "src_ip_set_ids" : "dst_ip_set_ids";
  const port = config.wireguardPort[family];
  return [
    ...(topology.ipip && family === 4 ? [{ protocol: IPIP, [peers]: [HOST_SETS.all] }] : []),
    ...(topology.vxlan[family] ? [{ ...vxlanMatch(config), [peers]: [HOST_SETS.vxlan] }] : []),
    ...(config.wireguard[family] ? [{ protocol: UDP, dst_ports: [{ first: port, last: port }] }] : []),
  ];
}

function vxlanMatch({ VXLANPort }: DataplaneConfig): Partial<DataplaneRule> {
  return { protocol: UDP, dst_ports: [{ first: VXLANPort, last: VXLANPort }] };
}

/** Renders the rule that allows WireGuard packets to or from any peer. WireGuard authenticates the sender. */
export function wireguardRules(
  direction: "incoming" | "outgoing",
  config: DataplaneConfig,
  family: Family,
): RuleState[] {
  if (!config.wireguard[family]) return [];
  return [
    commented(
      `Allow ${direction} IPv${family} WireGuard packets`,
      isProtocol("udp"),
      isPort("dst", config.wireguardPort[family]),
      localAddress(direction === "incoming" ? "dst" : "src", "==", config, family),
      ...allow("filter", config),
    ),
  ];
}

/** Matches packets that leave through the device with a source address of another local interface. */
function otherLocalSource(device: string, config: DataplaneConfig, family: Family): Statement[] {
  const notOnDevice = { ...equals(fibType("saddr", "oif"), "local"), op: "!=" } as Statement;
  // Without this match, packets from the device's own address are masqueraded too, which changes only their port.
  const exceptOwn = hasFib(config.missingFeatures, family) ? [notOnDevice] : [];
  return [outInterface(device), ...exceptOwn, localAddress("src", "==", config, family)];
}

/** Renders the rules that allow matching tunnel packets if their local end is an address of this host. */
function allowTunnel(
  criteria: Partial<DataplaneRule>,
  description: string,
  config: DataplaneConfig,
  family: Family,
  sets: SetLookup,
): RuleState[] {
  const { before, condition } = builtInMatch(criteria, family, sets, config.marks);
  const isLocal = localAddress(criteria.src_ip_set_ids === undefined ? "src" : "dst", "==", config, family);
  return [...before, commented(`Allow ${description}`, ...condition, isLocal, ...allow("filter", config))];
}

/**
 * Renders the rules that masquerade the host's own packets to the tunnel address when they enter a tunnel with another
 * interface's address. This makes replies return through the tunnel.
 */
export function tunnelMasquerade(
  device: string,
  config: DataplaneConfig,
  family: Family,
  hasVxlan: boolean,
): RuleState[] {
  const matches = otherLocalSource(device, config, family);
  const rules = [rule(...matches, COUNTER, { kind: "masquerade", fullyRandom: true })];
  if (hasVxlan)
    rules.unshift(
      rule(...matches, isProtocol("udp"), COUNTER, {
        kind: "masquerade",
        fullyRandom: true,
        ports: portRangeExcludingVxlan(config),
      }),
    );
  return rules;
}

/**
 * Returns the source port range for SNATed UDP: the larger range on either side of the VXLAN port. A reply to the VXLAN
 * port would be mistaken for tunnel traffic, so it would be untracked and dropped.
 */
export function portRangeExcludingVxlan({ VXLANPort }: DataplaneConfig): PortRange {
  const above = HIGHEST_PORT - VXLANPort;
  const below = VXLANPort - LOWEST_PORT;
  return above >= below
    ? { first: Math.max(LOWEST_PORT, VXLANPort + 1), last: HIGHEST_PORT }
    : { first: LOWEST_PORT, last: VXLANPort - 1 };
}

/** Returns true if the route update carries this host's own IPIP tunnel address. IPv4 only. */
export function isOwnIpipAddress({ dst, tunnel_type: tunnel, types }: RouteUpdate): boolean {
  return types.includes("LOCAL_TUNNEL") && tunnel.ipip && !dst.includes(":");
}
