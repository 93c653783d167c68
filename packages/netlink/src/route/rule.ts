/** A policy routing rule, which selects the routing table for matching packets. See ip-rule(8). */
export interface RoutingRule {
  readonly family: 4 | 6;
  /** Rule priority, from 0 to 4294967295. Lower values are evaluated first. */
  readonly priority: number;
  readonly table: number;
  /** Matches packets for which `fwmark & mask` equals `value`. */
  readonly mark?: { readonly value: number; readonly mask: number };
  /** Source CIDR to match. */
  readonly source?: string;
  /** If true, the rule applies to packets that do not match its conditions. */
  readonly invert?: boolean;
  /** Identifies the program that added the rule (RTPROT_*). Defaults to 0, unspecified. */
  readonly protocol?: number;
}
