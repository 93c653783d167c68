import { namespaceTerm } from "@bulrush/model";
import { parseSelector, type Selector, tryParseSelector } from "@bulrush/selector";
import { bagSize, forEachIn, withElement, withoutElement } from "../labels/bag.ts";
import { LabelIndex } from "../labels/label-index.ts";
import type { LabelKeys, LabelSet } from "../labels/label-set.ts";
import type { ProfileLabels } from "../labels/profile-labels.ts";
import { isStaged } from "../state/id-text.ts";
import { type LocalEndpoint, PolicyGroup, type PolicyScope, type PolicyState } from "./policy-state.ts";

/** Notified of changes that affect the policy lists of local endpoints. */
export interface PlacementListener {
  /** Called when an endpoint is added, changed or removed, or when its matching policies change. */
  onEndpointDirty(endpoint: LocalEndpoint): void;
  /**
   * Called when a policy joins or leaves a group of policies with the same selector, or when its tier, order, types or
   * flags change.
   */
  onGroupDirty(group: PolicyGroup): void;
}

interface MatcherOptions {
  readonly keys: LabelKeys;
  readonly profiles: ProfileLabels;
  readonly endpoints: ReadonlyMap<string, LocalEndpoint>;
  readonly listener: PlacementListener;
  /** Called when a policy changes its group, gains its first endpoint or loses its last. */
  readonly onPolicyDirty: (policy: PolicyState) => void;
  /** The limit on {@link PolicyScope.cost} for a namespace. */
  readonly maxCost: number;
}

/**
 * Matches policies to local endpoints. Policies of one scope that have the same selector are matched as a group.
 *
 * Matching stops as soon as a scope exceeds its limit. The scope is then closed: each of its policies selects the whole
 * namespace, and NamespaceBudget rejects it.
 *
 * Invariant: after a flush, a scope is closed exactly if matching all of its selectors would exceed the limit.
 */
export class PolicyMatcher {
  readonly #options: MatcherOptions;
  readonly #index: LabelIndex<LocalEndpoint, PolicyGroup>;
  readonly #scopes = new Map<string, PolicyScope>();
  /** Scopes that just exceeded `maxCost`. They are closed after the label index finishes its match callbacks. */
  readonly #overflowing = new Set<PolicyScope>();
  /** Closed scopes whose matching cost may have dropped to `maxCost` or less. The next `flush` retries them. */
  readonly #toRetry = new Set<PolicyScope>();
  #lastGroupId = 0;
  /** The total number of policy and endpoint pairs that were ever added or removed. */
  bindingChurn = 0;

  constructor(options: MatcherOptions) {
    this.#options = options;
    this.#index = new LabelIndex(
      {
        onMatchStarted: (group, endpoint) => this.#onMatch(group, endpoint, 1),
        onMatchStopped: (group, endpoint) => this.#onMatch(group, endpoint, -1),
      },
      options.endpoints,
      options.profiles,
    );
  }

  get evaluations(): number {
    return this.#index.evaluations;
  }

  forEachEndpoint(group: PolicyGroup, visit: (endpoint: LocalEndpoint) => void): void {
    this.#index.forEachMatch(group, visit);
  }

  /** Matches a new or changed endpoint, or removes one that has no value. */
  onEndpointChanged(endpoint: LocalEndpoint, labels: LabelSet): void {
    if (endpoint.value === undefined) this.#index.removeItem(endpoint);
    else this.#index.setItem(endpoint, labels, endpoint.value.profile_ids ?? []);
    this.#afterEndpoint(endpoint);
  }

  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name, (endpoint) => this.#afterEndpoint(endpoint));
  }

  /** Matches a policy whose selector is new or changed, or removes one that has no value. */
  onSelectorChanged(policy: PolicyState): void {
    const { namespace } = policy.id;
    const key = namespace !== "" && isStaged(policy.id) ? `${namespace}/staged` : namespace;
    const scope = this.#scopes.get(key) ?? { namespace, groups: new Map(), cost: 0, isClosed: false };
    this.#move(policy, policy.value && this.#groupOf(scope, selectorOf(policy, scope)));
    if (scope.groups.size === 0) this.#scopes.delete(key);
    else this.#scopes.set(key, scope);
    if (scope.isClosed) this.#toRetry.add(scope);
    this.#closeOverflowing();
  }

  /**
   * Retries selector matching for changed namespaces that exceeded `maxCost`. A scope that still exceeds the limit is
   * closed again, so its policies stay rejected.
   */
  flush(): void {
    for (const scope of this.#toRetry) {
      const policies = policiesOf(scope);
      for (const policy of policies) this.#move(policy, undefined);
      scope.isClosed = false;
      for (const policy of policies) {
        this.#move(policy, this.#groupOf(scope, selectorOf(policy, scope)));
        this.#closeOverflowing();
      }
    }
    this.#toRetry.clear();
  }

  #onMatch(group: PolicyGroup, endpoint: LocalEndpoint, sign: 1 | -1): void {
    if (group.matchCount === (sign > 0 ? 1 : 0)) forEachIn(group.policies, this.#options.onPolicyDirty);
    this.bindingChurn += bagSize(group.policies);
    this.#charge(group.scope, sign);
    this.#options.listener.onEndpointDirty(endpoint);
  }

  #charge(scope: PolicyScope, amount: number): void {
    scope.cost += amount;
    if (scope.isClosed) this.#toRetry.add(scope);
    else if (scope.cost > this.#options.maxCost && scope.namespace !== "") this.#overflowing.add(scope);
  }

  #afterEndpoint(endpoint: LocalEndpoint): void {
    for (const { scope } of endpoint.matches) if (scope.isClosed) this.#toRetry.add(scope);
    this.#closeOverflowing();
  }

  #closeOverflowing(): void {
    for (const scope of this.#overflowing) {
      this.#overflowing.delete(scope);
      scope.isClosed = true;
      // The excess may be temporary, because new matches are reported before old ones end.
      this.#toRetry.add(scope);
      for (const policy of policiesOf(scope)) this.#move(policy, this.#groupOf(scope, selectorOf(policy, scope)));
    }
  }

  #groupOf(scope: PolicyScope, selector: Selector): PolicyGroup {
    let group = scope.groups.get(selector.text);
    if (group === undefined) {
      group = new PolicyGroup(++this.#lastGroupId, scope, selector, this.#options.keys);
      scope.groups.set(group.text, group);
      this.#charge(scope, group.extraTerms);
      this.#index.addSelector(group);
    }
    return group;
  }

  #move(policy: PolicyState, group: PolicyGroup | undefined): void {
    const { listener, onPolicyDirty } = this.#options;
    const old = policy.group;
    if (group === old) return;
    policy.group = group;
    onPolicyDirty(policy);
    if (group !== undefined) {
      group.policies = withElement(group.policies, policy);
      listener.onGroupDirty(group);
    }
    if (old === undefined) return;
    old.policies = withoutElement(old.policies, policy);
    listener.onGroupDirty(old);
    if (old.policies !== undefined) return;
    old.scope.groups.delete(old.text);
    this.#charge(old.scope, -old.extraTerms);
    this.#index.removeSelector(old);
  }
}

function policiesOf(scope: PolicyScope): PolicyState[] {
  const policies: PolicyState[] = [];
  for (const group of scope.groups.values()) forEachIn(group.policies, (policy) => policies.push(policy));
  return policies;
}

/** Returns the selector to match. An invalid selector is recorded, and selects every endpoint in the policy's scope. */
function selectorOf(policy: PolicyState, { namespace, isClosed }: PolicyScope): Selector {
  if (!isClosed) {
    // Bypass the selector cache because most policy selectors are unique.
    const result = tryParseSelector(policy.value?.selector ?? "");
    const error = result.ok ? undefined : result.error.message;
    if (error !== policy.selectorError) policy.sentSelector = "";
    policy.selectorError = error;
    if (result.ok) return result.selector;
  }
  return parseSelector(namespace && namespaceTerm(namespace));
}
