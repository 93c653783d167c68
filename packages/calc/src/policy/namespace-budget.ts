import { compareStrings } from "@bulrush/base";
import type { NamespaceLimits } from "../graph/config.ts";
import type { MemberIndex, MemberSelector } from "../sets/member-index.ts";
import { isStaged } from "../state/id-text.ts";
import type { PolicyState } from "./policy-state.ts";
import { comparePolicies } from "./tier-lists.ts";

/**
 * Multipliers for the number of IP set members that are exempt from a namespace's limit. They apply to the address
 * counts of the namespace itself, of global objects and of other namespaces. The exemption grows with the cluster, so
 * that other tenants' objects cannot use up a namespace's limit.
 */
const FREE_COPIES = { own: 1, global: 2, otherNamespaces: 8 };

/**
 * Decides which of a namespace's active policies fit within the per-namespace limits on this node. The limits cover
 * costs that depend on several resources, such as the number of IP set members, so validating each resource separately
 * cannot enforce them.
 *
 * Policies are admitted in a fixed order, so the result depends only on the datastore's contents. Selector matching
 * stops once the limit on IP set members is exceeded, and no IP set is populated before its policy is admitted.
 */
export class NamespaceBudget {
  readonly #namespace: string;
  readonly #limits: NamespaceLimits;
  readonly #members: MemberIndex;
  readonly #policies = new Set<PolicyState>();
  /**
   * The selectors whose cost the last budget check measured, keyed by selector text. They stay in the label index, so
   * that their match counts stay current.
   */
  #selectors = new Map<string, MemberSelector>();
  /**
   * The budget check is skipped until the running total of cost changes reaches this value. Before that, no cost can
   * have crossed a limit.
   */
  #reviewAt = 0;

  constructor(namespace: string, limits: NamespaceLimits, members: MemberIndex) {
    this.#namespace = namespace;
    this.#limits = limits;
    this.#members = members;
  }

  get isEmpty(): boolean {
    return this.#policies.size === 0;
  }

  onPolicyChanged(policy: PolicyState): void {
    if (policy.isNeeded) this.#policies.add(policy);
    else this.#policies.delete(policy);
    this.#reviewAt = 0;
  }

  /**
   * Checks the namespace's policies against its cost limits. Calls `decide` for every policy, with the name of the
   * exceeded limit if there is one. Does nothing if the previous decisions still hold.
   *
   * @param bindingChurn The total number of (policy, selected endpoint) pairs that were ever added or removed.
   */
  review(bindingChurn: number, decide: (policy: PolicyState, exceeded: string | undefined) => void): void {
    const index = this.#members;
    const limits = this.#limits;
    const churn = (): number => bindingChurn + index.matchChurn + index.itemChurn * FREE_COPIES.otherNamespaces;
    if (churn() < this.#reviewAt) return;
    let slack = Infinity;
    const exceeds = (cost: number, limit: number): boolean => {
      slack = Math.min(slack, Math.max(1, Math.abs(cost - limit)));
      return cost > limit;
    };
    const policies = [...this.#policies].sort(compareAdmission);
    const ordered = [...this.#policies].sort((a, b) => compareStrings(a.tier, b.tier) || comparePolicies(a, b));
    const bindings = {
      all: countBindings(ordered),
      enforced: countBindings(ordered.filter(({ id }) => !isStaged(id))),
    };
    const maxMembers = limits.members + this.#freeMembers();
    const selectors = new Map<string, MemberSelector>();
    const sets = new Set<string>();
    let [terms, members] = [0, 0];

    const admit = (policy: PolicyState): string | undefined => {
      if (exceeds(isStaged(policy.id) ? bindings.all : bindings.enforced, limits.bindings))
        return "NamespaceMaxPolicyBindings";
      const added = policy.sets.filter(({ id }) => !sets.has(id));
      if (sets.size + added.length > limits.ipSets) return "NamespaceMaxIPSets";
      // Service IP sets do not count toward the selector and member limits. A Service has at most two IP sets, and
      // ServiceIndex already limits their size.
      const selected = added.filter((spec) => spec.kind !== "service");
      let addedTerms = 0;
      for (const [text, count] of new Map(selected.map(({ selector }) => [selector.text, selector.termCount])))
        if (!selectors.has(text)) addedTerms += count;
      if (terms + addedTerms > limits.selectorTerms) return "NamespaceMaxSelectorTerms";
      for (const spec of selected) {
        if (members > maxMembers) return "NamespaceMaxIPSetMembers";
        let selector = selectors.get(spec.selector.text);
        if (selector === undefined) selectors.set(spec.selector.text, (selector = index.retain(spec.selector)));
        members += spec.kind === "selector" ? selector.addressCost : selector.portCost;
        // Budget rechecks are normally triggered by IP set changes. A rejected policy has no IP sets, so recheck the
        // namespace's budget after every change instead.
        if (exceeds(members, maxMembers)) {
          slack = 1;
          return "NamespaceMaxIPSetMembers";
        }
      }
      terms += addedTerms;
      for (const { id } of added) sets.add(id);
      return undefined;
    };
    for (const policy of policies) decide(policy, admit(policy));
    for (const selector of this.#selectors.values()) index.release(selector);
    this.#selectors = selectors;
    this.#reviewAt = churn() + slack;
  }

  #freeMembers(): number {
    const own = this.#members.costOf(this.#namespace);
    const global = this.#members.costOf("");
    const others = this.#members.totalCost - own - global;
    return own * FREE_COPIES.own + global * FREE_COPIES.global + others * FREE_COPIES.otherNamespaces;
  }
}

/**
 * Counts the endpoints that each policy selects, summed over all policies. A policy with the same selector and tier as
 * the previous policy counts one eighth, because the two share kernel rules.
 */
function countBindings(ordered: readonly PolicyState[]): number {
  let count = 0;
  for (const [i, { group, tier }] of ordered.entries()) {
    const isShared = ordered[i - 1]?.group === group && ordered[i - 1]?.tier === tier;
    count += (group?.matchCount ?? 0) / (isShared ? 8 : 1);
  }
  return count;
}

/** Puts policies that affect no traffic last, and policies with fewer IP sets first. */
function compareAdmission(a: PolicyState, b: PolicyState): number {
  return Number(isIdle(a)) - Number(isIdle(b)) || a.sets.length - b.sets.length || compareStrings(a.sortKey, b.sortKey);
}

/** Whether a policy is staged, or is active only because of a performance hint. */
function isIdle(policy: PolicyState): boolean {
  return isStaged(policy.id) || policy.group?.matchCount === 0;
}
