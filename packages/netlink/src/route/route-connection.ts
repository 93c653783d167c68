import type { NetlinkError } from "../errors.ts";
import type { InterfaceAddress } from "./address.ts";
import type { Link, VethPeer } from "./link.ts";
import type { Neighbor } from "./neighbor.ts";
import type { RouteOperation } from "./operation.ts";
import type { Filter, Qdisc } from "../tc/qdisc.ts";
import type { Route, RouteQuery } from "./route.ts";
import type { RoutingRule } from "./rule.ts";

/** An operation that the kernel rejected or that could not be encoded. Later operations were still attempted. */
export interface OperationFailure {
  /** Index of the failed operation in the array passed to `apply`. */
  readonly index: number;
  readonly operation: RouteOperation;
  readonly error: NetlinkError;
}

/**
 * Synchronous rtnetlink access to the links, addresses, routes, neighbors, routing rules and qdiscs of one network
 * namespace. Not thread-safe.
 */
export interface RouteConnection {
  /** Lists all links. One that is added or deleted during the call may or may not be listed. */
  links(): Link[];
  /** Returns the link with this index or name, or `undefined` if it does not exist. */
  link(indexOrName: number | string): Link | undefined;
  /**
   * Reads the other end of a veth from its network namespace, without entering it. Requires NET_ADMIN and Linux 4.20.
   * Returns `undefined` if the peer is in this namespace or no longer exists.
   */
  vethPeer(link: Link): VethPeer | undefined;
  addresses(filter?: { readonly device?: number; readonly family?: 4 | 6 }): InterfaceAddress[];
  /** Lists routes. `table` defaults to the main table (254); pass "all" for every table. */
  routes(filter?: {
    readonly family?: 4 | 6;
    readonly table?: number | "all";
    readonly device?: number;
    readonly protocol?: number;
  }): Route[];
  /**
   * Lists routes like `routes`, in parts, on a socket of its own in the calling thread's network namespace. The connection
   * stays usable in between, and concurrent changes may cause entries to be missed or repeated. The caller must finish
   * or close the iterator.
   */
  routesInParts(family: 4 | 6, table?: number | "all"): Iterable<Route[]>;
  /**
   * Returns the route that the kernel selects for a packet, with all its next hops. Returns `undefined` if the kernel
   * would not deliver the packet, for example because of a blackhole route or a reverse path filter.
   */
  lookupRoute(query: RouteQuery): Route | undefined;
  /** Lists ARP and NDP entries, or bridge FDB entries if `forwarding` is true. */
  neighbors(filter?: { readonly family?: 4 | 6; readonly device?: number; readonly forwarding?: boolean }): Neighbor[];
  /** Lists the same entries as `neighbors`, in the manner of `routesInParts`. */
  neighborsInParts(filter: Parameters<RouteConnection["neighbors"]>[0]): Iterable<Neighbor[]>;
  /** Lists the routing rules that look up a table. Omits rules that match on destination or interface. */
  rules(family: 4 | 6): RoutingRule[];
  /** Lists the qdiscs of all interfaces. */
  qdiscs(): Qdisc[];
  /** Lists the filters of an interface's ingress qdisc. Returns an empty list if the interface or qdisc is missing. */
  ingressFilters(device: number): Filter[];
  /**
   * Applies the operations in order, in batches, and returns the failures. Not atomic: each operation succeeds or fails
   * independently. Throws only if the outcome is unknown, for example after a receive buffer overflow.
   */
  apply(operations: readonly RouteOperation[]): OperationFailure[];
  /** Applies a single operation and throws if it fails. */
  write(operation: RouteOperation): void;
  /** Closes the socket. The connection must not be used afterward. */
  close(): void;
}
