/**
 * The matches and statements of nftables rules, as data. compile/ turns them into kernel expressions and format/ turns
 * them into nft syntax, so printed and programmed rules have a single source.
 */

/** A packet header field. `th` is the transport header of any protocol. */
export type PayloadField =
  | "ether saddr"
  | "ether daddr"
  /** The EtherType: "ip", "ip6" or "arp". In a `bridge` table, a rule must match it before any IP field. */
  | "ether type"
  | "ip saddr"
  | "ip daddr"
  | "ip6 saddr"
  | "ip6 daddr"
  | "th sport"
  | "th dport"
  | "icmp type"
  | "icmpv6 type"
  /** The ICMP type and code as one 16-bit value. nft has no keyword for this field, so it is printed as @th,0,16. */
  | "icmp type-code"
  /** Target address of a neighbor solicitation or advertisement (RFC 4861). Printed as @th,64,128 for nft 1.0.6. */
  | "icmpv6 taddr"
  | "arp operation"
  | "arp saddr ip";

/**
 * A packet metadata field. `mark` is 32 bits, `iif` and `oif` are interface indexes or 0, `length` is the packet's size in
 * bytes, and `nfproto` is "ipv4" or "ipv6".
 * `skuid` is the user ID of the packet's socket; a rule that reads it does not match a packet without a socket.
 */
export type MetaKey =
  | "length"
  | "mark"
  | "priority"
  | "iif"
  | "oif"
  | "iifname"
  | "oifname"
  | "iiftype"
  | "skuid"
  | "l4proto"
  | "nfproto";

/**
 * A field of the packet's conntrack entry. `state` and `status` are bitmasks of {@link CT_STATE} and {@link CT_STATUS};
 * `direction` is "original" or "reply". The original destination is the one before DNAT, and the reply source the one
 * after it. The status and the mark have no direction, so the kernel refuses `original status` and `original mark`.
 * Those keys only serve to probe it. `id` is a 32-bit hash of the entry. For ICMP, `proto-dst` has the type and the code.
 */
export type CtKey =
  | "state"
  | "status"
  | "mark"
  | "direction"
  | "id"
  | `original ${"status" | "mark"}`
  | `${"original" | "reply"} ${"ip" | "ip6"} ${"saddr" | "daddr"}`
  | `${"original" | "reply"} proto-${"src" | "dst"}`;

/** The left-hand side of a match: the packet property to test. */
export type Operand =
  | { readonly kind: "payload"; readonly field: PayloadField }
  | { readonly kind: "meta"; readonly key: MetaKey }
  | { readonly kind: "ct"; readonly key: CtKey }
  /** Bytes at an offset from the start of the transport header. A `mask` keeps only its bits of up to four bytes. */
  | { readonly kind: "raw"; readonly offset: number; readonly bytes: number; readonly mask?: number }
  /** A fixed value of type `mark`, for a concatenation. nft has no syntax for one, so it is `meta mark & 0 | value`. */
  | { readonly kind: "constant"; readonly value: number }
  /** The result of a route lookup: the output interface index, or the address type such as "local" or "unicast". */
  | {
      readonly kind: "fib";
      readonly result: "oif" | "type";
      readonly flags: readonly ("saddr" | "daddr" | "mark" | "iif" | "oif")[];
    }
  /** A concatenation of fields, such as `ip saddr . meta l4proto . th dport`. */
  | { readonly kind: "concat"; readonly parts: readonly Operand[] };

/** One value: an address ("10.0.0.1"), a number, a protocol name ("tcp"), an interface name. */
export type Literal = string | number;

/** An inclusive range, such as a range of ports. */
export interface NumberRange {
  readonly first: number;
  readonly last: number;
}

/** The right-hand side of a match: the value, range or set that the operand is compared with. */
export type Right =
  | { readonly kind: "value"; readonly value: Literal }
  /** A network: "10.0.0.0/8". A /32 or /128 compares the whole address; a /0 matches every packet of the family. */
  | { readonly kind: "cidr"; readonly cidr: string }
  /** An interface name prefix, written as `cali*` in nft syntax. */
  | { readonly kind: "prefix"; readonly prefix: string }
  /** Matches if `(operand & mask) == value`. Both numbers are unsigned 32-bit integers. */
  | { readonly kind: "masked"; readonly mask: number; readonly value: number }
  /** An inclusive range. */
  | { readonly kind: "range"; readonly first: number; readonly last: number }
  /** A named set in the same nftables table as the rule. */
  | { readonly kind: "set"; readonly name: string }
  /** An anonymous set of values and inclusive ranges, created and deleted with its rule. */
  | { readonly kind: "anonymous"; readonly elements: readonly (Literal | NumberRange)[] };

/**
 * The verdict that ends a rule. `drop` is final, `accept` ends only the base chain, `return` resumes after the last
 * jump, and `continue` proceeds to the next rule.
 */
export type Verdict =
  | { readonly kind: "accept" }
  | { readonly kind: "drop" }
  | { readonly kind: "continue" }
  | { readonly kind: "return" }
  | { readonly kind: "jump"; readonly chain: string }
  | { readonly kind: "goto"; readonly chain: string };

/** One statement of a rule. Statements run in order, and a failed match skips the rest of the rule. */
export type Statement =
  | { readonly kind: "match"; readonly left: Operand; readonly op: "==" | "!="; readonly right: Right }
  /**
   * Matches UDP packets to a port with the iptables `udp` extension. Use it only in tables that iptables-nft also
   * manages: before version 1.8.8, iptables ignores a native port match when it lists or saves a rule.
   */
  | { readonly kind: "xt-udp"; readonly port: number }
  /**
   * Holds the packet in an NFQUEUE until the process that has bound the queue releases it. Without such a process, the
   * packet is accepted if `bypass` is set, and otherwise dropped. `xt` selects the iptables target, for kernels that
   * lack the native statement.
   */
  | { readonly kind: "queue"; readonly queue: number; readonly bypass: boolean; readonly xt: boolean }
  /** Counts packets and bytes. The counter resets when the rule is recreated. */
  | { readonly kind: "counter" }
  | { readonly kind: "verdict"; readonly verdict: Verdict }
  /** Looks up the operand in a verdict map of the same table. If the key is absent, the next rule runs. */
  | { readonly kind: "vmap"; readonly key: Operand; readonly map: string }
  /**
   * Adds or renews an element of a set with timeouts, or deletes it if `timeoutMs` is 0. This needs no transaction and
   * does not change the ruleset's generation. If the set is full, the rule ends.
   */
  | { readonly kind: "update-set"; readonly set: string; readonly key: Operand; readonly timeoutMs: number }
  /**
   * Sets the packet mark, or with `of` the conntrack mark, to `(mark & ~mask) | value`. `value` must have no bits
   * outside `mask`. For an untracked packet, changing part of the conntrack mark ends the rule.
   */
  | { readonly kind: "set-mark"; readonly of?: "ct"; readonly mask: number; readonly value: number }
  /** Sets the packet's traffic control class, a 32-bit number. 0 means none. */
  | { readonly kind: "set-priority"; readonly value: number }
  /** Logs the packet to the kernel log. The prefix is limited to 127 bytes. */
  | { readonly kind: "log"; readonly prefix: string; readonly level: "info" | "warn" }
  /**
   * Sends the first `snaplen` bytes of the packet (0 for all) to an NFLOG group from 0 to 65535. The prefix is limited
   * to 127 bytes.
   */
  | { readonly kind: "nflog"; readonly group: number; readonly prefix: string; readonly snaplen: number }
  /** Matches while the packet rate is under the limit, or above the limit if `over` is set. */
  | {
      readonly kind: "limit";
      readonly rate: number;
      readonly unit: "second" | "minute" | "hour" | "day";
      readonly burst: number;
      readonly over: boolean;
    }
  /** Matches while the rule has at most `count` live connections, or more than `count` if `over` is set. */
  | { readonly kind: "connlimit"; readonly count: number; readonly over: boolean }
  /** Drops the packet and notifies the sender. "tcp-reset" requires an earlier TCP match in the same rule. */
  | { readonly kind: "reject"; readonly with: "tcp-reset" | "icmpx-port-unreachable" }
  /** Disables connection tracking for the packet. Effective only in chains that run before conntrack. */
  | { readonly kind: "notrack" }
  /** Applies SNAT to the outgoing interface's address. `ports` is an optional inclusive source port range. */
  | { readonly kind: "masquerade"; readonly fullyRandom: boolean; readonly ports?: NumberRange }
  /** Applies SNAT or DNAT to one IPv4 or IPv6 address. Without the inclusive range `ports`, the port is preserved. */
  | { readonly kind: "nat"; readonly type: "snat" | "dnat"; readonly address: string; readonly ports?: NumberRange }
  /** Replaces the flags of a TCP packet with RST. The rule must match only TCP. */
  | { readonly kind: "set-reset-flag" }
  /**
   * Gives a TCP packet the destination address and port of one direction of its conntrack entry, which undoes NAT. The
   * rule must match only TCP packets of the given IP version.
   */
  | { readonly kind: "restore-destination"; readonly family: 4 | 6; readonly direction: "original" | "reply" }
  /** Sets the DSCP field (0 to 63). The rule must match only packets of the given IP version. */
  | { readonly kind: "set-dscp"; readonly family: 4 | 6; readonly dscp: number };

/** Bits of `ct state` (nf_conntrack_common.h). */
export const CT_STATE = { invalid: 1, established: 2, related: 4, new: 8, untracked: 64 } as const;

/** Bits of `ct status` (nf_conntrack_common.h). */
export const CT_STATUS = { expected: 0x1, assured: 0x4, confirmed: 0x8, snat: 0x10, dnat: 0x20 } as const;
