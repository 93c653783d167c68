import type { Route } from "@bulrush/netlink";
import type { Winner } from "./route-candidates.ts";

/** The index of "lo" in every network namespace (LOOPBACK_IFINDEX). The kernel uses it for deviceless IPv6 routes. */
const LOOPBACK = 1;

/** Converts the desired route that was selected for a destination to a netlink route. */
export function toRoute({ candidate: { target }, device }: Winner): Route {
  const { destination, metric, mtu, onlink, protocol, scope, source, type, via } = target;
  const isIpv6 = destination.includes(":");
  const route: { -readonly [K in keyof Route]: Route[K] } = { destination, type, protocol, metric };
  if (device !== 0) route.device = device;
  else if (isIpv6) route.device = LOOPBACK;
  // IPv6 routes have no scope. Setting one would make the route differ from every kernel listing.
  if (!isIpv6) route.scope = scope;
  if (source !== undefined) route.source = source;
  if (via !== undefined) route.via = via;
  if (onlink === true) route.onlink = true;
  if (mtu !== undefined) route.mtu = mtu;
  return route;
}

/**
 * Returns only the fields that identify a route, so that a deletion succeeds even if other attributes have changed. A
 * route without a device is identified by its type.
 */
export function selectorOf({ destination, device, metric, tos, type }: Route): Route {
  const selector: { -readonly [K in keyof Route]: Route[K] } = { destination };
  if (metric !== undefined) selector.metric = metric;
  if (tos !== undefined) selector.tos = tos;
  if (device !== undefined) selector.device = device;
  else if (type !== undefined) selector.type = type;
  return selector;
}

/** Compares the route attributes that Bulrush sets. Ignores flags and attributes that only the kernel reports. */
export function sameRoute(a: Route, b: Route): boolean {
  return (
    (a.type ?? "unicast") === (b.type ?? "unicast") &&
    a.device === b.device &&
    a.via === b.via &&
    a.source === b.source &&
    a.protocol === b.protocol &&
    a.mtu === b.mtu &&
    (a.destination.includes(":") || (a.scope ?? "link") === (b.scope ?? "link")) &&
    a.hops === undefined &&
    b.hops === undefined
  );
}
