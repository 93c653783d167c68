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
export interface ConntrackFlow {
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

/** A listed conntrack entry that can be deleted. */
export interface FlowEntry {
  readonly flow: ConntrackFlow;
  /** Deletes the entry. Returns false if it had already expired. Throws a NetlinkError. */
  readonly delete: () => boolean;
}

/** Synchronous access to the conntrack table of one network namespace. Not thread-safe. */
export interface ConntrackConnection {
  /** Returns the flows that were opened to a canonical address, or all IPv4 and IPv6 flows. */
  flows(filter?: { readonly originalDestination: string }): ConntrackFlow[];
  /**
   * Calls `visit` for each IPv4 and IPv6 flow, without holding the table in memory. The kernel skips the flows whose
   * mark lacks a bit of `markMask`.
   */
  forEachFlow(visit: (flow: ConntrackFlow) => void, markMask?: number): void;
  /**
   * Lists the flows that have one of the canonical `addresses` at either end: as the original source or the reply
   * source, which are the addresses before source NAT and after destination NAT. A flow can be listed twice.
   *
   * Each step reads at most 32 KiB from a socket of its own, which is opened in the calling thread's network namespace.
   * The caller may use this connection between steps, and must finish the iterator or call its `return`. A batch of
   * addresses costs no more than reading the table once.
   */
  flowsOf(addresses: Iterable<string>): Generator<readonly FlowEntry[]>;
  /** Lists the addresses for which {@link flowsOf} finds a flow, in steps like it. An address can be in several parts. */
  addresses(): Generator<ReadonlySet<string>>;
  /**
   * Deletes the flows that satisfy `matches`. Returns the number deleted, excluding flows that had already expired.
   * If a deletion fails, the other flows are still deleted, and then the first error is thrown.
   */
  deleteFlowsWhere(matches: (flow: ConntrackFlow) => boolean): number;
  /** Closes the socket. The connection must not be used afterward. */
  close(): void;
}
