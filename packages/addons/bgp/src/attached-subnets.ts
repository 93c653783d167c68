/**
 * An address's prefix length does not say which hosts are on its link. DHCPv6 assigns a /128 and leaves the subnet to a
 * router advertisement, and an address with `noprefixroute` has no subnet at all. This module goes by the kernel's routes.
 */
import { type Cidr, containsAddress, formatCidr, isHostCidr, parseAddress } from "@bulrush/ip";
import type { InterfaceAddress, Link, Route } from "@bulrush/netlink";
import type { HostNetwork } from "./config/cluster.ts";
import { networksOf } from "./config/resources.ts";

/** The origins of a host's own routes (RTPROT_* in linux/rtnetlink.h). */
export const ORIGINS = { kernel: 2, boot: 3, static: 4, ra: 9, dhcp: 16 };
/** VPNs override the default route with two routes of this prefix length. */
const CATCH_ALL_LENGTH = 1;

type Device = Pick<Link, "name" | "kind" | "mac">;

function hasGateway({ via, hops, tunnelDestination }: Route): boolean {
  return via !== undefined || hops !== undefined || tunnelDestination !== undefined;
}

/** Returns whether a device holds addresses that the host uses on other links. kube-proxy's are those of Services. */
function isLoopback({ name, kind }: Device): boolean {
  return name === "lo" || (kind === "dummy" && !name.startsWith("kube-ipvs"));
}

/**
 * Returns whether an added route without a gateway is the subnet of its device. BIRD learns any other route by itself.
 * @param holders The devices of the host's addresses within the route's destination.
 */
function isSubnetOf(device: Device, holders: readonly Device[]): boolean {
  const isSame = ({ name }: Device): boolean => name === device.name;
  // The route of a VPN often spans the host's other networks. A tap device has a MAC address, and the kind "tun".
  const isTunnel = device.mac === undefined || device.kind === "tun";
  if (isTunnel) return holders.length > 0 && holders.every(isSame);
  return holders.some((holder) => isSame(holder) || isLoopback(holder));
}

/** Derives the host's network from its addresses and its own routes. `deviceAt` looks up an interface index. */
export function hostNetworkOf(
  assigned: readonly InterfaceAddress[],
  routes: readonly Route[],
  deviceAt: (index: number) => Device | undefined,
): HostNetwork {
  const addresses = assigned.map(({ address, device }) => ({
    address: parseAddress(address.replace(/\/.*/, "")),
    device,
  }));
  const holdersOf = (cidr: Cidr): Device[] =>
    addresses
      .filter(({ address }) => address !== undefined && containsAddress(cidr, address))
      .flatMap(({ device }) => deviceAt(device) ?? []);
  const unicast = routes.filter(({ type }) => type === "unicast").sort((a, b) => (a.metric ?? 0) - (b.metric ?? 0));

  const subnets = new Map<string, string>();
  for (const { destination, device: index, protocol } of unicast.filter((route) => !hasGateway(route))) {
    const [cidr] = networksOf([destination]);
    if (cidr === undefined || index === undefined || subnets.has(destination)) continue;
    if (isHostCidr(cidr) || cidr.prefixLength <= CATCH_ALL_LENGTH || destination === "fe80::/64") continue;
    const device = deviceAt(index);
    if (device === undefined) continue;
    if (protocol === ORIGINS.kernel || isSubnetOf(device, holdersOf(cidr))) subnets.set(destination, device.name);
  }

  const attached = networksOf([...subnets.keys()]);
  const gatewayRoutes = networksOf(unicast.filter(hasGateway).map(({ destination }) => destination));
  const isInsideAttached = (cidr: Cidr): boolean =>
    attached.some((subnet) => subnet.prefixLength < cidr.prefixLength && containsAddress(subnet, cidr));
  const routed = gatewayRoutes.filter(isInsideAttached);
  const prefixes = networksOf(assigned.map(({ address }) => address));
  return { subnets, routed: new Set(routed.map(formatCidr)), prefixes: new Set(prefixes.map(formatCidr)) };
}
