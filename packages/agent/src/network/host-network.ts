import { minOf } from "@bulrush/base";
import type { NodePodCidr } from "@bulrush/calc";
import { VXLAN_DEVICE } from "@bulrush/dataplane";
import { compareAddresses, type Family, formatAddress, parseCidr } from "@bulrush/ip";
import { type NodeResource, reportedAddresses } from "@bulrush/model";
import type { RouteConnection } from "@bulrush/netlink";

/**
 * IFA_F_SECONDARY (IFA_F_TEMPORARY in IPv6), IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE of linux/if_addr.h.
 */
const UNSTABLE_FLAGS = 0x01 | 0x08 | 0x20 | 0x40;
const MAIN_TABLE = 254;

/**
 * Returns the address, with its prefix length, at which other nodes reach this one: the Node's InternalIP or ExternalIP
 * if an interface has it, otherwise a stable global address of the interface with the default route.
 */
export function detectNodeAddress(kernel: RouteConnection, node: NodeResource, family: Family): string | undefined {
  const local = kernel.addresses().filter(({ address }) => parseCidr(address)?.family === family);
  for (const reported of reportedAddresses(node, family)) {
    const match = local.find(({ address }) => sameAddress(address, formatAddress(reported)));
    if (match) return match.address;
  }
  const defaults = kernel
    .routes({ family })
    .filter(({ destination, table = MAIN_TABLE }) => destination.endsWith("/0") && table === MAIN_TABLE)
    .sort((a, b) => (a.metric ?? 0) - (b.metric ?? 0));
  for (const route of defaults) {
    const uplink = route.device ?? route.hops?.[0]?.device;
    const candidates = local
      .filter(({ device, flags = 0, scope }) => device === uplink && scope === "universe" && !(flags & UNSTABLE_FLAGS))
      .map(({ address }) => address);
    // If an interface has several addresses, a /32 or /128 is usually a virtual IP that moves between nodes.
    const address = candidates.find((text) => !text.endsWith(family === 4 ? "/32" : "/128")) ?? candidates[0];
    if (address !== undefined) return address;
  }
  return undefined;
}

/**
 * Returns the lowest MTU of the VXLAN devices of `networks`, or `undefined` until the dataplane has set up all of them.
 */
export function tunnelMtu(kernel: RouteConnection, networks: readonly NodePodCidr[]): number | undefined {
  const addresses = kernel.addresses();
  const links = kernel.links();
  const mtus = networks.map(({ family, tunnelAddress }) => {
    const link = links.find(({ name }) => name === VXLAN_DEVICE[family]);
    const isSetUp = addresses.some(
      ({ address, device }) => device === link?.index && sameAddress(address, tunnelAddress),
    );
    return isSetUp ? link?.mtu : undefined;
  });
  return mtus.every((mtu) => mtu !== undefined) ? minOf(mtus) : undefined;
}

/** Compares two addresses, ignoring their prefix lengths. */
function sameAddress(a: string, b = ""): boolean {
  const left = parseCidr(a);
  const right = parseCidr(b);
  return left !== undefined && right !== undefined && compareAddresses(left, right) === 0;
}
