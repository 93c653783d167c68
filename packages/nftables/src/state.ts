import type { Statement, Verdict } from "./statement.ts";

/** The desired state of one table, as plain data. Chains, sets and maps refer to each other by name. */
export interface TableState {
  readonly family: TableFamily;
  readonly name: string;
  readonly chains: ReadonlyMap<string, ChainState>;
  readonly sets: ReadonlyMap<string, SetState>;
  /** The verdict maps, keyed by name. */
  readonly maps: ReadonlyMap<string, VerdictMapState>;
}

/** The supported table families. `inet` handles both IPv4 and IPv6. */
export type TableFamily = "ip" | "ip6" | "inet" | "arp" | "bridge";

/** The desired state of a chain. Rules are evaluated in order. */
export interface ChainState {
  readonly name: string;
  /** The hook settings of a base chain. Absent for a regular chain. */
  readonly base?: BaseChain;
  readonly rules: readonly RuleState[];
}

/** Attaches a chain to a netfilter hook. Changing any field except `policy` recreates the chain. */
export interface BaseChain {
  readonly type: "filter" | "nat" | "route";
  readonly hook: "prerouting" | "input" | "forward" | "output" | "postrouting";
  /** The order among chains on the same hook. Lower values run first. */
  readonly priority: number;
  /** The default verdict for packets that no rule accepts or drops. */
  readonly policy: "accept" | "drop";
}

/** The desired state of a rule. Two rules are equal if their statements and comments are equal. */
export interface RuleState {
  readonly statements: readonly Statement[];
  /** A comment stored in the rule's user data. Comments over 253 bytes fail with NFT_INVALID. */
  readonly comment?: string;
}

/**
 * The nft type of a set key field. `ifname` is at most 15 bytes, and `mark` is 32 bits. `ct_id` can be concatenated only
 * with `iface_index`: see typeof-key.ts.
 */
export type KeyField =
  | "ipv4_addr"
  | "ipv6_addr"
  | "ether_addr"
  | "inet_proto"
  | "inet_service"
  | "ifname"
  | "mark"
  | "iface_index"
  | "ct_id";

/**
 * The desired state of a set. Elements must be in canonical text: "10.0.0.1" for an address (never "/32"),
 * "10.0.0.0/24" for a CIDR in an interval set, and "10.0.0.1 . tcp . 8080" for a concatenation.
 */
export interface SetState {
  readonly name: string;
  /** The key type: one field, or several for a concatenation. */
  readonly key: readonly KeyField[];
  /** Whether the set holds CIDRs and ranges. The kernel rejects overlapping elements. */
  readonly interval: boolean;
  /**
   * The maximum number of elements. The kernel preallocates the set, which makes it about four times faster to fill,
   * and rejects further elements with ENFILE. Changing the size recreates the set. If unset, the set grows as needed.
   */
  readonly size?: number;
  /**
   * Whether the set's elements expire. They are then written by `update-set` statements and are not part of
   * the desired state: `elements` is empty, and a plan leaves the kernel's elements alone.
   */
  readonly timeout?: true;
  readonly elements: ReadonlySet<string>;
}

/** The desired state of a map from keys to verdicts. */
export interface VerdictMapState {
  readonly name: string;
  /** The key type. Concatenations and intervals are not supported. */
  readonly key: KeyField;
  /** The verdicts, keyed by the canonical element text described at {@link SetState}. */
  readonly elements: ReadonlyMap<string, Verdict>;
}
