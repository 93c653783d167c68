import { pushAll } from "@bulrush/base";
import type { NodeResource } from "@bulrush/model";
import { normalizeAddress, normalizeCidr } from "../item/addresses.ts";
import { configPairs } from "./config.ts";
import { type Converter } from "./converter.ts";
import { passThroughConverter } from "./pass-through.ts";

const address = (text: string | undefined): string | undefined => text && normalizeAddress(text);

/** Converts a node to its tunnel settings, its WireGuard identity, the resource itself and, optionally, IPAM blocks. */
export function nodeConverter(usePodCIDR: boolean): Converter<NodeResource> {
  return (node, item) => {
    const { spec, status } = node;
    const hostname = item.name;
    const pairs = configPairs(hostname, [
      ["IpInIpTunnelAddr", address(spec?.bgp?.ipv4IPIPTunnelAddr)],
      ["IPv4VXLANTunnelAddr", address(spec?.ipv4VXLANTunnelAddr)],
      ["VXLANTunnelMACAddr", spec?.vxlanTunnelMACAddr],
      ["IPv6VXLANTunnelAddr", address(spec?.ipv6VXLANTunnelAddr)],
      ["VXLANTunnelMACAddrV6", spec?.vxlanTunnelMACAddrV6],
    ]);
    const wireguard = Object.entries({
      interfaceIPv4Addr: address(spec?.wireguard?.interfaceIPv4Address),
      publicKey: status?.wireguardPublicKey,
      interfaceIPv6Addr: address(spec?.wireguard?.interfaceIPv6Address),
      publicKeyV6: status?.wireguardPublicKeyV6,
    }).filter(([, value]) => value);
    if (wireguard.length > 0)
      pairs.push({ key: { type: "Wireguard", hostname }, value: Object.fromEntries(wireguard) });
    pushAll(pairs, passThroughConverter(node, item));
    if (!usePodCIDR) return pairs;
    for (const cidr of new Set(status?.podCIDRs?.map(normalizeCidr))) {
      const value = { cidr, affinity: `host:${hostname}`, allocations: [], unallocated: [], attributes: [] };
      pairs.push({ key: { type: "Block", cidr }, value });
    }
    return pairs;
  };
}
