/** An inclusive range of ports; a single port has first = last. */
export interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** An IP protocol, as a number from 0 to 255 or a lowercase name such as "tcp". */
export type RuleProtocol = { readonly number: number } | { readonly name: string };

/** Matches an ICMP type and, optionally, a code. */
export interface IcmpMatch {
  readonly type: number;
  readonly code?: number;
}

/** The IP family that a rule applies to. "ANY" means both IPv4 and IPv6. */
export type IPVersion = "ANY" | 4 | 6;

/**
 * A policy rule in the form that the dataplane receives. A packet must match every field that is set and not empty:
 * - A list of CIDRs or ports matches if any entry matches.
 * - A list of IP set IDs matches if all of the sets match.
 * - A `not_` field matches if none of its entries matches.
 * - The numeric ports and named-port sets of the source (or destination) are alternatives.
 */
export interface DataplaneRule {
  readonly action: "allow" | "deny" | "log" | "pass";
  readonly ip_version: IPVersion;
  readonly protocol?: RuleProtocol;
  /** Source networks in CIDR notation. */
  readonly src_net?: readonly string[];
  readonly src_ports?: readonly PortRange[];
  readonly dst_net?: readonly string[];
  /**
   * Lowercase domain name patterns without a final dot. Matches the addresses that the source pod has resolved for any
   * of them, and compares `dst_ports` with the port before DNAT. If the rule also has `dst_ip_set_ids`, the destination
   * must match either those or these. Only in egress Allow rules, and never empty.
   */
  readonly dst_domains?: readonly string[];
  readonly dst_ports?: readonly PortRange[];
  readonly icmp?: IcmpMatch;
  readonly src_ip_set_ids?: readonly string[];
  readonly dst_ip_set_ids?: readonly string[];
  readonly src_named_port_ip_set_ids?: readonly string[];
  readonly dst_named_port_ip_set_ids?: readonly string[];
  /** IDs of (address, protocol, port) sets, which implement destination Service matches. */
  readonly dst_ip_port_set_ids?: readonly string[];
  readonly not_protocol?: RuleProtocol;
  readonly not_src_net?: readonly string[];
  readonly not_src_ports?: readonly PortRange[];
  readonly not_dst_net?: readonly string[];
  readonly not_dst_ports?: readonly PortRange[];
  readonly not_icmp?: IcmpMatch;
  readonly not_src_ip_set_ids?: readonly string[];
  readonly not_dst_ip_set_ids?: readonly string[];
  readonly not_src_named_port_ip_set_ids?: readonly string[];
  readonly not_dst_named_port_ip_set_ids?: readonly string[];
  /** The source selector as the user wrote it. This and the following fields are for display and are not matched. */
  readonly original_src_selector?: string;
  readonly original_dst_selector?: string;
  readonly original_src_namespace_selector?: string;
  readonly original_dst_namespace_selector?: string;
  readonly original_not_src_selector?: string;
  readonly original_not_dst_selector?: string;
  readonly src_service_account_match?: ServiceAccountMatch;
  readonly dst_service_account_match?: ServiceAccountMatch;
  readonly original_src_service?: string;
  readonly original_src_service_namespace?: string;
  readonly original_dst_service?: string;
  readonly original_dst_service_namespace?: string;
  readonly http_match?: {
    readonly methods: readonly string[];
    readonly paths: readonly ({ readonly exact: string } | { readonly prefix: string })[];
  };
  readonly metadata?: { readonly annotations: ReadonlyMap<string, string> };
  /** A content hash of this rule and all preceding rules in its list, as in Calico. */
  readonly rule_id: string;
}

/** For `Exhaustive`: the fields of a rule that no packet is matched against. */
export type DisplayFields = `original_*, ${"src" | "dst"}_service_account_match.*, http_match.*, metadata.*, rule_id`;

/** For `Exhaustive`: the positive and the negated form of a condition, for the source and for the destination. */
export type OnEachSide<Field extends string> = `${"" | "not_"}${"src" | "dst"}_${Field}`;

/** A rule's ServiceAccount match as the user wrote it, for display only. IP sets implement the match. */
export interface ServiceAccountMatch {
  readonly selector: string;
  readonly names: readonly string[];
}
