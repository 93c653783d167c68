import { type Exhaustive, getOrInsert } from "@bulrush/base";
import type { DataplaneRule, DisplayFields, OnEachSide } from "@bulrush/proto";
import type { AddressMembership } from "../classes/address-memberships.ts";

/** The source or the destination, as rule fields name them. */
export type Role = "src" | "dst";

/** A new condition on addresses must also be in `netsOf` or `ipSetsOfRule`. */
type Rule = Exhaustive<
  DataplaneRule,
  | "action, ip_version, protocol.*, not_protocol.*, icmp.*, not_icmp.*, dst_domains, dst_ip_port_set_ids"
  | OnEachSide<"net" | "ports.*" | "ip_set_ids" | "named_port_ip_set_ids">
  | DisplayFields
>;

/** Returns the IP sets that a rule uses for either end. */
export function setsOf(rule: Rule): string[] {
  return [...setsAt(rule, "src"), ...setsAt(rule, "dst")];
}

function setsAt(rule: Rule, role: Role): string[] {
  return [
    ...(rule[`${role}_ip_set_ids`] ?? []),
    ...(rule[`not_${role}_ip_set_ids`] ?? []),
    ...(rule[`${role}_named_port_ip_set_ids`] ?? []),
    ...(rule[`not_${role}_named_port_ip_set_ids`] ?? []),
    ...((role === "dst" && rule.dst_ip_port_set_ids) || []),
  ];
}

/** The IP sets and networks by which rules distinguish source or destination addresses. */
export class Distinctions {
  /** Equal for rules that make the same distinctions. */
  readonly key: string;
  readonly sets: ReadonlySet<string>;
  /** For each CIDR, the lists of networks that contain it. A rule cannot tell the CIDRs of one list apart. */
  readonly #lists = new Map<string, number[]>();

  constructor(rules: readonly Rule[], role: Role) {
    const sets = rules.flatMap((rule) => setsAt(rule, role));
    this.sets = new Set(sets.sort());
    const netFields = rules.flatMap((rule) => [rule[`${role}_net`], rule[`not_${role}_net`]]);
    // Joining makes equal lists equal strings, of which the set keeps one.
    const lists = new Set(netFields.filter((nets) => nets !== undefined).map((nets) => nets.join()));
    for (const [index, list] of [...lists].entries())
      for (const net of list.split(",")) getOrInsert(this.#lists, net, () => []).push(index);
    this.key = [...this.sets, ...lists].join(" ");
  }

  /** The IP set IDs and CIDRs that the rules mention. */
  get references(): string[] {
    return [...this.sets, ...this.#lists.keys()];
  }

  /** Returns the IP sets and lists of these rules that contain an address. The rules treat equal results alike. */
  of(memberships: readonly AddressMembership[]): string[] {
    const found = memberships.flatMap(({ reference, id }) =>
      this.sets.has(reference) ? `set ${id}` : (this.#lists.get(reference) ?? []).map((list) => `list ${list}`),
    );
    return [...new Set(found)].sort();
  }
}
