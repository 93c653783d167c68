import {
  type Address,
  type Cidr,
  cidrOf,
  formatAddress,
  formatCidr,
  maskCidr,
  parseAddress,
  parseCidr,
} from "@bulrush/ip";
import type { NodeResource } from "./node.ts";

/** Tunnel types, in order of precedence when they share an address. */
export const TUNNEL_KINDS = ["wireguard", "ipip", "vxlan"] as const;
export type TunnelKind = (typeof TUNNEL_KINDS)[number];

interface TunnelAddress {
  readonly kind: TunnelKind;
  /** The tunnel address as a /32 or /128 CIDR. */
  readonly cidr: Cidr;
}

/** The addresses of a node that affect routing. */
export interface NodeAddresses {
  /** The node's primary IPv4 address, or "" if unknown. */
  readonly ipv4: string;
  readonly ipv6: string;
  /** The node's IPv4 subnet, if its BGP spec has an IPv4 address. */
  readonly subnet4: Cidr | undefined;
  readonly subnet6: Cidr | undefined;
  /** All distinct addresses of the node, as /32 or /128 CIDRs. */
  readonly hosts: readonly Cidr[];
  readonly tunnels: readonly TunnelAddress[];
}

/** Five parts of the calculation graph ask about each Node in turn. They share one result and its strings. */
let last: { readonly node: NodeResource; readonly addresses: NodeAddresses; all?: readonly string[] } | undefined;

function cacheOf(node: NodeResource): NonNullable<typeof last> {
  if (last === undefined || last.node !== node) last = { node, addresses: parseNodeAddresses(node) };
  return last;
}

/**
 * Extracts a node's addresses, skipping malformed values. The primary addresses come from the BGP spec if it has any.
 * Otherwise each IP family uses the first internal address, or else the first external address.
 */
export function nodeAddresses(node: NodeResource): NodeAddresses {
  return cacheOf(node).addresses;
}

function parseNodeAddresses(node: NodeResource): NodeAddresses {
  const spec = node.spec ?? {};
  const bgp4 = parseNetwork(spec.bgp?.ipv4Address, 4);
  const bgp6 = parseNetwork(spec.bgp?.ipv6Address, 6);
  const hasBgp = bgp4 !== undefined || bgp6 !== undefined;
  const main4 = hasBgp ? bgp4 : reportedAddresses(node, 4)[0];
  const main6 = hasBgp ? bgp6 : reportedAddresses(node, 6)[0];
  const hosts = new Map<string, Cidr>();
  const listed = (spec.addresses ?? []).map(({ address }) => parseNetwork(address));
  for (const address of [main4, main6, ...listed]) {
    if (address === undefined || isZero(address)) continue;
    const cidr = cidrOf(address);
    hosts.set(formatCidr(cidr), cidr);
  }
  return {
    ipv4: main4 === undefined ? "" : formatAddress(main4),
    ipv6: main6 === undefined ? "" : formatAddress(main6),
    subnet4: bgp4 && maskCidr(bgp4),
    subnet6: bgp6 && maskCidr(bgp6),
    hosts: [...hosts.values()],
    tunnels: tunnelsOf(node),
  };
}

/**
 * Returns every address that the datastore knows a node to have, in canonical form and without duplicates: its own
 * addresses, its tunnel addresses, and its gateway and overlay addresses on the pod network.
 */
export function allNodeAddresses(node: NodeResource): readonly string[] {
  const cache = cacheOf(node);
  if (cache.all !== undefined) return cache.all;
  const { hosts, tunnels } = cache.addresses;
  const addresses = [...hosts, ...tunnels.map(({ cidr }) => cidr), ...podNetworkAddresses(node)];
  return (cache.all = [...new Set(addresses.map(formatAddress))]);
}

/** Returns the valid entries of `status.podNetworkAddresses`. A resource's status is not validated on the wire. */
export function podNetworkAddresses({ status }: NodeResource): Address[] {
  const texts: unknown = status?.podNetworkAddresses;
  if (!Array.isArray(texts)) return [];
  return texts.flatMap((text: unknown) => (typeof text === "string" ? (parseAddress(text) ?? []) : []));
}

function tunnelsOf(node: NodeResource): TunnelAddress[] {
  const spec = node.spec ?? {};
  const out: TunnelAddress[] = [];
  for (const [kind, text] of [
    ["wireguard", spec.wireguard?.interfaceIPv4Address],
    ["wireguard", spec.wireguard?.interfaceIPv6Address],
    ["ipip", spec.bgp?.ipv4IPIPTunnelAddr],
    ["vxlan", spec.ipv4VXLANTunnelAddr],
    ["vxlan", spec.ipv6VXLANTunnelAddr],
  ] as const) {
    const address = text ? parseAddress(text) : undefined;
    if (address !== undefined && !isZero(address)) out.push({ kind, cidr: cidrOf(address) });
  }
  return out;
}

function parseNetwork(text: string | undefined, family?: 4 | 6): Cidr | undefined {
  const cidr = text ? parseCidr(text) : undefined;
  return cidr === undefined || (family !== undefined && cidr.family !== family) ? undefined : cidr;
}

/** Returns the internal addresses of one IP family that a node reports, followed by the external ones. */
export function reportedAddresses({ spec }: NodeResource, family: 4 | 6): Cidr[] {
  return ["InternalIP", "ExternalIP"].flatMap((wanted) =>
    (spec?.addresses ?? []).flatMap(({ address, type }) => (type === wanted && parseNetwork(address, family)) || []),
  );
}

function isZero(address: Address): boolean {
  return address.words.every((word) => word === 0);
}
