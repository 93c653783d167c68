import type { DataplaneConfig } from "../config/dataplane-config.ts";

/** The IP-in-IP device. The kernel creates it when the module loads, and it cannot be deleted. IPv4 only. */
export const IPIP_DEVICE = "tunl0";
export const VXLAN_DEVICE = { 4: "vxlan.calico", 6: "vxlan-v6.calico" } as const;

/** IFNAMSIZ (linux/if.h), less the NUL. */
const MAX_BYTES = 15;

/** What dev_valid_name() of the kernel refuses, and NUL, which ends a name: "cali1\0" would be one name with "cali1". */
const REFUSED = /[\0/:\s]|^\.\.?$/;

/** False for names that no interface can have. The kernel would refuse all rules for the sake of one such name. */
export function canBeInterface(name: string): boolean {
  return name !== "" && name.isWellFormed() && Buffer.byteLength(name) <= MAX_BYTES && !REFUSED.test(name);
}

export function isWorkloadInterface(name: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => name.startsWith(prefix));
}

/** Returns the names of the IPIP and VXLAN devices and of the enabled WireGuard devices. */
export function tunnelDevices({ wireguard, wireguardDevice }: DataplaneConfig): ReadonlySet<string> {
  const encrypted = ([4, 6] as const).filter((family) => wireguard[family]).map((family) => wireguardDevice[family]);
  return new Set([IPIP_DEVICE, ...Object.values(VXLAN_DEVICE), ...encrypted]);
}
