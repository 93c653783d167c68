import { assert, messageOf } from "@bulrush/base";
import {
  type HostEndpoint,
  type Policy,
  type PolicyKey,
  type ProfileRules,
  sameValue,
  type WorkloadEndpoint,
} from "@bulrush/model";
import { parseSelector, type Selector, tryParseSelector } from "@bulrush/selector";
import { bagSize, forEachIn, withElement, withoutElement } from "../labels/bag.ts";
import { LabelIndex } from "../labels/label-index.ts";
import type { LabelKeys, LabelSet } from "../labels/label-set.ts";
import type { ProfileLabels } from "../labels/profile-labels.ts";
import { type CompiledRules, compileRules, DENY_ALL, type RuleLists } from "../rules/compile-rules.ts";
import { policySeed, profileSeed } from "../rules/rule-ids.ts";
import { SpecCache } from "../rules/spec-cache.ts";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { IpSetRegistry } from "../sets/ip-set-registry.ts";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";
import type { ServiceIndex } from "../sets/service-index.ts";
import { isStaged } from "../state/id-text.ts";
import type { NamespaceBudget } from "./namespace-budget.ts";
import {
  type EndpointKey,
  LocalEndpoint,
  PolicyGroup,
  PolicyState,
  ProfileState,
  type Rejection,
  sameContent,
  samePlacement,
} from "./policy-state.ts";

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

/** Empty rule lists that all profiles without rules share, to save memory. */
const NO_RULES: ProfileRules = { inbound_rules: [], outbound_rules: [] };

/**
 * Tracks the active policies and profiles, which apply to at least one local endpoint. Policies with the same selector
 * are matched as a group.
 *
 * Activation is deferred until `flush`, so a policy stays active if it loses its last endpoint and gains another
 * between flushes.
 *
 * A policy that cannot be compiled, or that exceeds its namespace's budget, denies all traffic of its endpoints.
 *
 * Invariant: after a flush, the sequencer has the current rules of exactly the needed policies and referenced profiles,
 * and the IP sets of those rules are retained.
 */
export class ActiveRules {
  readonly #keys: LabelKeys;
  readonly #cache = new SpecCache();
  readonly #services: ServiceIndex;
  readonly #createBudget: ((namespace: string) => NamespaceBudget) | undefined;
  readonly #budgets = new Map<string, NamespaceBudget>();
  #bindingChurn = 0;
  readonly #selectorErrors = new Map<PolicyState, string>();
  readonly #rejections = new Map<PolicyState | ProfileState, Rejection>();
  readonly #sets: IpSetRegistry;
  readonly #sequencer: EventSequencer;
  readonly #listener: PlacementListener;
  readonly #index: LabelIndex<LocalEndpoint, PolicyGroup>;
  readonly #endpoints = new Map<string, LocalEndpoint>();
  readonly #policies = new Map<string, PolicyState>();
  readonly #profileRules = new Map<string, ProfileRules>();
  readonly #profiles = new Map<string, ProfileState>();
  readonly #groups = new Map<string, PolicyGroup>();
  #lastGroupId = 0;
  readonly #dirtyPolicies = new Set<PolicyState>();
  readonly #dirtyProfiles = new Set<ProfileState>();

  constructor(
    keys: LabelKeys,
    profiles: ProfileLabels,
    services: ServiceIndex,
    sets: IpSetRegistry,
    sequencer: EventSequencer,
    listener: PlacementListener,
    createBudget: ((namespace: string) => NamespaceBudget) | undefined,
  ) {
    this.#keys = keys;
    this.#services = services;
    this.#createBudget = createBudget;
    this.#sets = sets;
    this.#sequencer = sequencer;
    this.#listener = listener;
    this.#index = new LabelIndex(
      {
        onMatchStarted: (group, endpoint) => {
          if (group.matchCount === 1) this.#markPoliciesDirty(group);
          this.#bindingChurn += bagSize(group.policies);
          listener.onEndpointDirty(endpoint);
        },
        onMatchStopped: (group, endpoint) => {
          if (group.matchCount === 0) this.#markPoliciesDirty(group);
          this.#bindingChurn += bagSize(group.policies);
          listener.onEndpointDirty(endpoint);
        },
      },
      this.#endpoints,
      profiles,
    );
  }

  get endpoints(): Iterable<LocalEndpoint> {
    return this.#endpoints.values();
  }

  get endpointCount(): number {
    return this.#endpoints.size;
  }

  get rejections(): Iterable<Rejection> {
    return this.#rejections.values();
  }

  get evaluations(): number {
    return this.#index.evaluations;
  }

  /** Returns the sorted names of profiles that local endpoints reference but that do not exist. */
  missingProfiles(): string[] {
    const out: string[] = [];
    for (const profile of this.#profiles.values())
      if (profile.refCount > 0 && !this.#profileRules.has(profile.name)) out.push(profile.name);
    return out.sort();
  }

  /** Calls `visit` for every local endpoint that matches the selector shared by the policies in `group`. */
  forEachEndpoint(group: PolicyGroup, visit: (endpoint: LocalEndpoint) => void): void {
    this.#index.forEachMatch(group, visit);
  }

  /** Sets a local endpoint, or removes it if `value` is `undefined`. `labels` must be the label set of `value`. */
  setEndpoint(
    path: string,
    key: EndpointKey,
    value: WorkloadEndpoint | HostEndpoint | undefined,
    labels: LabelSet,
  ): void {
    let endpoint = this.#endpoints.get(path);
    const old = endpoint?.value;
    if (value === undefined) {
      if (endpoint === undefined) return;
      this.#endpoints.delete(path);
      endpoint.value = undefined;
    } else {
      if (old !== undefined && sameValue(old, value)) return;
      if (endpoint === undefined) this.#endpoints.set(path, (endpoint = new LocalEndpoint(path, key)));
      endpoint.value = value;
    }
    // Add the new profile references first, so that an unchanged profile's count never drops to zero.
    for (const name of distinct(value?.profile_ids)) this.#useProfile(name, 1);
    for (const name of distinct(old?.profile_ids)) this.#useProfile(name, -1);
    if (value === undefined) this.#index.removeItem(endpoint);
    else this.#index.setItem(endpoint, labels, value.profile_ids ?? []);
    this.#listener.onEndpointDirty(endpoint);
  }

  setPolicy(key: PolicyKey, text: string, input: Policy | undefined): void {
    // A staged policy with the Delete action is treated as absent. Enforced policies ignore `staged_action`.
    const value = input?.staged_action === "Delete" && isStaged(key) ? undefined : input;
    let policy = this.#policies.get(text);
    if (policy === undefined) {
      if (value === undefined) return;
      this.#policies.set(text, (policy = new PolicyState(key)));
    }
    const { value: old, group: oldGroup } = policy;
    if (old === undefined && value === undefined) return;
    if (old !== undefined && value !== undefined && sameValue(old, value)) return;
    policy.value = value;
    const selectorUnchanged = value !== undefined && old !== undefined && value.selector === old.selector;
    if (!selectorUnchanged && this.#selectorErrors.delete(policy)) policy.sentSelector = "";
    const group = selectorUnchanged ? oldGroup : value && this.#groupOf(this.#parseSelector(policy));
    policy.group = group;
    if (group !== oldGroup) {
      if (group !== undefined) group.policies = withElement(group.policies, policy);
      if (oldGroup !== undefined) oldGroup.policies = withoutElement(oldGroup.policies, policy);
      if (group !== undefined) this.#listener.onGroupDirty(group);
      if (oldGroup !== undefined) this.#leaveGroup(oldGroup);
    } else if (group !== undefined && old !== undefined && value !== undefined && !samePlacement(old, value))
      this.#listener.onGroupDirty(group);
    // An inactive policy is marked dirty later, when it first matches a local endpoint.
    if (value === undefined || policy.isNeeded || policy.sentValue !== undefined) this.#dirtyPolicies.add(policy);
  }

  setProfileRules(name: string, input: ProfileRules | undefined): void {
    const rules = input !== undefined && isEmpty(input) ? NO_RULES : input;
    if (sameValue(this.#profileRules.get(name), rules)) return;
    if (rules === undefined) this.#profileRules.delete(name);
    else this.#profileRules.set(name, rules);
    const profile = this.#profiles.get(name);
    if (profile !== undefined) this.#dirtyProfiles.add(profile);
  }

  /** Reevaluates the local endpoints that inherit labels from the changed profile. */
  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name);
  }

  /**
   * Queues updates for active policies and profiles, and removals for inactive ones. IP sets are flushed separately.
   */
  flush(): void {
    this.#invalidateServices(this.#services.review());
    const changed = new Map<PolicyState, CompiledRules | undefined>();
    for (const policy of this.#dirtyPolicies) {
      if (policy.isNeeded && this.#takeChange(policy)) {
        const compiled = this.#compilePolicy(policy);
        policy.sets = compiled.sets;
        changed.set(policy, compiled);
      }
      this.#budgetOf(policy.id.namespace)?.onPolicyChanged(policy);
    }
    this.#reviewBudgets((policy) => changed.set(policy, changed.get(policy)));
    for (const [policy, compiled] of changed) this.#sendPolicy(policy, compiled);
    for (const profile of this.#dirtyProfiles) if (profile.refCount > 0) this.#activateProfile(profile);
    for (const policy of this.#dirtyPolicies) if (!policy.isNeeded) this.#deactivatePolicy(policy);
    for (const profile of this.#dirtyProfiles) if (profile.refCount === 0) this.#deactivateProfile(profile);
    this.#dirtyPolicies.clear();
    this.#dirtyProfiles.clear();
  }

  #markPoliciesDirty(group: PolicyGroup): void {
    forEachIn(group.policies, (policy) => this.#dirtyPolicies.add(policy));
  }

  #budgetOf(namespace: string): NamespaceBudget | undefined {
    if (namespace === "" || this.#createBudget === undefined) return undefined;
    let budget = this.#budgets.get(namespace);
    if (budget === undefined) this.#budgets.set(namespace, (budget = this.#createBudget(namespace)));
    return budget;
  }

  #reviewBudgets(onChanged: (policy: PolicyState) => void): void {
    const decide = (policy: PolicyState, exceeded: string | undefined): void => {
      if (policy.exceeded === exceeded) return;
      policy.exceeded = exceeded;
      if (policy.group !== undefined) this.#listener.onGroupDirty(policy.group);
      onChanged(policy);
    };
    for (const [namespace, budget] of this.#budgets) {
      budget.review(this.#bindingChurn, decide);
      if (budget.isEmpty) this.#budgets.delete(namespace);
    }
  }

  /** Forces the policies and profiles that use one of the services to be compiled again. */
  #invalidateServices(services: ReadonlySet<string>): void {
    if (services.size === 0) return;
    const isAffected = (spec: IpSetSpec): boolean => spec.kind === "service" && services.has(spec.service);
    for (const policy of this.#policies.values().filter(({ sets }) => sets.some(isAffected))) {
      policy.sentSelector = "";
      this.#dirtyPolicies.add(policy);
    }
    for (const profile of this.#profiles.values().filter(({ sentSets }) => sentSets.some(isAffected))) {
      profile.sentRules = undefined;
      this.#dirtyProfiles.add(profile);
    }
  }

  /**
   * Parses a policy's selector. If it is invalid, records the error and returns a selector that matches every endpoint
   * in the policy's scope.
   */
  #parseSelector(policy: PolicyState): Selector {
    // Bypass the selector cache because most policy selectors are unique.
    const result = tryParseSelector(policy.value?.selector ?? "");
    if (result.ok) return result.selector;
    this.#selectorErrors.set(policy, result.error.message);
    policy.sentSelector = "";
    const { namespace } = policy.id;
    return parseSelector(namespace && `projectcalico.org/namespace == "${namespace}"`);
  }

  #groupOf(selector: Selector): PolicyGroup {
    let group = this.#groups.get(selector.text);
    if (group === undefined) {
      group = new PolicyGroup(++this.#lastGroupId, selector, this.#keys);
      this.#groups.set(group.text, group);
      this.#index.addSelector(group);
    }
    return group;
  }

  #leaveGroup(group: PolicyGroup): void {
    this.#listener.onGroupDirty(group);
    if (group.policies !== undefined) return;
    this.#groups.delete(group.text);
    this.#index.removeSelector(group);
  }

  #useProfile(name: string, change: 1 | -1): void {
    let profile = this.#profiles.get(name);
    if (profile === undefined) this.#profiles.set(name, (profile = new ProfileState(name)));
    profile.refCount += change;
    assert(profile.refCount >= 0, () => `Profile ${name} has a negative reference count`);
    this.#dirtyProfiles.add(profile);
  }

  /** Marks a policy's current version as sent. Returns whether its message differs from the previous version's. */
  #takeChange(policy: PolicyState): boolean {
    const { value, sentValue, sentSelector } = policy;
    policy.sentValue = value;
    policy.sentSelector = policy.group?.text ?? "";
    return !(value && sentValue && sentSelector === policy.sentSelector && sameContent(sentValue, value));
  }

  #compilePolicy(policy: PolicyState, problem = this.#selectorErrors.get(policy)): CompiledRules {
    return this.#compile(policy.value ?? {}, (direction) => policySeed(direction, policy.tier, policy.id), problem);
  }

  /** Compiles rules. Substitutes deny-all rules if `problem` is given or the compiler throws. */
  #compile(lists: Partial<RuleLists>, seedOf: (direction: "in" | "out") => string, problem?: string): CompiledRules {
    const { oversized } = this.#services;
    if (problem !== undefined) return { ...compileRules(DENY_ALL, seedOf, this.#cache, oversized), problem };
    try {
      return compileRules(lists, seedOf, this.#cache, oversized);
    } catch (error) {
      return this.#compile(lists, seedOf, messageOf(error));
    }
  }

  #sendPolicy(policy: PolicyState, precompiled: CompiledRules | undefined): void {
    const { value, tier, exceeded, sentSelector: selector } = policy;
    if (value === undefined) return;
    const compiled =
      exceeded === undefined
        ? (precompiled ?? this.#compilePolicy(policy))
        : this.#compilePolicy(
            policy,
            `The policies of namespace ${policy.id.namespace} exceed ${exceeded} on this node`,
          );
    this.#sequencer.policies.update(policy.text, {
      msg: "ActivePolicyUpdate",
      id: policy.id,
      policy: {
        inbound_rules: compiled.rules.inbound_rules,
        outbound_rules: compiled.rules.outbound_rules,
        untracked: value.untracked ?? false,
        pre_dnat: value.pre_dnat ?? false,
        namespace: value.namespace ?? policy.id.namespace,
        tier,
        original_selector: selector,
        perf_hints: value.performance_hints ?? [],
      },
    });
    this.#commit(policy, compiled);
  }

  #deactivatePolicy(policy: PolicyState): void {
    if (policy.value === undefined) this.#policies.delete(policy.text);
    if (policy.sentValue === undefined) return;
    this.#sequencer.policies.remove(policy.text, { msg: "ActivePolicyRemove", id: policy.id });
    this.#commit(policy, undefined);
    policy.sets = policy.sentSets;
    policy.sentValue = undefined;
  }

  #activateProfile(profile: ProfileState): void {
    const { name } = profile;
    const rules = this.#profileRules.get(name) ?? DENY_ALL;
    if (profile.active && sameValue(profile.sentRules, rules)) return;
    const compiled = this.#compile(rules, (direction) => profileSeed(direction, name));
    this.#sequencer.profiles.update(name, {
      msg: "ActiveProfileUpdate",
      id: name,
      profile: compiled.rules,
    });
    this.#commit(profile, compiled);
    profile.sentRules = rules;
    profile.active = true;
  }

  #deactivateProfile(profile: ProfileState): void {
    this.#profiles.delete(profile.name);
    if (!profile.active) return;
    this.#sequencer.profiles.remove(profile.name, { msg: "ActiveProfileRemove", id: profile.name });
    this.#commit(profile, undefined);
    profile.sentRules = undefined;
    profile.active = false;
  }

  /**
   * Records which IP sets a policy or profile uses and any reason why its rules were rejected. Called after the rules
   * are sent to the dataplane. If `compiled` is undefined, the rules were removed and the records are cleared.
   */
  #commit(owner: PolicyState | ProfileState, compiled: CompiledRules | undefined): void {
    const { sets = [], problem: reason } = compiled ?? {};
    for (const spec of sets) this.#sets.retain(spec);
    for (const { id } of owner.sentSets) this.#sets.release(id);
    owner.sentSets = sets;
    const id = owner instanceof PolicyState ? owner.id : { kind: "Profile", namespace: "", name: owner.name };
    if (reason === undefined) this.#rejections.delete(owner);
    else this.#rejections.set(owner, { ...id, reason });
  }
}

/** Deduplicates profile names, without allocating a Set for the common case of a single profile. */
function distinct(names: readonly string[] | undefined): Iterable<string> {
  return names === undefined || names.length < 2 ? (names ?? []) : new Set(names);
}

function isEmpty(rules: ProfileRules): boolean {
  return (rules.inbound_rules ?? []).length === 0 && (rules.outbound_rules ?? []).length === 0;
}
