import { minOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { Encapsulation } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";

/** Host MTU assumed when no interface matches MTUIfacePattern. It fits the common cloud networks. */
const FALLBACK_MTU = 1460;

/** VXLAN overhead in bytes: Ethernet 14, IP 20 or 40, UDP 8, VXLAN 8 (RFC 7348). */
const VXLAN_OVERHEAD = { 4: 50, 6: 70 } as const;

/** IPIP overhead in bytes: one extra IPv4 header (RFC 2003). */
const IPIP_OVERHEAD = 20;

/** WireGuard overhead in bytes: IP 20 or 40, UDP 8, WireGuard 32. */
const WIREGUARD_OVERHEAD = { 4: 60, 6: 80 } as const;

/** Extra bytes reserved for Azure's network on AKS when WireGuard host encryption is enabled. */
const AKS_OVERHEAD = 100;

/** Returns the lowest MTU of the interfaces that are up and match `pattern`, or 1460 if there are none. */
export function hostMtu(interfaces: Interfaces, pattern: RegExp): number {
  let mtu: number | undefined;
  for (const link of interfaces.all())
    if (link.up && pattern.test(link.name) && (mtu === undefined || link.mtu < mtu)) mtu = link.mtu;
  return mtu ?? FALLBACK_MTU;
}

/** Returns a tunnel's configured MTU or, if unset, the host MTU minus the encapsulation overhead. */
export function tunnelMtu(
  kind: "vxlan" | "ipip" | "wireguard",
  family: Family,
  config: DataplaneConfig,
  host: number,
): number {
  switch (kind) {
    case "vxlan":
      return config.vxlanMtu[family] || host - VXLAN_OVERHEAD[family];
    case "ipip":
      return config.IpInIpMtu || host - IPIP_OVERHEAD;
    case "wireguard":
      return config.wireguardMtu[family] || host - WIREGUARD_OVERHEAD[family] - aksOverhead(config);
  }
}

function aksOverhead({ isAks, WireguardHostEncryptionEnabled }: DataplaneConfig): number {
  return isAks && WireguardHostEncryptionEnabled ? AKS_OVERHEAD : 0;
}

/** Returns the pod MTU: the minimum of the host MTU and the MTUs of all enabled tunnels. */
export function podMtu(config: DataplaneConfig, encapsulation: Encapsulation, interfaces: Interfaces): number {
  const host = hostMtu(interfaces, config.MTUIfacePattern);
  const mtus = [host];
  if (encapsulation.ipip_enabled) mtus.push(tunnelMtu("ipip", 4, config, host));
  if (encapsulation.vxlan_enabled) mtus.push(tunnelMtu("vxlan", 4, config, host));
  if (encapsulation.vxlan_enabled_v6 && config.ipv6Support) mtus.push(tunnelMtu("vxlan", 6, config, host));
  for (const family of [4, 6] as const)
    if (config.wireguard[family]) mtus.push(tunnelMtu("wireguard", family, config, host));
  return minOf(mtus);
}
