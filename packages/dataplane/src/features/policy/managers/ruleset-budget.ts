import { compareStrings } from "@bulrush/base";
import type { DataplaneRule } from "@bulrush/proto";
import { MAX_INLINE_NETS } from "../render/rule/net-match.ts";

/** Costs relative to one set element, which takes about 15 microseconds to program. */
const RULE_COST = 8;
const MATCH_COST = 4;
/** The time to program sets grows with the square of their number, so a namespace can afford only about 1,000. */
const SET_COST = 100;

interface Cost {
  /** The cost of a policy's rules and elements. */
  readonly units: number;
  /** The text of each list that needs a set. A namespace pays for equal lists once, because they share the set. */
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

  /** Records a policy's rules. Global policies, whose namespace is "", are not limited. */
  set(namespace: string, policy: string, rules: readonly DataplaneRule[]): void {
    if (namespace === "") return;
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

  /** Throws if the last {@link settle} rejected the policy. */
  check(policy: string): void {
    if (this.#rejected.has(policy))
      throw new Error(`The namespace's policies on this node exceed NamespaceMaxRulesetCost (${this.#limit})`);
  }

  /** Decides which policies fit, and returns those for which the decision changed. */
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
  return { units, sets };
}
