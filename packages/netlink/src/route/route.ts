import type { RouteScope } from "./address.ts";

/** Route types as ip(8) names them, indexed by their RTN_* value (linux/rtnetlink.h). */
export const ROUTE_TYPES = [
  undefined,
  "unicast",
  "local",
  "broadcast",
  "anycast",
  "multicast",
  "blackhole",
  "unreachable",
  "prohibit",
  "throw",
  "nat",
] as const;
export type KernelRouteType = NonNullable<(typeof ROUTE_TYPES)[number]>;

/** One hop of a multipath route. */
export interface NextHop {
  /** Index of the interface. */
  readonly device?: number;
  readonly via?: string;
  readonly onlink?: boolean;
  /** Relative weight of the next hop, from 1 (the default) to 256. */
  readonly weight?: number;
}

/** A packet to route, as for `ip route get`. Routing rules can match on every field. */
export interface RouteQuery {
  readonly destination: string;
  readonly source?: string;
  /** Index of the interface on which the packet arrives. If unset, this host sends the packet. */
  readonly inputDevice?: number;
  /** Considers only routes through the interface with this index, in the table of its VRF if it has one. */
  readonly outputDevice?: number;
  readonly mark?: number;
  /** The destination port, and the number of its protocol, which must be TCP or UDP. */
  readonly transport?: { readonly protocol: number; readonly port: number };
}

/** A kernel route, used for both reads and writes. `destination` determines the IP family. */
export interface Route {
  /** Canonical CIDR; "0.0.0.0/0" and "::/0" for the default route. */
  readonly destination: string;
  /** Route type. Defaults to "unicast". */
  readonly type?: KernelRouteType;
  /** Interface index. */
  readonly device?: number;
  /** Gateway address. An IPv4 route may have an IPv6 gateway. */
  readonly via?: string;
  /** Treats the gateway as directly reachable on the interface, even without a route to it. */
  readonly onlink?: boolean;
  /** Preferred source address. */
  readonly source?: string;
  /**
   * Route scope. Defaults to "link" for direct IPv4 unicast routes, "host" for local routes and otherwise "universe".
   * IPv6 routes always have scope "universe".
   */
  readonly scope?: RouteScope;
  /** Route origin (RTPROT_*): kernel 2, boot 3 (default), static 4, Calico 80. In a deletion, 0 matches any origin. */
  readonly protocol?: number;
  /** Routing table ID. Defaults to the main table (254). */
  readonly table?: number;
  /** Route metric; lower values take precedence. For IPv6, the kernel treats 0 as 1024. */
  readonly metric?: number;
  readonly mtu?: number;
  readonly tos?: number;
  /** The outer destination of a route with `encap ip` or `encap ip6`. Ignored in writes. */
  readonly tunnelDestination?: string;
  readonly hops?: readonly NextHop[];
  /** Next hop flags (RTNH_F_*): dead 1, pervasive 2, onlink 4, linkdown 16. Ignored in writes. */
  readonly flags?: number;
}
