/**
 * The built-in rules for tunnel packets. The datastore does not show the tunnel devices of other programs, so this covers
 * only the standard tunnels and the agent's own devices.
 */
import type { DataplaneState } from "@bulrush/calc";
import type { Address } from "@bulrush/ip";
import { isOpenToWorkloads, standardTunnels, type TunnelTraffic } from "@bulrush/model";
import type { Hop } from "./hops.ts";
import { isNodeAddress } from "./host-endpoints.ts";
import { inNets } from "./net-list.ts";

const UDP = 17;

/** Returns the description of the packets that a node drops to protect a tunnel endpoint, if the hop's is one of them. */
export function tunnelDrop(state: DataplaneState, hop: Hop): string | undefined {
  const traffic = trafficOf(hop);
  const { from, to, packet, settings } = hop;
  if (traffic === undefined || from === "host") return undefined;
  // A named node can lack an address, as the assumed node of a repository does.
  const isToNode = packet.destination ? isNodeAddress(state, packet.destination) : packet.domain === undefined;
  if (to !== "host" && !isToNode) return undefined;
  if (from === "workload")
    return isOpenToWorkloads(traffic, settings) ? undefined : `${traffic.type} packets from workloads to nodes`;
  if (to === "host" && !hasDevice(state, hop, traffic)) return undefined;
  if (hop.translates) return `${traffic.type} packets to a node after DNAT`;
  return isPeer(state, hop, packet.source) ? undefined : `${traffic.type} packets that are not from a peer`;
}

/** Returns why a packet of the agent's own tunnels is exempt from the normal policy of a host endpoint, if it is. */
export function tunnelExemption(state: DataplaneState, hop: Hop, direction: "ingress" | "egress"): string | undefined {
  if (isWireguard(hop)) return "the packet belongs to the agent's WireGuard tunnel";
  const traffic = trafficOf(hop);
  const peer = direction === "ingress" ? hop.packet.source : hop.packet.destination;
  if (traffic === undefined || !hasDevice(state, hop, traffic) || !isPeer(state, hop, peer)) return undefined;
  return `the packet belongs to the agent's ${traffic.type} tunnel`;
}

/** Returns whether the packet goes to the port of an enabled WireGuard device, which authenticates its senders itself. */
export function isWireguard({ packet: { ipVersion, protocol, port }, settings }: Hop): boolean {
  if (protocol !== UDP) return false;
  return ipVersion === 4
    ? settings.WireguardEnabled && port === settings.WireguardListeningPort
    : settings.WireguardEnabledV6 && port === settings.WireguardListeningPortV6;
}

function trafficOf({ packet, settings }: Hop): TunnelTraffic | undefined {
  return standardTunnels(settings).find(
    ({ port, protocol }) => protocol === packet.protocol && (port === undefined || port === packet.port),
  );
}

function hasDevice({ encapsulation }: DataplaneState, { packet, settings }: Hop, traffic: TunnelTraffic): boolean {
  if (traffic.port !== settings.VXLANPort)
    return traffic.type === "IPIP" && packet.ipVersion === 4 && encapsulation?.ipip_enabled === true;
  return (packet.ipVersion === 4 ? encapsulation?.vxlan_enabled : encapsulation?.vxlan_enabled_v6) === true;
}

function isPeer(state: DataplaneState, { settings }: Hop, address: Address | undefined): boolean {
  return address === undefined || isNodeAddress(state, address) || inNets(settings.ExternalNodesCIDRList, address);
}
