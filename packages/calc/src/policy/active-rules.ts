import { assert } from "@bulrush/base";
import {
  type HostEndpoint,
  type Policy,
  type PolicyKey,
  type ProfileRules,
  type Rule,
  sameValue,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { parseSelector } from "@bulrush/selector";
import { forEachIn, withElement, withoutElement } from "../labels/bag.ts";
import { LabelIndex } from "../labels/label-index.ts";
import type { LabelKeys, LabelSet } from "../labels/label-set.ts";
import type { ProfileLabels } from "../labels/profile-labels.ts";
import { identifyRules, policySeed, profileSeed } from "../rules/rule-ids.ts";
import { scanRule } from "../rules/scan-rule.ts";
import type { SpecCache } from "../rules/spec-cache.ts";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { IpSetRegistry } from "../sets/ip-set-registry.ts";
import { isStaged } from "../state/id-text.ts";
import {
  type EndpointKey,
  LocalEndpoint,
  PolicyGroup,
  PolicyState,
  ProfileState,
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

/** Fail-closed rules for a profile that does not exist. */
const MISSING_PROFILE: ProfileRules = { inbound_rules: [{ action: "deny" }], outbound_rules: [{ action: "deny" }] };

/**
 * Tracks the active policies and profiles, which apply to at least one local endpoint. Policies with the same selector
 * are matched as a group.
 *
 * Activation is deferred until `flush`, so a policy stays active if it loses its last endpoint and gains another
 * between flushes.
 *
 * Invariant: after a flush, the sequencer has the current rules of exactly the needed policies and referenced profiles,
 * and the IP sets of those rules are retained.
 */
export class ActiveRules {
  readonly #keys: LabelKeys;
  readonly #cache: SpecCache;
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
    cache: SpecCache,
    sets: IpSetRegistry,
    sequencer: EventSequencer,
    listener: PlacementListener,
  ) {
    this.#keys = keys;
    this.#cache = cache;
    this.#sets = sets;
    this.#sequencer = sequencer;
    this.#listener = listener;
    this.#index = new LabelIndex(
      {
        onMatchStarted: (group, endpoint) => {
          if (group.matchCount === 1) this.#markPoliciesDirty(group);
          listener.onEndpointDirty(endpoint);
        },
        onMatchStopped: (group, endpoint) => {
          if (group.matchCount === 0) this.#markPoliciesDirty(group);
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
    const group = selectorUnchanged ? oldGroup : value && this.#groupOf(value.selector ?? "");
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
    for (const policy of this.#dirtyPolicies) if (policy.isNeeded) this.#activatePolicy(policy);
    for (const profile of this.#dirtyProfiles) if (profile.refCount > 0) this.#activateProfile(profile);
    for (const policy of this.#dirtyPolicies) if (!policy.isNeeded) this.#deactivatePolicy(policy);
    for (const profile of this.#dirtyProfiles) if (profile.refCount === 0) this.#deactivateProfile(profile);
    this.#dirtyPolicies.clear();
    this.#dirtyProfiles.clear();
  }

  #markPoliciesDirty(group: PolicyGroup): void {
    forEachIn(group.policies, (policy) => this.#dirtyPolicies.add(policy));
  }

  #groupOf(selectorText: string): PolicyGroup {
    // Bypass the selector cache because most policy selectors are unique.
    const selector = parseSelector(selectorText);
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

  #activatePolicy(policy: PolicyState): void {
    const { value } = policy;
    if (value === undefined) return;
    const selector = policy.group?.text ?? "";
    const { sentValue, sentSelector } = policy;
    policy.sentValue = value;
    policy.sentSelector = selector;
    if (sentValue !== undefined && sentSelector === selector && sameContent(sentValue, value)) return;
    const tier = policy.tier;
    const used = new Set<string>();
    const inbound = this.#scan(value.inbound_rules, policySeed("in", tier, policy.id), used);
    const outbound = this.#scan(value.outbound_rules, policySeed("out", tier, policy.id), used);
    this.#sequencer.policies.update(policy.text, {
      msg: "ActivePolicyUpdate",
      id: policy.id,
      policy: {
        inbound_rules: inbound,
        outbound_rules: outbound,
        untracked: value.untracked ?? false,
        pre_dnat: value.pre_dnat ?? false,
        namespace: value.namespace ?? policy.id.namespace,
        tier,
        original_selector: selector,
        perf_hints: value.performance_hints ?? [],
      },
    });
    for (const id of policy.sentSets) this.#sets.release(id);
    policy.sentSets = [...used];
  }

  #deactivatePolicy(policy: PolicyState): void {
    if (policy.value === undefined) this.#policies.delete(policy.text);
    if (policy.sentValue === undefined) return;
    this.#sequencer.policies.remove(policy.text, { msg: "ActivePolicyRemove", id: policy.id });
    for (const id of policy.sentSets) this.#sets.release(id);
    policy.sentSets = [];
    policy.sentValue = undefined;
  }

  #activateProfile(profile: ProfileState): void {
    const { name } = profile;
    const rules = this.#profileRules.get(name) ?? MISSING_PROFILE;
    if (profile.active && sameValue(profile.sentRules, rules)) return;
    const used = new Set<string>();
    const inbound = this.#scan(rules.inbound_rules, profileSeed("in", name), used);
    const outbound = this.#scan(rules.outbound_rules, profileSeed("out", name), used);
    this.#sequencer.profiles.update(name, {
      msg: "ActiveProfileUpdate",
      id: name,
      profile: { inbound_rules: inbound, outbound_rules: outbound },
    });
    for (const id of profile.sentSets) this.#sets.release(id);
    profile.sentSets = [...used];
    profile.sentRules = rules;
    profile.active = true;
  }

  #deactivateProfile(profile: ProfileState): void {
    this.#profiles.delete(profile.name);
    if (!profile.active) return;
    this.#sequencer.profiles.remove(profile.name, { msg: "ActiveProfileRemove", id: profile.name });
    for (const id of profile.sentSets) this.#sets.release(id);
    profile.sentSets = [];
    profile.sentRules = undefined;
    profile.active = false;
  }

  /** Converts rules to dataplane rules. Retains each IP set once per policy or profile and adds its ID to `used`. */
  #scan(rules: readonly Rule[] | undefined, seed: string, used: Set<string>): DataplaneRule[] {
    const out: Omit<DataplaneRule, "rule_id">[] = [];
    for (const rule of rules ?? []) {
      const scanned = scanRule(rule, this.#cache);
      for (const spec of scanned.sets) {
        if (used.has(spec.id)) continue;
        used.add(spec.id);
        this.#sets.retain(spec);
      }
      out.push(scanned.rule);
    }
    return identifyRules(seed, out);
  }
}

/** Deduplicates profile names, without allocating a Set for the common case of a single profile. */
function distinct(names: readonly string[] | undefined): Iterable<string> {
  return names === undefined || names.length < 2 ? (names ?? []) : new Set(names);
}

function isEmpty(rules: ProfileRules): boolean {
  return (rules.inbound_rules ?? []).length === 0 && (rules.outbound_rules ?? []).length === 0;
}
