import { assert, getOrInsert, messageOf, setOrDelete, weakCache } from "@bulrush/base";
import {
  type HostEndpoint,
  type Policy,
  type PolicyKey,
  NAMESPACE_PROFILE_PREFIX,
  type ProfileRules,
  sameValue,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { GuardLimits } from "../graph/config.ts";
import type { LabelSet } from "../labels/label-set.ts";
import type { ProfileLabelIndex } from "../labels/profile-labels.ts";
import {
  closedRules,
  type CompiledRules,
  compileRules,
  DENY_ALL,
  type LocalEnds,
  type OmittedNamespace,
  NO_LOCAL_ENDS,
  type RuleLists,
} from "../rules/compile-rules.ts";
import { policySeed, profileSeed } from "../rules/rule-ids.ts";
import { SpecCache } from "../rules/spec-cache.ts";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { IpSetRegistry } from "../sets/ip-set-registry.ts";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";
import type { MemberIndexes } from "../sets/member-index.ts";
import type { ServiceIndex } from "../sets/service-index.ts";
import type { SetDomains } from "../sets/set-domains.ts";
import { isStaged, policyIdText } from "../state/id-text.ts";
import { maxMatchingCost, omissionReason, OverloadGuard, overloadReason, type Reviewer } from "./overload-guard.ts";
import { type PlacementListener, PolicyMatcher } from "./policy-matcher.ts";
import {
  type EndpointKey,
  LocalEndpoint,
  PolicyState,
  ProfileState,
  type Rejection,
  sameContent,
  samePlacement,
  seesForwarded,
} from "./policy-state.ts";

interface GuardOptions {
  readonly limits: GuardLimits;
  readonly indexes: MemberIndexes;
}

interface Restriction {
  /** If set, the reason why the rules of the policy or profile are replaced with rules that allow nothing. */
  readonly problem?: string | undefined;
  /** A namespace whose addresses are left out of allow rules, to stay within the limit on IP set members. */
  readonly omitted?: OmittedNamespace | undefined;
}

/** Empty rule lists that all profiles without rules share, to save memory. */
const NO_RULES: ProfileRules = { inbound_rules: [], outbound_rules: [] };
/** The rules that every Namespace's profile has. */
const ALLOW_ALL: ProfileRules = { inbound_rules: [{ action: "allow" }], outbound_rules: [{ action: "allow" }] };

/**
 * Tracks the active policies and profiles, which apply to at least one local endpoint.
 *
 * Activation is deferred until `flush`, so a policy stays active if it loses its last endpoint and gains another
 * between flushes.
 *
 * A policy that cannot be compiled, or that the {@link OverloadGuard} rejects, gets {@link closedRules}.
 *
 * Invariant: after a flush, the sequencer has the current rules of exactly the needed policies and referenced profiles,
 * and the IP sets of those rules are retained.
 */
export class ActiveRules {
  readonly #cache = weakCache(() => new SpecCache());
  readonly #services: ServiceIndex;
  readonly #guardOptions: GuardOptions | undefined;
  readonly #localEnds: LocalEnds;
  readonly #guards = new Map<string, OverloadGuard>();
  readonly #rejections = new Map<PolicyState | ProfileState, Rejection>();
  readonly #sets: IpSetRegistry;
  readonly #domains: SetDomains;
  readonly #sequencer: EventSequencer;
  readonly #listener: PlacementListener;
  readonly matcher: PolicyMatcher;
  readonly #endpoints = new Map<string, LocalEndpoint>();
  readonly #policies = new Map<string, PolicyState>();
  /** The IDs of the policies that staged policies would replace or delete. */
  readonly replacedByStaged: Set<string> = new Set();
  readonly #profileRules = new Map<string, ProfileRules>();
  readonly #profiles = new Map<string, ProfileState>();
  readonly #dirtyPolicies = new Set<PolicyState>();
  readonly #dirtyProfiles = new Set<ProfileState>();
  #allowsUnknownNamespaces = false;

  constructor(
    profiles: ProfileLabelIndex,
    services: ServiceIndex,
    sets: IpSetRegistry,
    domains: SetDomains,
    sequencer: EventSequencer,
    listener: PlacementListener,
    guardOptions: GuardOptions | undefined,
    localEnds: LocalEnds,
  ) {
    this.#localEnds = localEnds;
    this.#services = services;
    this.#guardOptions = guardOptions;
    this.#sets = sets;
    this.#domains = domains;
    this.#sequencer = sequencer;
    this.#listener = listener;
    this.matcher = new PolicyMatcher({
      profiles,
      endpoints: this.#endpoints,
      listener,
      onPolicyDirty: (policy) => this.#markDirty(policy),
      maxCost: guardOptions === undefined ? Infinity : maxMatchingCost(guardOptions.limits),
    });
  }

  get endpoints(): Iterable<LocalEndpoint> {
    return this.#endpoints.values();
  }

  get rejections(): Iterable<Rejection> {
    return this.#rejections.values();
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
    for (const name of value?.profile_ids ?? []) this.#useProfile(name, 1);
    for (const name of old?.profile_ids ?? []) this.#useProfile(name, -1);
    this.matcher.onEndpointChanged(endpoint, labels);
    this.#listener.onEndpointDirty(endpoint);
  }

  setPolicy(key: PolicyKey, path: string, input: Policy | undefined): void {
    if (isStaged(key)) {
      const replaced = policyIdText({ ...key, kind: key.kind.slice("Staged".length) });
      if (input === undefined) this.replacedByStaged.delete(replaced);
      else this.replacedByStaged.add(replaced);
    }
    // A staged policy with the Delete action is treated as absent. Enforced policies ignore `staged_action`.
    const value = input?.staged_action === "Delete" && isStaged(key) ? undefined : input;
    let policy = this.#policies.get(path);
    if (policy === undefined) {
      if (value === undefined) return;
      this.#policies.set(path, (policy = new PolicyState(key, path)));
    }
    const old = policy.value;
    if (sameValue(old, value)) return;
    policy.value = value;
    if (!old || !value || value.selector !== old.selector) this.matcher.onSelectorChanged(policy);
    // The rules of a rejected policy decide whether later policies are listed.
    if (policy.group && old && value && (policy.overload || !samePlacement(old, value)))
      this.#listener.onGroupDirty(policy.group);
    this.#markDirty(policy);
  }

  setProfileRules(name: string, input: ProfileRules | undefined): void {
    const rules = input !== undefined && isEmpty(input) ? NO_RULES : input;
    if (sameValue(this.#profileRules.get(name), rules)) return;
    setOrDelete(this.#profileRules, name, rules);
    const profile = this.#profiles.get(name);
    if (profile !== undefined) this.#dirtyProfiles.add(profile);
  }

  /** Records that the queued updates reach the dataplane. A `flush` in the middle of a batch only queues them. */
  markSent(): void {
    for (const guard of this.#guards.values()) guard.markSent();
  }

  get isRestoring(): boolean {
    return this.#guards.values().some((guard) => guard.isRestoring);
  }

  /**
   * Queues updates for active policies and profiles, and removals for inactive ones. IP sets are flushed separately.
   */
  flush(maxRestoredSets: number): void {
    this.matcher.flush();
    for (const { isNeeded, path, value } of this.#dirtyPolicies)
      this.#services.setRules(path, isNeeded ? value : undefined);
    for (const { name, refCount } of this.#dirtyProfiles)
      this.#services.setRules(`profile/${name}`, refCount > 0 ? this.#profileRules.get(name) : undefined);
    this.#invalidateServices(this.#services.review());
    const changed = new Map<PolicyState, CompiledRules | undefined>();
    for (const policy of this.#dirtyPolicies) {
      if (policy.isNeeded && this.#takeChange(policy)) {
        const compiled = this.#compilePolicy(policy);
        policy.sets = compiled.sets;
        changed.set(policy, compiled);
      }
      this.#guardOf(policy.id.namespace)?.onPolicyChanged(policy);
    }
    this.#reviewGuards(maxRestoredSets, (policy) => changed.set(policy, changed.get(policy)));
    for (const [policy, compiled] of changed) this.#sendPolicy(policy, compiled);
    for (const profile of this.#dirtyProfiles) if (profile.refCount > 0) this.#activateProfile(profile);
    for (const policy of this.#dirtyPolicies) if (!policy.isNeeded) this.#deactivatePolicy(policy);
    for (const profile of this.#dirtyProfiles) if (profile.refCount === 0) this.#deactivateProfile(profile);
    this.#dirtyPolicies.clear();
    this.#dirtyProfiles.clear();
  }

  /** Queues updates for the policies that get other domain names from network sets. Call it after flushing the IP sets. */
  flushDomains(): void {
    for (const policy of this.#domains.flush()) this.#sendPolicy(policy, undefined);
  }

  /** Queues a policy for the next flush. An inactive policy is skipped until it matches an endpoint or is deleted. */
  #markDirty(policy: PolicyState): void {
    if (policy.value === undefined || policy.isNeeded || policy.sentValue !== undefined)
      this.#dirtyPolicies.add(policy);
  }

  #guardOf(namespace: string): OverloadGuard | undefined {
    if (namespace === "" || this.#guardOptions === undefined) return undefined;
    const { limits, indexes } = this.#guardOptions;
    return getOrInsert(this.#guards, namespace, () => new OverloadGuard(namespace, limits, indexes));
  }

  #reviewGuards(maxRestoredSets: number, onChanged: (policy: PolicyState) => void): void {
    const reviewer: Reviewer = {
      setsWithout: (policy, namespace) => this.#compilePolicy(policy, { omitted: { namespace, reason: "" } }).sets,
      decide: (policy, overload, omitted) => {
        if (policy.overload?.limit === overload?.limit && policy.omitted?.namespace === omitted?.namespace) return;
        policy.overload = overload;
        policy.omitted = omitted;
        if (policy.group !== undefined) this.#listener.onGroupDirty(policy.group);
        onChanged(policy);
      },
    };
    for (const [namespace, guard] of this.#guards) {
      guard.review(this.matcher.bindingChurn, maxRestoredSets, reviewer);
      if (guard.isEmpty) this.#guards.delete(namespace);
    }
  }

  /** Forces recompilation of the policies and profiles whose rules refer to any of the given Kubernetes Services. */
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
   * Decides the traffic of a pod that arrives before its Namespace. It is denied by default, because a policy may
   * select the Namespace's labels. A cluster without policy has no such reason.
   */
  setAllowsUnknownNamespaces(areAllowed: boolean): void {
    this.#allowsUnknownNamespaces = areAllowed;
    for (const [name, profile] of this.#profiles) if (!this.#profileRules.has(name)) this.#dirtyProfiles.add(profile);
  }

  #useProfile(name: string, change: 1 | -1): void {
    const profile = getOrInsert(this.#profiles, name, () => new ProfileState(name));
    profile.refCount += change;
    assert(profile.refCount >= 0, () => `Profile ${name} has a negative reference count`);
    this.#dirtyProfiles.add(profile);
  }

  /** Records a policy's current version as sent to the dataplane. Returns true if its dataplane message changed. */
  #takeChange(policy: PolicyState): boolean {
    const { value, sentValue, sentSelector } = policy;
    policy.sentValue = value;
    policy.sentSelector = policy.group?.text ?? "";
    return !(value && sentValue && sentSelector === policy.sentSelector && sameContent(sentValue, value));
  }

  #compilePolicy(policy: PolicyState, { problem = policy.selectorError, omitted }: Restriction = {}): CompiledRules {
    const seedOf = (direction: "in" | "out"): string => policySeed(direction, policy.tier, policy.id);
    const localEnds = seesForwarded(policy.value ?? {}) ? NO_LOCAL_ENDS : this.#localEnds;
    return this.#compile(policy.value ?? {}, seedOf, closedRules, localEnds, { problem, omitted });
  }

  /** Compiles rules. Substitutes the result of `close` if there is a problem, or if the compiler throws. */
  #compile(
    lists: Partial<RuleLists>,
    seedOf: (direction: "in" | "out") => string,
    close: (lists: Partial<RuleLists>) => RuleLists,
    localEnds: LocalEnds,
    { problem, omitted }: Restriction = {},
  ): CompiledRules {
    const { oversized } = this.#services;
    if (problem !== undefined) return { ...compileRules(close(lists), seedOf, this.#cache(), oversized), problem };
    try {
      return compileRules(lists, seedOf, this.#cache(), oversized, localEnds, omitted);
    } catch (error) {
      return this.#compile(lists, seedOf, close, localEnds, { problem: messageOf(error) });
    }
  }

  #restrictionOf({ id, overload, omitted }: PolicyState): Restriction {
    const limits = this.#guardOptions?.limits;
    if (limits === undefined) return {};
    return {
      problem: overload && overloadReason(id.namespace, overload, limits),
      omitted: omitted && { namespace: omitted.namespace, reason: omissionReason(omitted, limits) },
    };
  }

  #sendPolicy(policy: PolicyState, precompiled: CompiledRules | undefined): void {
    const { value, tier, sentSelector: selector } = policy;
    if (value === undefined) return;
    const { problem, omitted } = this.#restrictionOf(policy);
    const compiled =
      precompiled && !problem && !omitted ? precompiled : this.#compilePolicy(policy, { problem, omitted });
    const egress = this.#domains.apply(policy, compiled.rules.outbound_rules);
    this.#sequencer.policies.update(policy.text, {
      msg: "ActivePolicyUpdate",
      id: policy.id,
      policy: {
        inbound_rules: compiled.rules.inbound_rules,
        outbound_rules: egress.rules,
        untracked: value.untracked ?? false,
        pre_dnat: value.pre_dnat ?? false,
        namespace: value.namespace ?? policy.id.namespace,
        tier,
        original_selector: selector,
        perf_hints: value.performance_hints ?? [],
        ...(value.annotations && { annotations: value.annotations }),
      },
    });
    this.#commit(policy, { ...compiled, problem: compiled.problem ?? egress.problem });
  }

  #deactivatePolicy(policy: PolicyState): void {
    if (policy.value === undefined) this.#policies.delete(policy.path);
    if (policy.sentValue === undefined) return;
    this.#sequencer.policies.remove(policy.text, { msg: "ActivePolicyRemove", id: policy.id });
    this.#domains.apply(policy, []);
    this.#commit(policy, undefined);
    policy.sets = policy.sentSets;
    policy.sentValue = undefined;
  }

  #activateProfile(profile: ProfileState): void {
    const { name } = profile;
    const isOpenIfMissing = this.#allowsUnknownNamespaces && name.startsWith(NAMESPACE_PROFILE_PREFIX);
    const rules = this.#profileRules.get(name) ?? (isOpenIfMissing ? ALLOW_ALL : DENY_ALL);
    if (sameValue(profile.sentRules, rules)) return;
    const compiled = this.#compile(
      rules,
      (direction) => profileSeed(direction, name),
      () => DENY_ALL,
      this.#localEnds,
    );
    this.#sequencer.profiles.update(name, {
      msg: "ActiveProfileUpdate",
      id: name,
      profile: compiled.rules,
    });
    this.#commit(profile, compiled);
    profile.sentRules = rules;
  }

  #deactivateProfile(profile: ProfileState): void {
    this.#profiles.delete(profile.name);
    this.#sequencer.profiles.remove(profile.name, { msg: "ActiveProfileRemove", id: profile.name });
    this.#commit(profile, undefined);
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

function isEmpty(rules: ProfileRules): boolean {
  return (rules.inbound_rules ?? []).length === 0 && (rules.outbound_rules ?? []).length === 0;
}
