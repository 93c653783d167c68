import { SECOND_VETH_CIDRS } from "@bulrush/model";
import type { DataplaneConfig } from "../config/dataplane-config.ts";

/** The IP-in-IP device. The kernel creates it when the module loads, and it cannot be deleted. IPv4 only. */
export const IPIP_DEVICE = "tunl0";
export const VXLAN_DEVICE = { 4: "vxlan.calico", 6: "vxlan-v6.calico" } as const;

export function isOwnTunnel(name: string): boolean {
  return name === IPIP_DEVICE || name === VXLAN_DEVICE[4] || name === VXLAN_DEVICE[6];
}

/** Maximum interface name length: IFNAMSIZ (linux/if.h) minus the terminating NUL. */
const MAX_BYTES = 15;

/**
 * Matches names that the kernel's dev_valid_name() rejects, and NUL, which would make "cali1\0" collide with "cali1".
 */
const INVALID_NAME = /[\0/:\s]|^\.\.?$/;

/** Returns true for a valid Linux interface name. One invalid name would make the kernel reject the whole ruleset. */
export function isValidInterfaceName(name: string): boolean {
  return name !== "" && name.isWellFormed() && Buffer.byteLength(name) <= MAX_BYTES && !INVALID_NAME.test(name);
}

export function isWorkloadInterface(name: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => name.startsWith(prefix));
}

/** Returns true for a name that the ptp and bridge CNI plugins give a veth. Docker's names are one digit shorter. */
export function isCniVethName(name: string): boolean {
  return /^veth[0-9a-f]{8}$/.test(name);
}

/**
 * Returns the fixed ranges from which the AWS VPC CNI numbers each pod's second veth, if the prefixes are that plugin's.
 * That veth has a random name, so only its address identifies it until the agent has seen the pod's sandbox.
 */
export function secondVethCidrs(prefixes: readonly string[]): string[] {
  return prefixes.includes("eni") ? Object.values(SECOND_VETH_CIDRS) : [];
}

/** Returns true if the interface's addresses are ignored, given the setting `InterfaceExclude`. */
export function isExcludedInterface(name: string, excluded: DataplaneConfig["InterfaceExclude"]): boolean {
  return excluded.some((entry) => (typeof entry === "string" ? entry === name : entry.test(name)));
}

/** Returns the names of the IPIP and VXLAN devices and of the enabled WireGuard devices. */
export function tunnelDevices({ wireguard, wireguardDevice }: DataplaneConfig): ReadonlySet<string> {
  const encrypted = ([4, 6] as const).filter((family) => wireguard[family]).map((family) => wireguardDevice[family]);
  return new Set([IPIP_DEVICE, ...Object.values(VXLAN_DEVICE), ...encrypted]);
}
