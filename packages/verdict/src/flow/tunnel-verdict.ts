/**
 * The built-in rules for tunnel packets. The datastore does not show the tunnel devices of other programs, so without
 * `Hop.kernel` this covers only the standard tunnels and the agent's own devices.
 */
import type { DataplaneState } from "@bulrush/calc";
import { type Address, formatAddress } from "@bulrush/ip";
import { isOpenToWorkloads, standardTunnels, type TunnelTraffic } from "@bulrush/model";
import type { Hop } from "./hops.ts";
import { isNodeAddress, primaryNodeAddresses } from "./host-endpoints.ts";
import type { TunnelDevice } from "./kernel-tunnels.ts";
import { inNets } from "./net-list.ts";

const UDP = 17;
const MULTICAST = /^(22[4-9]\.|23\d\.|ff[0-9a-f]{2}:)/;

export type TunnelInputs = Pick<DataplaneState, "encapsulation" | "hostMetadata">;

/** Returns the description of the packets that a node drops to protect a tunnel endpoint, if the hop's is one of them. */
export function tunnelDrop(state: TunnelInputs, hop: Hop): string | undefined {
  const traffic = trafficOf(hop);
  const { from, to, packet, settings } = hop;
  if (traffic === undefined || from === "host") return undefined;
  // A named node can lack an address, as the assumed node of a repository does.
  const isToNode = packet.destination ? isTunnelEnd(state, hop, packet.destination) : packet.domain === undefined;
  if (to !== "host" && !isToNode) return undefined;
  if (from === "workload")
    return isOpenToWorkloads(traffic, settings) ? undefined : `${traffic.type} packets from workloads to nodes`;
  if (to === "host" && !hasDevice(state, hop, traffic) && devicesOf(hop).length === 0) return undefined;
  if (hop.translates) return `${traffic.type} packets to a node after DNAT`;
  return (to === "host" ? isAccepted(state, hop) : isPeer(state, hop, packet.source))
    ? undefined
    : `${traffic.type} packets that are not from a peer`;
}

/** Returns why a packet of the agent's own tunnels is exempt from the normal policy of a host endpoint, if it is. */
export function tunnelExemption(state: TunnelInputs, hop: Hop, direction: "ingress" | "egress"): string | undefined {
  // The host's own DNATed packets meet its policy in a later hook, which has no exemptions.
  if (hop.from === "host" && hop.translates && direction === "egress") return undefined;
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

/** Returns the kind of tunnel that the hop's packet belongs to, if any. */
export function trafficOf(hop: Hop): TunnelTraffic | undefined {
  return devicesOf(hop)[0] ?? standardTunnels(hop.settings).find((traffic) => carries(traffic, hop));
}

/** Returns true if the hop's packet is of a kind that one of the agent's own tunnel devices receives. */
export function isOwnTunnelTraffic(state: TunnelInputs, hop: Hop): boolean {
  const traffic = trafficOf(hop);
  return traffic !== undefined && hasDevice(state, hop, traffic);
}

function devicesOf(hop: Hop): TunnelDevice[] {
  const { ipVersion } = hop.packet;
  const devices = hop.kernel?.tunnelDevices ?? [];
  return devices.filter((device) => carries(device, hop) && (device.family ?? ipVersion) === ipVersion);
}

function carries({ port, protocol }: TunnelTraffic, { packet }: Hop): boolean {
  return protocol === packet.protocol && (port === undefined || port === packet.port);
}

function hasDevice({ encapsulation }: TunnelInputs, { packet, settings }: Hop, traffic: TunnelTraffic): boolean {
  if (traffic.port !== settings.VXLANPort)
    return traffic.type === "IPIP" && packet.ipVersion === 4 && encapsulation?.ipip_enabled === true;
  return (packet.ipVersion === 4 ? encapsulation?.vxlan_enabled : encapsulation?.vxlan_enabled_v6) === true;
}

function isPeer(state: TunnelInputs, hop: Hop, address: Address | undefined): boolean {
  return (
    address === undefined || isTunnelEnd(state, hop, address) || inNets(hop.settings.ExternalNodesCIDRList, address)
  );
}

/** Returns true for the address of a node, or of a peer of a local device that receives the packet's kind of tunnel. */
function isTunnelEnd(state: TunnelInputs, hop: Hop, address: Address): boolean {
  if (hop.kernel === undefined) return isNodeAddress(state, address);
  const text = formatAddress(address);
  return hop.kernel.isNode(text) || devicesOf(hop).some(({ peers }) => peers.includes(text));
}

/** Returns whether the node's tunnel endpoint accepts the source of a packet that is addressed to it. */
function isAccepted(state: TunnelInputs, hop: Hop): boolean {
  const { kernel, node, settings } = hop;
  const { destination, ipVersion, source } = hop.packet;
  if (!kernel || !source || !destination || inNets(settings.ExternalNodesCIDRList, source))
    return isPeer(state, hop, source);
  const devices = devicesOf(hop);
  const own = state.hostMetadata.get(node);
  const main = [...primaryNodeAddresses(state, node)];
  const groups = devices.flatMap(({ peers }) => peers.filter((peer) => MULTICAST.test(peer)));
  // A node's address proves the origin only at the addresses for which that node drops what it would pass on.
  const isListed = main.some((ip) => kernel.localAddresses.has(ip) && ip.includes(":") === (ipVersion === 6));
  const guarded = [...main, ...(own?.other_addrs ?? []), ...devices.map(({ local }) => local), ...groups];
  if (isListed && kernel.isNode(formatAddress(source))) return guarded.includes(formatAddress(destination));
  // Nothing lists the peers of a device that uses a multicast group, or of another program's device that has none.
  const isOpen = devices.length > 0 && devices.every((each) => each.peers.length === 0 && !hasDevice(state, hop, each));
  return groups.length > 0 || isOpen || isPeer(state, hop, source);
}
