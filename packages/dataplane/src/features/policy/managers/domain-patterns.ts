import { isStaged } from "@bulrush/calc/id-text";
import type { DataplaneRule, TierInfo, ToDataplane } from "@bulrush/proto";
import { shortPolicyId } from "../render/names.ts";
import { listId } from "../render/rule/domain-match.ts";

/** The domain name patterns of one rule. */
export interface PatternList {
  readonly id: string;
  readonly patterns: readonly string[];
}

/** Tracks the domain name patterns in the egress rules of the active policies and profiles. */
export class DomainPatterns {
  readonly #byOwner = new Map<string, readonly PatternList[]>();

  /** True if no active rule has a domain name. */
  get isEmpty(): boolean {
    return this.#byOwner.size === 0;
  }

  /** Returns true if the message concerns a policy or profile that has or had domain names. */
  onUpdate(message: ToDataplane): boolean {
    if (message.msg === "ActiveProfileUpdate")
      return this.#set(`profile ${message.id}`, message.profile.outbound_rules);
    if (message.msg === "ActiveProfileRemove") return this.#set(`profile ${message.id}`, []);
    if (message.msg !== "ActivePolicyUpdate" && message.msg !== "ActivePolicyRemove") return false;
    const rules = message.msg === "ActivePolicyUpdate" && !isStaged(message.id) ? message.policy.outbound_rules : [];
    return this.#set(shortPolicyId(message.id), rules);
  }

  /** Returns the distinct lists of an endpoint's policies and profiles. */
  of(endpoint: { readonly tiers: readonly TierInfo[]; readonly profile_ids: readonly string[] }): PatternList[] {
    if (this.isEmpty) return [];
    const policies = endpoint.tiers.flatMap((tier) => tier.egress_policies.map(shortPolicyId));
    const owners = [...policies, ...endpoint.profile_ids.map((id) => `profile ${id}`)];
    const lists = owners.flatMap((owner) => this.#byOwner.get(owner) ?? []);
    return [...new Map(lists.map((list) => [list.id, list])).values()];
  }

  #set(owner: string, rules: readonly DataplaneRule[]): boolean {
    const lists = rules.flatMap(({ dst_domains: patterns }) => (patterns ? { id: listId(patterns), patterns } : []));
    if (lists.length === 0) return this.#byOwner.delete(owner);
    this.#byOwner.set(owner, lists);
    return true;
  }
}
