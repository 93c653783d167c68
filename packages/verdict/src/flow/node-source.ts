import type { DataplaneState } from "@bulrush/calc";
import { joinedCidrs, podNetworks } from "@bulrush/calc/pod-cidr-pools";
import { type Address, containsAddress, formatAddress, parseAddress, parseCidr } from "@bulrush/ip";
import {
  FLANNEL_BACKEND_ANNOTATION,
  type NodeAddresses,
  type NodeResource,
  nodeAddresses,
  podNetworkAddresses,
  type TunnelKind,
} from "@bulrush/model";
import type { IPAMPoolUpdate } from "@bulrush/proto";

/** The address from which a node connects to a pod. */
export interface NodeSource {
  /** Undefined stands for the node's primary address. */
  readonly address?: Address;
  /** Describes the address, such as "VXLAN tunnel address". */
  readonly role?: string;
  /** The tunnel that has the address. */
  readonly tunnel?: TunnelKind | `flannel ${"vxlan" | "ipip" | "wireguard" | "udp"}`;
  /** Another possible source, under a condition that the datastore does not show. */
  readonly alternative?: { readonly address?: Address; readonly condition: string };
}

const TUNNEL_NAMES = { vxlan: "VXLAN", ipip: "IPIP", wireguard: "WireGuard" } as const;

/**
 * Returns the source of a node's connections to one of its own pods. A pod in the node's pod CIDR usually has a
 * gateway there. Calico's veths have no address, so the kernel takes the primary IPv4 address, or the IPv6 address
 * with the longest prefix in common with the pod's (RFC 6724, rule 8).
 */
export function sourceToOwnPod(state: DataplaneState, node: NodeResource, pod: Address): NodeSource {
  const network = podNetworkOf(node, pod);
  const pool = poolOf(state, pod);
  if (network?.gateway !== undefined && (network.isJoined || pool === undefined))
    return { address: network.gateway, role: "gateway address" };
  if (pod.family === 4 || pool === undefined) return {};
  const tunnel = nodeAddresses(node).tunnels.find(({ cidr }) => contains(pool.cidr, cidr));
  return tunnel === undefined ? {} : tunnelSource(tunnel);
}

/**
 * Returns the source of a node's connections to a pod on the node `peer`. The kernel takes the address of the device
 * through which the route leads, so the encapsulations are tried in the order in which routes take precedence.
 */
export function sourceToRemotePod(
  state: DataplaneState,
  node: NodeResource,
  peer: NodeResource | undefined,
  pod: Address,
): NodeSource {
  const { family } = pod;
  const own = nodeAddresses(node);
  const tunnel = (kind: TunnelKind): NodeSource | undefined => {
    const found = own.tunnels.find((entry) => entry.kind === kind && entry.cidr.family === family);
    return found && tunnelSource(found);
  };
  const keys = family === 4 ? state.wireguard : state.wireguardV6;
  if (peer && keys.has(node.metadata.name) && keys.has(peer.metadata.name)) return tunnel("wireguard") ?? {};

  const subnet = own[`subnet${family}`];
  const peerAddress = peer && parseAddress(nodeAddresses(peer)[`ipv${family}`]);
  const isSameSubnet = subnet !== undefined && peerAddress !== undefined && containsAddress(subnet, peerAddress);
  const pool = poolOf(state, pod);
  const network = peer && podNetworkOf(peer, pod);
  const vxlan = tunnel("vxlan");
  if (vxlan?.address !== undefined && network?.isJoined === true && pool?.cidr !== network.cidr) {
    // The built-in network has no IPPool, and the chart passes its mode to the agents in an environment variable.
    if (!isSameSubnet) return vxlan;
    const setting = "the agents' NetworkingVXLANMode (the Helm value networking.vxlanMode)";
    return state.config?.config.get("NetworkingVXLANMode") === "CrossSubnet"
      ? { alternative: { address: vxlan.address, condition: `${setting} is Always` } }
      : { ...vxlan, alternative: { condition: `${setting} is CrossSubnet` } };
  }
  const mode = pool?.vxlan_mode || pool?.ipip_mode;
  if (pool !== undefined && mode) {
    if (mode === "cross-subnet" && isSameSubnet) return {};
    const condition = `the node has a tunnel address in ${pool.cidr} that its Node does not list`;
    const address = parseCidr(pool.cidr);
    return tunnel(pool.vxlan_mode ? "vxlan" : "ipip") ?? { alternative: { ...(address && { address }), condition } };
  }
  return flannelSource(node, family);
}

function tunnelSource({ kind, cidr }: NodeAddresses["tunnels"][number]): NodeSource {
  return { address: cidr, role: `${TUNNEL_NAMES[kind]} tunnel address`, tunnel: kind };
}

/** Flannel gives its tunnel device the network address of the pod CIDR, whatever the backend. */
function flannelSource(node: NodeResource, family: 4 | 6): NodeSource {
  const backend = node.metadata.annotations?.[FLANNEL_BACKEND_ANNOTATION];
  const network = podNetworks(node.status?.podCIDRs).find((candidate) => candidate.family === family);
  const address = network && parseAddress(network.tunnelAddress);
  if (backend === undefined || backend === "host-gw" || address === undefined) return {};
  const source = { address, role: "flannel tunnel address" };
  if (backend === "wireguard" || backend === "udp") return { ...source, tunnel: `flannel ${backend}` };
  if (backend === "vxlan" || backend === "ipip")
    return {
      ...source,
      tunnel: `flannel ${backend}`,
      alternative: { condition: "flannel uses DirectRouting and the nodes share a subnet" },
    };
  return { alternative: { address, condition: "flannel's backend uses a tunnel" } };
}

/** Returns the node's pod CIDR that contains `pod`. `isJoined` is true if it is part of the built-in network. */
function podNetworkOf(
  node: NodeResource,
  pod: Address,
): { readonly cidr: string; readonly gateway: Address | undefined; readonly isJoined: boolean } | undefined {
  const network = podNetworks(node.status?.podCIDRs).find(({ cidr }) => contains(cidr, pod));
  if (network === undefined) return undefined;
  const { cidr, tunnelAddress } = network;
  return {
    cidr,
    gateway: podNetworkAddresses(node).find((own) => contains(cidr, own) && formatAddress(own) !== tunnelAddress),
    isJoined: joinedCidrs(node).includes(cidr),
  };
}

/** Returns the smallest IP pool that contains `pod`. */
export function poolOf(state: DataplaneState, pod: Address): IPAMPoolUpdate["pool"] | undefined {
  const lengthOf = ({ cidr }: { readonly cidr: string }): number => parseCidr(cidr)?.prefixLength ?? 0;
  return [...state.ipamPools.values()]
    .map(({ pool }) => pool)
    .filter(({ cidr }) => contains(cidr, pod))
    .sort((a, b) => lengthOf(b) - lengthOf(a))[0];
}

function contains(text: string, address: Address): boolean {
  const cidr = parseCidr(text);
  return cidr !== undefined && containsAddress(cidr, address);
}
