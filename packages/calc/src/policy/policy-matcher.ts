import { namespaceTerm } from "@bulrush/model";
import { parseSelector, type Selector, tryParseSelector } from "@bulrush/selector";
import { bagSize, forEachIn, withElement, withoutElement } from "../labels/bag.ts";
import { LabelIndex } from "../labels/label-index.ts";
import type { LabelSet } from "../labels/label-set.ts";
import type { ProfileLabelIndex } from "../labels/profile-labels.ts";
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
  readonly profiles: ProfileLabelIndex;
  readonly endpoints: ReadonlyMap<string, LocalEndpoint>;
  readonly listener: PlacementListener;
  /** Called when a policy is matched with a different selector, gains its first local endpoint or loses its last. */
  readonly onPolicyDirty: (policy: PolicyState) => void;
  /** The limit on the cost of matching one namespace's policy selectors. See {@link PolicyScope.cost}. */
  readonly maxCost: number;
}

/**
 * Matches policies to local endpoints. The cost of matching is limited per scope: a namespace's enforced policies form
 * one scope, and its staged policies another. Policies of a scope that share a selector are matched as a group.
 *
 * A scope that exceeds the limit is marked as closed, and its selectors are no longer evaluated. Each of its policies
 * then selects the whole namespace, and OverloadGuard rejects it.
 *
 * Invariant: after a flush, a scope is closed exactly if matching all of its selectors would exceed the limit.
 */
export class PolicyMatcher {
  readonly #options: MatcherOptions;
  readonly #index: LabelIndex<LocalEndpoint, PolicyGroup>;
  readonly #scopes = new Map<string, PolicyScope>();
  /**
   * Namespaces whose policy selectors have just exceeded the limit on matching cost. Their policies fail closed after
   * the label index finishes its current update.
   */
  readonly #overflowing = new Set<PolicyScope>();
  /** Namespaces whose policy selectors were too costly to match, and that the next flush must check again. */
  readonly #toRetry = new Set<PolicyScope>();
  #lastGroupId = 0;
  /** Running count of the times that a policy started or stopped selecting a local endpoint. */
  bindingChurn = 0;

  constructor(options: MatcherOptions) {
    this.#options = options;
    this.#index = new LabelIndex(
      (group, endpoint, sign) => this.#onMatch(group, endpoint, sign),
      options.endpoints,
      options.profiles,
    );
  }

  get evaluations(): number {
    return this.#index.evaluations;
  }

  /** Calls `visit` for every local endpoint that matches the selector shared by the policies in `group`. */
  forEachEndpoint(group: PolicyGroup, visit: (endpoint: LocalEndpoint) => void): void {
    this.#index.forEachMatch(group, visit);
  }

  /** Recomputes which policies select a new or changed endpoint. Stops tracking a deleted endpoint. */
  onEndpointChanged(endpoint: LocalEndpoint, labels: LabelSet): void {
    if (endpoint.value === undefined) this.#index.removeItem(endpoint);
    else this.#index.setItem(endpoint, labels, endpoint.value.profile_ids ?? []);
    this.#afterEndpoint(endpoint);
  }

  /** Reevaluates the local endpoints that inherit labels from the changed profile. */
  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name, (endpoint) => this.#afterEndpoint(endpoint));
  }

  /** Recomputes which endpoints a policy selects after its selector changes. Stops tracking a deleted policy. */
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
   * Retries selector matching for namespaces whose policies failed closed because their selectors were too costly to
   * match. Normal matching resumes if the cost is now within the limit.
   */
  flush(): void {
    for (const scope of this.#toRetry) {
      const policies = policiesOf(scope.groups.values());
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
      // Check the namespace again on the next flush. Its selector matching cost may exceed the limit only briefly,
      // because the label index adds new matches before it removes old ones.
      this.#toRetry.add(scope);
      for (const policy of policiesOf(scope.groups.values()))
        this.#move(policy, this.#groupOf(scope, selectorOf(policy, scope)));
    }
  }

  #groupOf(scope: PolicyScope, selector: Selector): PolicyGroup {
    let group = scope.groups.get(selector.text);
    if (group === undefined) {
      group = new PolicyGroup(++this.#lastGroupId, scope, selector);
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

export function policiesOf(groups: Iterable<PolicyGroup>): PolicyState[] {
  const policies: PolicyState[] = [];
  for (const group of groups) forEachIn(group.policies, (policy) => policies.push(policy));
  return policies;
}

/**
 * Returns a policy's parsed selector. If the selector is invalid, or the namespace's selectors are too costly to match,
 * returns a selector for the whole namespace (all endpoints for a global policy). Records parse errors on the policy.
 */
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
