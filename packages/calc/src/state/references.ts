import { addCount, memoize, setOrDelete } from "@bulrush/base";
import type { DataplaneProfile, DataplaneRule, TierInfo } from "@bulrush/proto";
import { policyIdText } from "./id-text.ts";

/** Adds the IDs of all IP sets that a rule references to `out`. */
function collectIpSets(rule: DataplaneRule, out: Set<string>): void {
  for (const ids of [
    rule.src_ip_set_ids,
    rule.dst_ip_set_ids,
    rule.src_named_port_ip_set_ids,
    rule.dst_named_port_ip_set_ids,
    rule.dst_ip_port_set_ids,
    rule.not_src_ip_set_ids,
    rule.not_dst_ip_set_ids,
    rule.not_src_named_port_ip_set_ids,
    rule.not_dst_named_port_ip_set_ids,
  ])
    if (ids !== undefined) for (const id of ids) out.add(id);
}

/** Returns the IDs of all IP sets that a policy or profile references. */
export function ipSetsOfRules(owner: DataplaneProfile): Set<string> {
  const out = new Set<string>();
  for (const rule of owner.inbound_rules) collectIpSets(rule, out);
  for (const rule of owner.outbound_rules) collectIpSets(rule, out);
  return out;
}

/** All endpoints that a policy selects share its ID object. */
const textOf = memoize(4096, policyIdText);

/** Returns the IDs of all policies in the tier lists. */
export function policiesOfTiers(...lists: readonly (readonly TierInfo[])[]): Set<string> {
  const out = new Set<string>();
  for (const tiers of lists)
    for (const tier of tiers) {
      for (const id of tier.ingress_policies) out.add(textOf(id));
      for (const id of tier.egress_policies) out.add(textOf(id));
    }
  return out;
}

/**
 * Counts references from owners, such as endpoints, to named objects, such as policies.
 *
 * Invariant: each stored count is positive and equals the number of owners that reference the name.
 */
export class ReferenceCounts {
  readonly #counts = new Map<string, number>();
  readonly #byOwner = new Map<string, ReadonlySet<string>>();

  /**
   * Replaces the set of names that `owner` references. Calls `onToggled` with each name that gains its first reference
   * or loses its last.
   */
  set(owner: string, names: ReadonlySet<string>, onToggled?: (name: string) => void): void {
    for (const name of names) if (addCount(this.#counts, name, 1) === 1) onToggled?.(name);
    for (const name of this.#byOwner.get(owner) ?? []) if (addCount(this.#counts, name, -1) === 0) onToggled?.(name);
    setOrDelete(this.#byOwner, owner, names.size > 0 ? names : undefined);
  }

  has(name: string): boolean {
    return this.#counts.has(name);
  }
}
