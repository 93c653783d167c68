import { areWithin, formatCidr, parseCidr, subtractCidrs } from "@bulrush/ip";
import type { Route } from "@bulrush/netlink";
import { withoutOverlaps } from "../policy/render/without-overlaps.ts";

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
  const length = ({ destination }: Route): number => Number(destination.split("/")[1]);
  return withoutOverlaps(
    own.flatMap((route) => {
      const preferred = routes.filter(
        (other) =>
          !own.includes(other) && (length(other) - length(route) || (route.metric ?? 0) - (other.metric ?? 0)) >= 0,
      );
      const holes = [...UNROUTABLE, ...podCidrs, ...preferred.map(({ destination }) => destination)];
      const cidr = parseCidr(route.destination);
      return cidr
        ? subtractCidrs(
            cidr,
            holes.flatMap((hole) => parseCidr(hole) ?? []),
          ).map(formatCidr)
        : [];
    }),
  );
}
