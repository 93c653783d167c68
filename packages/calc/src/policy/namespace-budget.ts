import { compareStrings } from "@bulrush/base";
import type { NamespaceLimits } from "../graph/config.ts";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";
import type { MemberIndex, MemberSelector } from "../sets/member-index.ts";
import { isStaged } from "../state/id-text.ts";
import type { PolicyState } from "./policy-state.ts";
import { comparePolicies } from "./tier-lists.ts";

/**
 * Each tenant (Kubernetes namespace) gets an allowance of IP set members on top of its limit. These are the members
 * allowed per address of the tenant itself, of cluster-scoped objects and of other tenants. The allowance grows with
 * the cluster, so that one tenant's objects cannot use up another tenant's limit.
 */
const FREE_COPIES = { own: 1, global: 2, otherNamespaces: 8 };

const MEMBER_LIMIT = "NamespaceMaxIPSetMembers";

export interface Reviewer {
  /** Returns the IP sets that a policy needs if its allow rules exclude the addresses of the namespace `omitted`. */
  setsWithout(policy: PolicyState, omitted: string): readonly IpSetSpec[];
  /**
   * Receives the result of a policy's budget check: the name of the exceeded limit, if any, and the peer namespace
   * whose addresses the policy's allow rules must exclude, if any.
   */
  decide(policy: PolicyState, exceeded: string | undefined, omitted: string | undefined): void;
}

/**
 * Decides which of a namespace's active policies fit within the per-namespace limits on this node. The limits cover
 * costs that depend on several resources, such as the number of IP set members, so validating each resource separately
 * cannot enforce them.
 *
 * Policies are admitted in a fixed order, so the result depends only on the datastore's contents. Selector matching
 * stops once the limit on IP set members is exceeded, and no IP set is populated before its policy is admitted.
 *
 * If the IP sets are within the limit only without the addresses of the largest other namespace, allow rules exclude
 * those addresses. A tenant that floods this namespace's IP sets therefore blocks only its own traffic.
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
  /** How much the namespace's policy costs can change after the last budget check before one could cross its limit. */
  #slack = 0;
  /**
   * Caches {@link Reviewer.setsWithout} for each policy. If a tenant's policies exceed their limit on IP set members,
   * the budget check retries with allow rules that exclude the addresses of the largest other tenant. `omitted` is the
   * excluded tenant's namespace. The retry repeats after every change while the full IP sets exceed the limit.
   */
  readonly #narrowed = new Map<PolicyState, { readonly omitted: string; readonly sets: readonly IpSetSpec[] }>();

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
    this.#narrowed.delete(policy);
    this.#reviewAt = 0;
  }

  /**
   * Checks the namespace's policies against its cost limits. Does nothing if the previous decisions still hold.
   *
   * @param bindingChurn The total number of (policy, selected endpoint) pairs that were ever added or removed.
   */
  review(bindingChurn: number, reviewer: Reviewer): void {
    const index = this.#members;
    const churn = (): number => bindingChurn + index.matchChurn + index.itemChurn * FREE_COPIES.otherNamespaces;
    if (churn() < this.#reviewAt) return;
    const previous = this.#selectors;
    this.#selectors = new Map();
    this.#slack = Infinity;
    const policies = [...this.#policies].sort(compareAdmission);
    let exceeded = this.#admit(policies, ({ sets }) => sets);
    let omitted: string | undefined;
    // A staged policy must not change what the enforced policies allow.
    const overflows = policies.some((policy, i) => exceeded[i] === MEMBER_LIMIT && !isIdle(policy));
    const largest = overflows ? index.largestNamespace(this.#namespace) : undefined;
    if (largest !== undefined) {
      const retried = this.#admit(policies, (policy) => this.#setsWithout(policy, largest, reviewer));
      const helps = policies.every(
        (policy, i) => isIdle(policy) || !retried[i] || (retried[i] !== MEMBER_LIMIT && exceeded[i]),
      );
      if (helps) [exceeded, omitted] = [retried, largest];
    }
    for (const [i, policy] of policies.entries()) reviewer.decide(policy, exceeded[i], omitted);
    for (const selector of previous.values()) index.release(selector);
    this.#reviewAt = churn() + this.#slack;
  }

  /** Charges policies to the namespace's budget in order. Returns the name of the limit that each exceeds, if any. */
  #admit(
    policies: readonly PolicyState[],
    setsOf: (policy: PolicyState) => readonly IpSetSpec[],
  ): (string | undefined)[] {
    const limits = this.#limits;
    const ordered = policies.toSorted((a, b) => compareStrings(a.tier, b.tier) || comparePolicies(a, b));
    const bindings = {
      all: countBindings(ordered),
      enforced: countBindings(ordered.filter(({ id }) => !isStaged(id))),
    };
    const maxMembers = limits.members + this.#freeMembers();
    const selectors = new Set<string>();
    const sets = new Set<string>();
    let [terms, members] = [0, 0];

    return policies.map((policy) => {
      if (
        policy.group?.scope.isClosed ||
        this.#exceeds(isStaged(policy.id) ? bindings.all : bindings.enforced, limits.bindings)
      )
        return "NamespaceMaxPolicyBindings";
      const added = setsOf(policy).filter(({ id }) => !sets.has(id));
      if (sets.size + added.length > limits.ipSets) return "NamespaceMaxIPSets";
      // Service IP sets do not count toward the selector and member limits. A Service has at most two IP sets, and
      // ServiceIndex already limits their size.
      const selected = added.filter((spec) => spec.kind !== "service");
      let addedTerms = 0;
      for (const [text, count] of new Map(selected.map(({ selector }) => [selector.text, selector.termCount])))
        if (!selectors.has(text)) addedTerms += count;
      if (terms + addedTerms > limits.selectorTerms) return "NamespaceMaxSelectorTerms";
      for (const spec of selected) {
        if (members > maxMembers) return MEMBER_LIMIT;
        selectors.add(spec.selector.text);
        const selector = this.#selectors.get(spec.selector.text) ?? this.#members.retain(spec.selector);
        this.#selectors.set(selector.text, selector);
        members += spec.kind === "selector" ? selector.addressCost : selector.portCost;
        // Budget rechecks are normally triggered by IP set changes. A rejected policy has no IP sets, so recheck the
        // namespace's budget after every change instead.
        if (this.#exceeds(members, maxMembers)) {
          this.#slack = 1;
          return MEMBER_LIMIT;
        }
      }
      terms += addedTerms;
      for (const { id } of added) sets.add(id);
      return undefined;
    });
  }

  #exceeds(cost: number, limit: number): boolean {
    this.#slack = Math.min(this.#slack, Math.max(1, Math.abs(cost - limit)));
    return cost > limit;
  }

  #setsWithout(policy: PolicyState, omitted: string, reviewer: Reviewer): readonly IpSetSpec[] {
    let entry = this.#narrowed.get(policy);
    if (entry?.omitted !== omitted)
      this.#narrowed.set(policy, (entry = { omitted, sets: reviewer.setsWithout(policy, omitted) }));
    return entry.sets;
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

/**
 * Orders policies for charging to the namespace's budget: policies that affect traffic first, then those with fewer IP
 * sets.
 */
function compareAdmission(a: PolicyState, b: PolicyState): number {
  return Number(isIdle(a)) - Number(isIdle(b)) || a.sets.length - b.sets.length || compareStrings(a.sortKey, b.sortKey);
}

/** Whether a policy is staged, or is active only because of a performance hint. */
function isIdle(policy: PolicyState): boolean {
  return isStaged(policy.id) || policy.group?.matchCount === 0;
}
