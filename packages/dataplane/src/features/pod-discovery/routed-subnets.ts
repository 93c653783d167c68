import { areWithin } from "@bulrush/ip";
import type { Route } from "@bulrush/netlink";
import { withoutCidrs, withoutOverlaps } from "../policy/render/without-overlaps.ts";

/** Unspecified, link-local, multicast and broadcast addresses, which are behind no router. */
const UNROUTABLE = ["0.0.0.0/8", "224.0.0.0/3", "::/128", "fe00::/7"];

/** Returns the disjoint unicast CIDRs that the routes reach without a gateway, except link-local ones. */
export function onLinkSubnets(routes: readonly Route[]): string[] {
  const direct = routes.filter(({ hops, via }) => via === undefined && hops === undefined);
  const destinations = direct.map(({ destination }) => destination);
  return withoutOverlaps(destinations.filter((cidr) => !areWithin([cidr], UNROUTABLE)));
}

/**
 * Returns the disjoint CIDRs that a bridge's routes put behind a pod, such as a VPN gateway. They exclude `podCidrs` and
 * whatever a preferred route sends to another neighbor. Routes on other devices are left to the reverse path check.
 */
export function subnetsBehind(
  addresses: readonly string[],
  routes: readonly Route[],
  podCidrs: readonly string[],
): string[] {
  const own = routes.filter(({ via = "" }) => addresses.includes(via));
  const subnets = own.flatMap((route) => {
    const preferred = routes.filter((other) => !own.includes(other) && mayOverride(other, route));
    const excluded = [...UNROUTABLE, ...podCidrs, ...preferred.map(({ destination }) => destination)];
    return withoutCidrs([route.destination], excluded);
  });
  return withoutOverlaps(subnets);
}

/** Returns whether `route` has a longer prefix than `other`, or an equally long one and no higher metric. */
function mayOverride(route: Route, other: Route): boolean {
  const extraBits = prefixLengthOf(route) - prefixLengthOf(other);
  if (extraBits) return extraBits > 0;
  return (route.metric ?? 0) <= (other.metric ?? 0);
}

function prefixLengthOf({ destination }: Route): number {
  return Number(destination.split("/")[1]);
}
