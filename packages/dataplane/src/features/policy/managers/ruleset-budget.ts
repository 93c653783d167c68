import { compareStrings } from "@bulrush/base";
import { isStaged } from "@bulrush/calc/id-text";
import type { DataplaneRule, PolicyID, ToDataplane } from "@bulrush/proto";
import { shortPolicyId } from "../render/names.ts";
import { MAX_INLINE_NETS } from "../render/rule/net-match.ts";

/**
 * The cost of programming a policy rule. One unit is the time to add an nftables set element, about 15 microseconds.
 */
const RULE_COST = 8;
const MATCH_COST = 4;
/**
 * The cost of one nftables set in a namespace's ruleset budget. Programming time grows with the square of the number of
 * sets, so this cost limits a namespace to about 1,200 sets.
 */
const SET_COST = 80;
/**
 * The part of each policy's cost (about two rules) that is charged to its namespace at a quarter of the normal rate.
 * The discount lets 10,000 small policies stay within the namespace's nftables ruleset budget.
 */
const DISCOUNTED_UNITS = 32;

type PolicyUpdate = Pick<Extract<ToDataplane, { msg: "ActivePolicyUpdate" }>, "id" | "policy">;

interface Cost {
  /** The cost of programming a policy's rules, CIDRs and ports. One nftables set element costs 1. */
  readonly units: number;
  /**
   * Each CIDR or port list that needs an nftables set, as text. Identical lists share a set, so the policy's namespace
   * is charged for them once.
   */
  readonly sets: ReadonlySet<string>;
}

/**
 * Bounds the kernel work that one namespace's policies cause on this node. All policies share one transaction, so that
 * work delays every other namespace. The cheapest policies are admitted first, regardless of arrival order.
 */
export class RulesetBudget {
  readonly #limit: number;
  readonly #namespaces = new Map<string, Map<string, Cost>>();
  readonly #dirty = new Set<string>();
  readonly #rejected = new Set<string>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Charges the cost of a policy's rules to its namespace. Global and staged policies are not charged. */
  set(policy: string, update: PolicyUpdate): void {
    const { namespace } = update.id;
    if (namespace === "" || isStaged(update.id)) return;
    const rules = update.policy.inbound_rules.concat(update.policy.outbound_rules);
    const policies = this.#namespaces.get(namespace) ?? new Map<string, Cost>();
    this.#namespaces.set(namespace, policies.set(policy, costOf(rules)));
    this.#dirty.add(namespace);
  }

  delete(namespace: string, policy: string): void {
    const policies = this.#namespaces.get(namespace);
    if (policies?.delete(policy) !== true) return;
    if (policies.size === 0) this.#namespaces.delete(namespace);
    this.#rejected.delete(policy);
    this.#dirty.add(namespace);
  }

  /**
   * Throws if the last call to {@link settle} found that the policy does not fit its namespace's ruleset cost limit.
   */
  check(policy: string): void {
    if (this.#rejected.has(policy)) throw new Error(reasonFor(this.#limit));
  }

  /**
   * Decides which policies fit within their namespace's NamespaceMaxRulesetCost. Returns the policies that started or
   * stopped fitting.
   */
  settle(): string[] {
    const changed: string[] = [];
    for (const namespace of this.#dirty) {
      const policies = [...(this.#namespaces.get(namespace) ?? [])];
      policies.sort(([a, x], [b, y]) => standalone(x) - standalone(y) || compareStrings(a, b));
      const paidSets = new Set<string>();
      let spent = 0;
      for (const [policy, { sets, units }] of policies) {
        const cost = units + SET_COST * [...sets].filter((set) => !paidSets.has(set)).length;
        const fits = spent + cost <= this.#limit;
        if (fits === this.#rejected.has(policy)) changed.push(policy);
        if (fits) {
          spent += cost;
          for (const set of sets) paidSets.add(set);
          this.#rejected.delete(policy);
        } else this.#rejected.add(policy);
      }
    }
    this.#dirty.clear();
    return changed;
  }
}

/** Returns the active policies of a node that its dataplane would reject, given NamespaceMaxRulesetCost. */
export function overBudgetPolicies(
  policies: readonly PolicyUpdate[],
  limit: number,
): (PolicyID & { readonly reason: string })[] {
  const budget = new RulesetBudget(limit);
  for (const update of policies) budget.set(shortPolicyId(update.id), update);
  const rejected = new Set(budget.settle());
  return policies.flatMap(({ id }) => (rejected.has(shortPolicyId(id)) ? [{ ...id, reason: reasonFor(limit) }] : []));
}

function reasonFor(limit: number): string {
  return `The namespace's policies on this node exceed NamespaceMaxRulesetCost (${limit})`;
}

function standalone({ sets, units }: Cost): number {
  return units + SET_COST * sets.size;
}

function costOf(rules: readonly DataplaneRule[]): Cost {
  const sets = new Set<string>();
  let units = 0;
  for (const rule of rules) {
    units += RULE_COST;
    for (const side of ["src", "dst", "not_src", "not_dst"] as const) {
      const nets = rule[`${side}_net`] ?? [];
      const ports = rule[`${side}_ports`] ?? [];
      const ipSets = (rule[`${side}_ip_set_ids`]?.length ?? 0) + (rule[`${side}_named_port_ip_set_ids`]?.length ?? 0);
      units += ports.length + nets.length + MATCH_COST * (ipSets + Math.min(nets.length, MAX_INLINE_NETS));
      if (nets.length > MAX_INLINE_NETS) sets.add(nets.join());
      if (ports.length > 1) sets.add(ports.map(({ first, last }) => `${first}-${last}`).join());
    }
  }
  return { units: units - 0.75 * Math.min(units, DISCOUNTED_UNITS), sets };
}
