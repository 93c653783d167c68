import { cidrOf, formatAddress, formatCidr, parseCidr } from "@bulrush/ip";
import {
  allNodeAddresses,
  NETWORKING_ANNOTATION,
  type NodeBgpSpec,
  type NodeResource,
  reportedAddresses,
} from "@bulrush/model";
import type { HostMetadataUpdate } from "@bulrush/proto";
import { podNetworks } from "../routes/pod-cidr-pools.ts";

/**
 * Converts a Node to a host metadata message. For each IP family, the address is the CIDR in the BGP spec (a bare IP
 * there is ignored), or else the first internal address, or else the first external address.
 *
 * Returns `undefined` if the node does not exist or has an empty BGP spec, which indicates a pending deletion.
 */
export function hostMetadata(hostname: string, node: NodeResource | undefined): HostMetadataUpdate | undefined {
  if (node === undefined) return undefined;
  const bgp = node.spec?.bgp;
  if (bgp !== undefined && bgp !== null && isUnset(bgp)) return undefined;
  const podCidrs = podCidrsOf(node);
  const ipv4 = networkOf(bgp?.ipv4Address, 4) ?? fallbackAddress(node, 4);
  const ipv6 = networkOf(bgp?.ipv6Address, 6) ?? fallbackAddress(node, 6);
  const primary = [ipv4, ipv6].flatMap((text) => parseCidr(text) ?? []).map(formatAddress);
  const others = allNodeAddresses(node).filter((address) => !primary.includes(address));
  return {
    msg: "HostMetadataUpdate",
    hostname,
    ipv4_addr: ipv4,
    ipv6_addr: ipv6,
    // The copies have no spare capacity, which the message would retain for every node.
    ...(others.length > 0 && { other_addrs: others.slice() }),
    asnumber: bgp?.asNumber === undefined || bgp.asNumber === null ? "" : String(bgp.asNumber),
    ...(podCidrs.length > 0 && { pod_cidrs: podCidrs.slice() }),
    ...(node.metadata.annotations?.[NETWORKING_ANNOTATION] === "CrossSubnet" && { cross_subnet: true }),
  };
}

/** Returns the valid pod CIDRs. */
export function podCidrsOf(node: NodeResource): string[] {
  return podNetworks(node.status?.podCIDRs).map(({ cidr }) => cidr);
}

function isUnset(bgp: NodeBgpSpec): boolean {
  return Object.values(bgp).every((value) => value === undefined || value === null || value === "");
}

/** Returns `text` unchanged if it is a CIDR of this IP family. The prefix length identifies the host's subnet. */
function networkOf(text: string | undefined, family: 4 | 6): string | undefined {
  if (!text?.includes("/")) return undefined;
  return parseCidr(text)?.family === family ? text : undefined;
}

function fallbackAddress(node: NodeResource, family: 4 | 6): string {
  const [address] = reportedAddresses(node, family);
  return address === undefined ? "" : formatCidr(cidrOf(address));
}
