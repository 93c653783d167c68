import { compareStrings, setOrDelete } from "@bulrush/base";
import { isStaged } from "@bulrush/calc/id-text";
import type { DataplaneRule, ToDataplane } from "@bulrush/proto";
import { shortPolicyId } from "../render/names.ts";
import { MAX_INLINE_NETS } from "../render/rule/net-match.ts";

/**
 * The cost of programming a policy rule. One unit is the time to add an nftables set element, about 15 microseconds.
 */
const RULE_COST = 8;
const MATCH_COST = 4;
/** The cost of one nftables set. Programming time grows with the square of the number of sets. */
const SET_COST = 80;

export type PolicyUpdate = Pick<Extract<ToDataplane, { msg: "ActivePolicyUpdate" }>, "id" | "policy">;

interface Cost {
  /** The cost of programming a policy's rules, CIDRs and ports. One nftables set element costs 1. */
  readonly units: number;
  /**
   * Each CIDR or port list that needs an nftables set, as text. Identical lists share a set, so the policy's namespace
   * is charged for them once.
   */
  readonly sets: ReadonlySet<string>;
}

/** The policies of a namespace on this node. `cost` is their total, and is undefined after a change. */
interface Namespace {
  readonly policies: Map<string, Cost>;
  cost: number | undefined;
}

/**
 * The last guard against a ruleset that this node cannot program in reasonable time. Each namespace is within its budget
 * when it gets here, but the pods of many can meet on one node.
 *
 * If the total exceeds the limit, it is shared out equally, and a namespace that needs less leaves the rest to the others.
 * A namespace that needs more keeps its cheapest policies. The result does not depend on the order of arrival.
 */
export class RulesetBudget {
  readonly #limit: number;
  readonly #namespaces = new Map<string, Namespace>();
  #isDirty = false;
  #rejected: ReadonlySet<string> = new Set();
  /** The cost of all namespaces at the last call to {@link settle}. */
  #total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Charges the cost of a policy's rules to its namespace. Global and staged policies are not charged.
   *
   * @param shardsOf Returns the number of shards of an IP set, each of which adds an nftables rule wherever it is used.
   */
  set(policy: string, update: PolicyUpdate, shardsOf: (id: string) => number = () => 0): void {
    const { namespace } = update.id;
    if (namespace === "" || isStaged(update.id)) return;
    const rules = update.policy.inbound_rules.concat(update.policy.outbound_rules);
    const policies = this.#namespaces.get(namespace)?.policies ?? new Map<string, Cost>();
    this.#namespaces.set(namespace, { policies: policies.set(policy, costOf(rules, shardsOf)), cost: undefined });
    this.#isDirty = true;
  }

  delete(namespace: string, policy: string): void {
    const policies = this.#namespaces.get(namespace)?.policies;
    if (policies?.delete(policy) !== true) return;
    setOrDelete(this.#namespaces, namespace, policies.size === 0 ? undefined : { policies, cost: undefined });
    this.#isDirty = true;
  }

  /** Throws if the last call to {@link settle} rejected the policy. */
  check(policy: string): void {
    if (this.#rejected.has(policy)) throw new Error(reasonFor(this.#total, this.#limit));
  }

  /** Decides which policies fit. Returns the policies that started or stopped being rejected. */
  settle(): ReadonlySet<string> {
    if (!this.#isDirty) return new Set();
    this.#isDirty = false;
    const costs = Array.from(
      this.#namespaces.values(),
      (entry) => (entry.cost ??= admit(entry.policies, Infinity).spent),
    );
    this.#total = costs.reduce((sum, cost) => sum + cost, 0);
    const share = fairShare(costs, this.#limit);
    const before = this.#rejected;
    this.#rejected = new Set(
      this.#namespaces
        .values()
        .flatMap(({ cost = 0, policies }) => (cost > share ? admit(cheapestFirst(policies), share).rejected : [])),
    );
    return before.symmetricDifference(this.#rejected);
  }
}

/** Returns the largest amount such that the costs fit in `limit` if each is cut to that amount. */
function fairShare(costs: readonly number[], limit: number): number {
  let left = limit;
  for (const [i, cost] of costs.toSorted((a, b) => a - b).entries()) {
    const share = left / (costs.length - i);
    if (cost > share) return share;
    left -= cost;
  }
  return Infinity;
}

function cheapestFirst(policies: ReadonlyMap<string, Cost>): [string, Cost][] {
  return [...policies].sort(([a, x], [b, y]) => standalone(x) - standalone(y) || compareStrings(a, b));
}

/** Admits, in order, the policies that still fit in `limit`. */
function admit(policies: Iterable<readonly [string, Cost]>, limit: number): { spent: number; rejected: string[] } {
  const paidSets = new Set<string>();
  const rejected: string[] = [];
  let spent = 0;
  for (const [policy, { sets, units }] of policies) {
    const cost = units + SET_COST * (sets.size === 0 ? 0 : sets.difference(paidSets).size);
    if (spent + cost > limit) rejected.push(policy);
    else {
      spent += cost;
      for (const set of sets) paidSets.add(set);
    }
  }
  return { spent, rejected };
}

/** Returns the active policies of a node that its dataplane would reject, given MaxRulesetCost. */
export function overBudgetPolicies(policies: readonly PolicyUpdate[], limit: number): PolicyUpdate[] {
  const budget = new RulesetBudget(limit);
  for (const update of policies) budget.set(shortPolicyId(update.id), update);
  const rejected = budget.settle();
  return policies.filter(({ id }) => rejected.has(shortPolicyId(id)));
}

function reasonFor(total: number, limit: number): string {
  return `The policies on this node exceed MaxRulesetCost (${limit}) with a cost of ${total}, and this namespace uses more than its share`;
}

function standalone({ sets, units }: Cost): number {
  return units + SET_COST * sets.size;
}

function costOf(rules: readonly DataplaneRule[], shardsOf: (id: string) => number): Cost {
  const sets = new Set<string>();
  let units = 0;
  for (const rule of rules) {
    units += RULE_COST;
    for (const side of ["src", "dst", "not_src", "not_dst"] as const) {
      const nets = rule[`${side}_net`] ?? [];
      const ports = rule[`${side}_ports`] ?? [];
      const ipSets = [...(rule[`${side}_ip_set_ids`] ?? []), ...(rule[`${side}_named_port_ip_set_ids`] ?? [])];
      for (const id of ipSets) units += (RULE_COST + MATCH_COST) * shardsOf(id);
      units += ports.length + nets.length + MATCH_COST * (ipSets.length + Math.min(nets.length, MAX_INLINE_NETS));
      if (nets.length > MAX_INLINE_NETS) sets.add(nets.join());
      if (ports.length > 1) sets.add(ports.map(({ first, last }) => `${first}-${last}`).join());
    }
  }
  return { units, sets };
}
