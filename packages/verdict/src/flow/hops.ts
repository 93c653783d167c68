/** Follows a packet through the nodes on its path, and translates its addresses where their kernels do. */
import type { DataplaneState } from "@bulrush/calc";
import { type Address, parseAddress } from "@bulrush/ip";
import type { NodeResource } from "@bulrush/model";
import { addressOfHost, isNodeAddress, type ResolvedEnd } from "./host-endpoints.ts";
import type { NodeSettings } from "./node-settings.ts";
import { poolOf, sourceToRemotePod } from "./node-source.ts";
import type { Packet, ResolvedFlow } from "./packet.ts";

/** What a path depends on besides the dataplane state. An `Explainer` is one. */
export interface NodeLookup {
  /** The host whose graph produced the state. Omit it for the graph of all hosts. */
  readonly hostname?: string;
  settingsOf(node: string): NodeSettings;
  /** Looks up a Node. If unset, a node always sends from its primary address. */
  nodeOf?(name: string): NodeResource | undefined;
}

/** Where a packet enters or leaves a node: at a local workload, at a process of the host, or at another machine. */
type Side = "workload" | "host" | "network";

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
  /** Set if the node replaces the source address as the packet leaves. `source` is undefined if it is not known. */
  readonly masquerade?: { readonly source: Address | undefined };
}

/** Returns the hops of a flow in order: the source's node, the node that translates, and the destination's node. */
export function hopsOf(state: DataplaneState, flow: ResolvedFlow, lookup: NodeLookup): Hop[] {
  const { source, destination, original } = flow;
  const nodeOfEnd = ({ workload, host }: ResolvedEnd): string | undefined =>
    workload ? (workload.id.hostname ?? lookup.hostname ?? "") : host?.name;
  const [first, last] = [nodeOfEnd(source), nodeOfEnd(destination)];
  const translator = original && (original.node ?? first ?? last);
  const nodes = [first, translator, last]
    .filter((node) => node !== undefined)
    .filter((node, i, all) => node !== all[i - 1]);
  const sideOf = ({ workload, host }: ResolvedEnd): Side => (workload ? "workload" : host ? "host" : "network");
  let arriving = original ? { ...flow.packet, destination: original.address, port: original.port } : flow.packet;
  return nodes.map((node, i) => {
    const translates = node === translator && i === nodes.indexOf(node);
    const hop: Hop = {
      node,
      settings: lookup.settingsOf(node),
      from: i === 0 ? sideOf(source) : "network",
      to: i === nodes.length - 1 ? sideOf(destination) : "network",
      arriving,
      packet: translates ? { ...flow.packet, source: arriving.source } : arriving,
      translates,
    };
    const masquerade = hop.to === "network" ? masqueradeOf(state, hop, flow, lookup) : undefined;
    arriving = { ...hop.packet, ...masquerade };
    return masquerade ? { ...hop, masquerade } : hop;
  });
}

/** Applies kube-proxy's masquerading, or else the outgoing NAT of the source's IP pool. */
function masqueradeOf(state: DataplaneState, hop: Hop, flow: ResolvedFlow, lookup: NodeLookup): Hop["masquerade"] {
  const { ipVersion, source, destination } = hop.packet;
  const primary = (): Address | undefined => addressOfHost(state, hop.node, undefined, ipVersion);
  if (hop.translates && flow.original?.masquerade === true) {
    const [node, peer] = [lookup.nodeOf?.(hop.node), flow.destination.workload?.id.hostname];
    const isToPod = node !== undefined && peer !== undefined && destination !== undefined;
    const tunnel = isToPod ? sourceToRemotePod(state, node, lookup.nodeOf?.(peer), destination).address : undefined;
    return { source: tunnel ?? primary() };
  }
  if (hop.from !== "workload" || !source || !destination || poolOf(state, source)?.masquerade !== true)
    return undefined;
  const { NATOutgoingAddress, NATOutgoingExclusions } = hop.settings;
  if (poolOf(state, destination)) return undefined;
  if (NATOutgoingExclusions === "IPPoolsAndHostIPs" && isNodeAddress(state, destination)) return undefined;
  return { source: (ipVersion === 4 ? parseAddress(NATOutgoingAddress ?? "") : undefined) ?? primary() };
}
