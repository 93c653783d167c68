/** The addresses and ports of one direction of a tracked connection. */
export interface FlowTuple {
  readonly source: string;
  readonly destination: string;
  /** Transport ports. Absent for protocols without ports. */
  readonly sourcePort?: number;
  readonly destinationPort?: number;
  /** The ICMP or ICMPv6 type and code. Absent for other protocols. */
  readonly icmp?: { readonly type: number; readonly code: number };
}

/** A conntrack entry. */
export interface Flow {
  readonly family: 4 | 6;
  /** IP protocol number. */
  readonly protocol: number;
  readonly original: FlowTuple;
  readonly reply: FlowTuple;
  /** Conntrack status (IPS_* bits): expected 1, seen-reply 2, assured 4, snat 0x10, dnat 0x20, offload 0x4000. */
  readonly status: number;
  readonly mark: number;
  readonly zone: number;
  /** The tracked state of a TCP connection. Absent for other protocols. */
  readonly tcp?: {
    /** True if the entry certainly began with a SYN, so that the original direction is the client's. */
    readonly sawHandshake: boolean;
    /** True if the connection was reset, or closed by both ends. */
    readonly isClosed: boolean;
  };
}

/**
 * Selects conntrack entries that match all specified addresses. Requires at least one address, all of one IP family.
 */
export interface FlowFilter {
  readonly originalSource?: string;
  readonly originalDestination?: string;
  readonly replySource?: string;
  readonly replyDestination?: string;
}

/** Synchronous access to the conntrack table of one network namespace. Not thread-safe. */
export interface ConntrackConnection {
  /** Returns the flows that match the filter, or all IPv4 and IPv6 flows if there is no filter. */
  flows(filter?: FlowFilter): Flow[];
  /** Calls `visit` for each IPv4 and IPv6 flow, without holding the table in memory. */
  forEachFlow(visit: (flow: Flow) => void): void;
  /**
   * Deletes the flows that match the filter.
   *
   * @throws NetlinkError NETLINK_ARGUMENT for an empty filter, which would flush the whole table.
   */
  deleteFlows(filter: FlowFilter): void;
  /**
   * Deletes every flow whose original source or reply source is in `addresses`. A batch of addresses costs little more
   * than a single address.
   *
   * @throws NetlinkError NETLINK_ARGUMENT if an address is invalid. Nothing is deleted in that case.
   */
  deleteFlowsOf(addresses: readonly string[]): void;
  /**
   * Deletes the flows that satisfy `matches`. Returns the number deleted, excluding flows that had already expired.
   * For each IP family, `beforeDelete` runs after its flows have been matched and before any of them is deleted.
   */
  deleteFlowsWhere(matches: (flow: Flow) => boolean, beforeDelete?: () => void): number;
  /** Closes the socket. The connection must not be used afterward. */
  close(): void;
}
