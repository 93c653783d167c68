/** Follows a packet through the nodes on its path, and translates its addresses where their kernels do. */
import type { DataplaneState } from "@bulrush/calc";
import { type Address, compareAddresses, parseAddress } from "@bulrush/ip";
import { type NodeResource, SECOND_VETH_CIDRS } from "@bulrush/model";
import type { Flow, FlowEnd } from "./flow.ts";
import { addressOfHost, isNodeAddress, type ResolvedEnd } from "./host-endpoints.ts";
import { inNets } from "./net-list.ts";
import type { NodeSettings } from "./node-settings.ts";
import { type NodeSource, poolOf, sourceToRemotePod } from "./node-source.ts";
import type { Packet, ResolvedFlow } from "./packet.ts";
import type { KernelTunnels } from "./kernel-tunnels.ts";

const SECOND_VETHS = Object.values(SECOND_VETH_CIDRS);

/** The inputs of a path besides the dataplane state. An `Explainer` is one. */
export interface NodeLookup {
  /** The host whose graph produced the state. Omit it for the graph of all hosts. */
  readonly hostname?: string;
  settingsOf(node: string): NodeSettings;
  /** Looks up a Node. If unset, a node always sends from its primary address. */
  nodeOf?(name: string): NodeResource | undefined;
}

/** Where a packet enters or leaves a node: at a local workload, at a process of the host, at a network interface, or at the
 * device of an overlay. */
type Side = "workload" | "host" | "network" | "tunnel";

/**
 * The passage of a packet through one node.
 * ```
 * from ─> doNotTrack ─> preDNAT ─> DNAT ─> all other policy ─> SNAT ─> to
 *         └─────── arriving ──────┘        └──── packet ────┘
 * ```
 */
export interface Hop {
  readonly node: string;
  readonly settings: NodeSettings;
  readonly from: Side;
  readonly to: Side;
  readonly arriving: Packet;
  readonly packet: Packet;
  /** Whether this node does the DNAT. */
  readonly translates: boolean;
  /** The flow of the outer packet, if `to` is a tunnel. */
  readonly outer?: Flow;
  /** Facts from the node's kernel. Absent in an offline evaluation. */
  readonly kernel?: KernelTunnels;
  /** Set if the node replaces the source address as the packet leaves. `source` is undefined if it is not known. */
  readonly masquerade?: { readonly source: Address | undefined };
}

/** Returns the hops of a flow in order: the source's node, the node that translates, and the destination's node. */
export function hopsOf(state: DataplaneState, flow: ResolvedFlow, lookup: NodeLookup): Hop[] {
  const { source, destination, original } = flow;
  const nodeOfEnd = ({ workload, host }: ResolvedEnd): string | undefined =>
    workload ? (workload.id.hostname ?? lookup.hostname ?? "") : host?.name;
  const first = nodeOfEnd(source);
  const last = nodeOfEnd(destination);
  const translator = original && (original.node ?? first ?? last);
  const nodes = [first, translator, last]
    .filter((node) => node !== undefined)
    .filter((node, i, all) => node !== all[i - 1]);
  const sideOf = ({ workload, host }: ResolvedEnd): Side => (workload ? "workload" : host ? "host" : "network");
  let arriving = original ? { ...flow.packet, destination: original.address, port: original.port } : flow.packet;
  let from = sideOf(source);
  return nodes.map((node, i) => {
    const next = nodes[i + 1];
    const settings = lookup.settingsOf(node);
    const translates = node === translator && i === nodes.indexOf(node);
    const packet = translates ? { ...flow.packet, source: arriving.source } : arriving;
    const isToPod = i === nodes.length - 2 && destination.workload && packet.destination === flow.packet.destination;
    const own = isToPod ? lookup.nodeOf?.(node) : undefined;
    const route =
      own && next && packet.destination ? sourceToRemotePod(state, own, lookup.nodeOf?.(next), packet.destination) : {};
    const to = next === undefined ? sideOf(destination) : route.tunnel ? "tunnel" : "network";
    const hop: Hop = { node, settings, from, to, arriving, packet, translates };
    if (to === "workload" || to === "host") return hop;
    const masquerade = masqueradeOf(state, hop, flow, route);
    // Masquerading picks a random source port.
    from = to;
    arriving = masquerade ? { ...packet, ...masquerade, sourcePort: undefined } : packet;
    const outer = route.tunnel && next && outerFlow(hop, next, route.tunnel);
    return { ...hop, ...(masquerade && { masquerade }), ...(outer && { outer }) };
  });
}

function outerFlow(
  { node, packet: { ipVersion }, settings }: Hop,
  peer: string,
  tunnel: NonNullable<NodeSource["tunnel"]>,
): Flow {
  const ports = {
    vxlan: settings.VXLANPort,
    wireguard: ipVersion === 4 ? settings.WireguardListeningPort : settings.WireguardListeningPortV6,
    "flannel vxlan": 8472,
    "flannel udp": 8285,
    "flannel wireguard": ipVersion === 4 ? 51820 : 51821,
  };
  const traffic =
    tunnel === "ipip" || tunnel === "flannel ipip" ? { protocol: 4 } : { protocol: "udp", port: ports[tunnel] };
  // The state may lack the Node of a pod.
  const host = (name: string): FlowEnd => ({ assumed: { host: { name }, workload: undefined, address: undefined } });
  return { source: host(node), destination: host(peer), ipVersion, ...traffic };
}

/** Applies the masquerading of kube-proxy, of the agent's tunnels, of a second veth's plugin, or of the source's IP pool. */
function masqueradeOf(state: DataplaneState, hop: Hop, flow: ResolvedFlow, route: NodeSource): Hop["masquerade"] {
  const { ipVersion, source, destination } = hop.packet;
  const primary = (): Address | undefined => addressOfHost(state, hop.node, undefined, ipVersion);
  if (hop.translates && flow.original?.masquerade === true) return { source: route.address ?? primary() };
  // A node that the flow names already sends from the tunnel's address.
  const given = hop.from === "host" ? flow.source.address : undefined;
  const isOwnTunnel = route.tunnel?.startsWith("flannel") === false && route.alternative === undefined;
  if (given && route.address && isOwnTunnel && compareAddresses(given, route.address) !== 0)
    return { source: route.address };
  if (hop.from === "workload" && inNets(SECOND_VETHS, source)) return { source: primary() };
  if (hop.from !== "workload" || !source || !destination || poolOf(state, source)?.masquerade !== true)
    return undefined;
  const { NATOutgoingAddress, NATOutgoingExclusions } = hop.settings;
  if (poolOf(state, destination)) return undefined;
  if (NATOutgoingExclusions === "IPPoolsAndHostIPs" && isNodeAddress(state, destination)) return undefined;
  return { source: (ipVersion === 4 ? parseAddress(NATOutgoingAddress ?? "") : undefined) ?? primary() };
}
