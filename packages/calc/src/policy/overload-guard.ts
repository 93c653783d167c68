import { compareStrings } from "@bulrush/base";
import { tryParseSelectorCached } from "@bulrush/selector";
import { excessText, type GuardLimits } from "../graph/config.ts";
import { withoutNamespace } from "../rules/compile-rules.ts";
import { ALL_SELECTOR, type IpSetSpec } from "../sets/ip-set-spec.ts";
import { indexFor, type MemberIndex, type MemberIndexes, type MemberSelector } from "../sets/member-index.ts";
import { isStaged } from "../state/id-text.ts";
import type { Omission, Overload, PolicyState } from "./policy-state.ts";
import { comparePolicies } from "./tier-lists.ts";

/**
 * The number of a namespace's IP sets that may hold an address before it counts, by the owner of the address. Pods have
 * more: see {@link GuardLimits.ownPodCopies}.
 */
const FREE_COPIES = { own: 1, global: 2, otherNamespace: 8 };

/** The number of members that one source adds to the IP sets of a namespace. */
interface SourceUse {
  /** The members in all sets. */
  readonly sum: number;
  /** The most members in one set. */
  readonly largest: number;
  /** The most addresses in one set. A set of named ports can have several members for each. */
  readonly addresses: number;
  /** The members beyond the free copies. */
  readonly excess: number;
}

const UNUSED: SourceUse = { sum: 0, largest: 0, addresses: 0, excess: 0 };

export interface Reviewer {
  /** Returns the IP sets that a policy needs if its allow rules exclude the addresses of the namespace `omitted`. */
  setsWithout(policy: PolicyState, omitted: string): readonly IpSetSpec[];
  /** Receives the reason to reject a policy, if any, and the namespace that its allow rules must exclude, if any. */
  decide(policy: PolicyState, overload: Overload | undefined, omitted: Omission | undefined): void;
}

/**
 * The last guard for one namespace's active policies. It bounds the two products that a budget cannot count in
 * manifests: policies times local pods, and selectors times matching addresses. Policies are admitted in a fixed
 * order, and no IP set is populated before its policy is admitted.
 *
 * If another namespace's addresses cause the overload, allow rules exclude them instead. A tenant that floods this
 * namespace's IP sets therefore blocks only its own traffic.
 */
export class OverloadGuard {
  /** Whether the last review left policies rejected or narrowed that fit again. */
  isRestoring = false;
  readonly #namespace: string;
  readonly #limits: GuardLimits;
  readonly #indexes: MemberIndexes;
  readonly #policies = new Set<PolicyState>();
  /** The policies that are rejected or narrowed in the dataplane. Only they may wait to be restored. */
  #restricted = new Set<PolicyState>();
  #hasUnsentReview = false;
  /** The selectors that the last review measured. They stay indexed, so that their costs stay current. */
  #selectors = new Map<MemberSelector, MemberIndex>();
  /** No cost can cross a limit before the running total of cost changes reaches this value. */
  #reviewAt = 0;
  /** The smallest distance between a cost and its limit in the current review. */
  #slack = 0;
  /** Caches {@link Reviewer.setsWithout}, which is needed after every change while the overload lasts. */
  readonly #narrowed = new Map<PolicyState, { readonly omitted: string; readonly sets: readonly IpSetSpec[] }>();

  constructor(namespace: string, limits: GuardLimits, indexes: MemberIndexes) {
    this.#namespace = namespace;
    this.#limits = limits;
    this.#indexes = indexes;
  }

  get isEmpty(): boolean {
    return this.#policies.size === 0;
  }

  onPolicyChanged(policy: PolicyState): void {
    if (policy.isNeeded) this.#policies.add(policy);
    else for (const policies of [this.#policies, this.#restricted]) policies.delete(policy);
    this.#narrowed.delete(policy);
    this.#reviewAt = 0;
  }

  /**
   * Decides which policies to reject. Does nothing if the previous decisions still hold.
   *
   * @param bindingChurn The total number of (policy, selected endpoint) pairs that were ever added or removed.
   * @param maxRestoredSets The number of IP sets after which the other rejected policies wait for the next review.
   */
  review(bindingChurn: number, maxRestoredSets: number, reviewer: Reviewer): void {
    const { local, members, nodes } = this.#indexes;
    // An address that leaves the largest set takes all of its free copies with it.
    const copies = Math.max(this.#limits.ownPodCopies, this.#limits.otherPodCopies, FREE_COPIES.otherNamespace);
    const churn = (): number => bindingChurn + (members.matchChurn + local.matchChurn + nodes.matchChurn) * copies;
    if (churn() < this.#reviewAt) return;
    const previous = this.#selectors;
    this.#selectors = new Map();
    this.#slack = Infinity;
    const policies = this.#admitBindings(reviewer);
    policies.sort(compareAdmission);
    const full = this.#admitMembers(policies, reviewer);
    // A staged policy must not change what the enforced policies allow.
    const culprit = full.rejected.values().every(isIdle) ? undefined : full.culprit;
    const retried = culprit && this.#admitMembers(policies, reviewer, culprit);
    const isNarrowed = culprit && retried && retried.rejected.values().every(isIdle);
    const { rejected, total } = isNarrowed ? retried : full;
    const omitted = isNarrowed ? { namespace: culprit, count: full.total } : undefined;
    const overload: Overload = { limit: "members", count: total };
    let allowance = maxRestoredSets;
    this.isRestoring = false;
    for (const policy of policies) {
      const isWidened = policy.overload !== undefined || (policy.omitted !== undefined && omitted === undefined);
      const isRestored = isWidened && !rejected.has(policy) && this.#restricted.has(policy);
      if (isRestored && allowance <= 0) this.isRestoring = true;
      else reviewer.decide(policy, rejected.has(policy) ? overload : undefined, omitted);
      if (isRestored) allowance -= policy.sets.length;
    }
    for (const [selector, index] of previous) index.release(selector);
    this.#reviewAt = this.isRestoring ? 0 : churn() + this.#slack;
    this.#hasUnsentReview = true;
  }

  /** Records that the dataplane receives the current decisions. */
  markSent(): void {
    if (!this.#hasUnsentReview) return;
    this.#hasUnsentReview = false;
    this.#restricted = new Set(this.#policies.values().filter(({ overload, omitted }) => overload ?? omitted));
  }

  /** Returns the policies whose bindings fit, starting with those that select the fewest pods. */
  #admitBindings(reviewer: Reviewer): PolicyState[] {
    const byStage = (a: PolicyState, b: PolicyState): number => Number(isStaged(a.id)) - Number(isStaged(b.id));
    const costs = [...this.#policies]
      .sort((a, b) => byStage(a, b) || compareStrings(a.tier, b.tier) || comparePolicies(a, b))
      .map((policy, i, ordered) => {
        const pods = policy.group?.matchCount ?? 0;
        // Consecutive policies with the same selector share kernel rules.
        const isShared = ordered[i - 1]?.group === policy.group && ordered[i - 1]?.tier === policy.tier;
        return { policy, pods, bindings: pods / (isShared ? 8 : 1) };
      })
      .sort((a, b) => byStage(a.policy, b.policy) || a.pods - b.pods);
    const needed = costs.reduce((sum, { bindings }) => sum + bindings, 0);
    let total = 0;
    return costs.flatMap(({ policy, bindings }) => {
      total += bindings;
      const isClosed = policy.group?.scope.isClosed;
      if (!this.#exceeds(total, this.#limits.bindings) && !isClosed) return policy;
      // The pods of a closed scope's policies are not known.
      const count = isClosed ? maxMatchingCost(this.#limits) : needed;
      reviewer.decide(policy, { limit: "bindings", count }, undefined);
      return [];
    });
  }

  /**
   * Returns the policies whose IP sets do not fit, and the other namespace that adds the most members. Only the copies
   * beyond the free ones count toward `total`, so the size of a namespace, a cluster or a blocklist does not matter.
   *
   * @param omitted The namespace that allow rules exclude, if any.
   */
  #admitMembers(
    policies: readonly PolicyState[],
    reviewer: Reviewer,
    omitted?: string,
  ): { rejected: Set<PolicyState>; culprit: string | undefined; total: number } {
    const sources = new Map<string, SourceUse>();
    const admitted = new Set<string>();
    // A scoped stream has no network sets for a named port without a selector, so they must not count for it.
    const unselective = [ALL_SELECTOR.text];
    const narrowed =
      omitted === undefined ? undefined : tryParseSelectorCached(withoutNamespace(ALL_SELECTOR.text, omitted));
    if (narrowed?.ok) unselective.push(narrowed.selector.text);
    let total = 0;
    const fits = (spec: IpSetSpec): boolean => {
      // ServiceIndex limits the size of a Service's sets.
      if (spec.kind === "service" || admitted.has(spec.id)) return true;
      // Do not even match further selectors.
      if (total > this.#limits.members) return false;
      const index = indexFor(this.#indexes, spec);
      const selector = index.retain(spec.selector);
      if (this.#selectors.has(selector)) index.release(selector);
      else this.#selectors.set(selector, index);
      const countsNetworkSets = spec.kind !== "named-port" || !unselective.includes(selector.text);
      for (const [name, costs] of selector.costs) {
        const networkSets = countsNetworkSets ? costs.networkSets : 0;
        const matched = costs.addresses - (countsNetworkSets ? 0 : costs.networkSetAddresses);
        const cost =
          spec.kind === "named-port"
            ? Math.min(costs.ports, spec.names.size * costs.portsPerName) + networkSets
            : costs.addresses;
        const old = sources.get(name) ?? UNUSED;
        const sum = old.sum + cost;
        const largest = Math.max(old.largest, cost);
        const addresses = Math.max(old.addresses, Math.min(cost, matched));
        // Only one copy is free with all of its ports, or a few pods with very many ports would earn millions of members.
        const free = largest + (this.#freeCopies(name) - 1) * addresses;
        const excess = Math.max(0, sum - free);
        sources.set(name, { sum, largest, addresses, excess });
        total += excess - old.excess;
      }
      if (this.#exceeds(total, this.#limits.members)) return false;
      admitted.add(spec.id);
      return true;
    };
    const setsOf = (policy: PolicyState): readonly IpSetSpec[] =>
      omitted === undefined ? policy.sets : this.#setsWithout(policy, omitted, reviewer);
    const rejected = new Set(policies.filter((policy) => !setsOf(policy).every(fits)));
    const [culprit] = [...sources]
      .filter(([name, { excess }]) => excess > 0 && !["", this.#namespace].includes(ownerOf(name)))
      .sort(([a, x], [b, y]) => y.excess - x.excess || compareStrings(a, b));
    return { rejected, culprit: culprit && ownerOf(culprit[0]), total };
  }

  #freeCopies(source: string): number {
    const owner = ownerOf(source);
    if (owner === "") return FREE_COPIES.global;
    const isPods = source === owner;
    if (owner === this.#namespace) return isPods ? this.#limits.ownPodCopies : FREE_COPIES.own;
    return isPods ? this.#limits.otherPodCopies : FREE_COPIES.otherNamespace;
  }

  #exceeds(cost: number, limit: number): boolean {
    // During an overload, any change can alter the order of admission.
    this.#slack = Math.min(this.#slack, Math.max(1, limit - cost));
    return cost > limit;
  }

  #setsWithout(policy: PolicyState, omitted: string, reviewer: Reviewer): readonly IpSetSpec[] {
    let entry = this.#narrowed.get(policy);
    if (entry?.omitted !== omitted)
      this.#narrowed.set(policy, (entry = { omitted, sets: reviewer.setsWithout(policy, omitted) }));
    return entry.sets;
  }
}

/** Far beyond the limit on bindings, even finding out which pods the policies select is too much work. */
export function maxMatchingCost({ bindings }: GuardLimits): number {
  return 2 * bindings;
}

/** Returns the reason why a policy of `namespace` is rejected. */
export function overloadReason(namespace: string, { limit, count }: Overload, limits: GuardLimits): string {
  const subject = `The policies of namespace ${namespace}`;
  if (limit === "bindings")
    return `${subject} select too many pods on this node: ${excessText(count, "pairs of a policy and a pod", limits.bindings, "rules")}`;
  return `${subject} have too many selectors that match the same addresses on this node: ${repeatsText(count, limits)}`;
}

/** Returns the reason why a policy's allow rules leave out a namespace. */
export function omissionReason({ namespace, count }: Omission, limits: GuardLimits): string {
  return `Allow rules omit namespace ${namespace}, which has too many matching addresses: ${repeatsText(count, limits)}`;
}

function repeatsText(count: number, { members }: GuardLimits): string {
  return excessText(count, "repeated addresses", members, "addresses");
}

/** Returns the namespace of a key of {@link MemberSelector.costs}, or "" for cluster-scoped objects. */
function ownerOf(source: string): string {
  return source.split(" ", 1)[0] ?? "";
}

/** Orders the policies that affect traffic first, and then those with fewer IP sets. */
function compareAdmission(a: PolicyState, b: PolicyState): number {
  return Number(isIdle(a)) - Number(isIdle(b)) || a.sets.length - b.sets.length || compareStrings(a.sortKey, b.sortKey);
}

/** Whether a policy is staged, or is active only because of a performance hint. */
function isIdle(policy: PolicyState): boolean {
  return isStaged(policy.id) || policy.group?.matchCount === 0;
}
