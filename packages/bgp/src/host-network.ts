/**
 * An address's prefix length does not say which hosts are on its link. DHCPv6 assigns a /128 and leaves the subnet to a
 * router advertisement, and an address with `noprefixroute` has no subnet at all. This module asks the kernel's routes.
 */
import { closing } from "@bulrush/base";
import { containsAddress, formatCidr, isHostCidr, parseAddress } from "@bulrush/ip";
import { openRouteConnection, type Route } from "@bulrush/netlink";
import type { HostNetwork } from "./config/cluster.ts";
import { networksOf } from "./config/resources.ts";

/**
 * The origins of a host's own routes (RTPROT_* in linux/rtnetlink.h). Asking for each one leaves out the routes of BGP,
 * which can be many.
 */
const ORIGINS = { kernel: 2, boot: 3, static: 4, ra: 9, dhcp: 16 };
/** VPNs override the default route with two routes of this prefix length. */
const CATCH_ALL_LENGTH = 1;

function isOnLink({ type, via, hops, tunnelDestination }: Route): boolean {
  return type === "unicast" && via === undefined && hops === undefined && tunnelDestination === undefined;
}

/**
 * Reads the network of the current namespace. Pod interfaces that come and go do not change the result.
 * @throws NetlinkError if the kernel cannot be read.
 */
export function readHostNetwork(): HostNetwork {
  using kernel = closing(openRouteConnection());
  const assigned = kernel.addresses().map(({ address }) => address);
  const addresses = assigned.flatMap((text) => parseAddress(text.replace(/\/.*/, "")) ?? []);
  const routes = Object.values(ORIGINS).flatMap((protocol) => kernel.routes({ protocol }).filter(isOnLink));
  routes.sort((a, b) => (a.metric ?? 0) - (b.metric ?? 0));

  const subnets = new Map<string, string>();
  for (const { destination, device, protocol } of routes) {
    const [cidr] = networksOf([destination]);
    if (cidr === undefined || device === undefined || subnets.has(destination)) continue;
    if (isHostCidr(cidr) || cidr.prefixLength <= CATCH_ALL_LENGTH || destination === "fe80::/64") continue;
    // Any other route without a gateway can lead into a tunnel. BIRD learns those by itself.
    const isSubnet = protocol === ORIGINS.kernel || addresses.some((address) => containsAddress(cidr, address));
    const name = isSubnet ? kernel.link(device)?.name : undefined;
    if (name !== undefined) subnets.set(destination, name);
  }
  return { subnets, prefixes: new Set(networksOf(assigned).map(formatCidr)) };
}
