import type { Exhaustive } from "@bulrush/base";
import {
  type HostEndpoint,
  type Key,
  type Policy,
  type PolicyKey,
  type ProfileRules,
  sameValue,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { PolicyID } from "@bulrush/proto";
import type { Selector } from "@bulrush/selector";
import type { Bag } from "../labels/bag.ts";
import { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";
import { policyIdText } from "../state/id-text.ts";

/** The performance hint that activates a policy on every host, even if it selects no local endpoint. */
export const NEEDED_EVERYWHERE = "AssumeNeededOnEveryNode";

/** The tier of policies that do not specify a tier. */
const DEFAULT_TIER = "default";

/** Number of label conditions per policy selector that do not count toward the namespace's limit on matching cost. */
export const FREE_TERMS = 16;

/**
 * A set of policies whose selector matching cost is counted together: a namespace's enforced policies, a namespace's
 * staged policies, or all cluster-scoped policies.
 */
export interface PolicyScope {
  readonly namespace: string;
  /** Groups of policies that share a selector, keyed by the selector's text. */
  readonly groups: Map<string, PolicyGroup>;
  /**
   * Selector matching cost: for each distinct selector, the number of local endpoints that it selects plus the number
   * of its label conditions beyond {@link FREE_TERMS}.
   */
  cost: number;
  /** True if the namespace's policy selectors exceed the limit on matching cost, so its policies fail closed. */
  isClosed: boolean;
}

/** The policies that share a selector and therefore apply to the same endpoints. */
export class PolicyGroup extends IndexedSelector {
  /** ID of this policy group, unique within a calculation graph. */
  readonly id: number;
  readonly scope: PolicyScope;
  readonly extraTerms: number;
  policies: Bag<PolicyState> | undefined;

  constructor(id: number, scope: PolicyScope, selector: Selector) {
    super(selector);
    this.id = id;
    this.scope = scope;
    this.extraTerms = Math.max(0, selector.termCount - FREE_TERMS);
  }
}

/**
 * A datastore policy and its activation state.
 *
 * Invariant: the policy is in `group.policies` exactly while `value` is defined. `sentValue` is defined exactly while
 * the policy is active, and `sentSets` lists the IP sets retained for it.
 */
export class PolicyState {
  readonly id: PolicyID;
  /** The key path in the datastore. */
  readonly path: string;
  #sortKey: string | undefined;
  value: Policy | undefined;
  group: PolicyGroup | undefined;
  sentValue: Policy | undefined;
  /** Canonical text of the policy's selector when the policy was last sent. Empty text forces a resend. */
  sentSelector = "";
  sentSets: readonly IpSetSpec[] = NO_SETS;
  /**
   * The IP sets that the policy needs. Unlike `sentSets`, this is filled in even if the policy is rejected for
   * exceeding a limit.
   */
  sets: readonly IpSetSpec[] = NO_SETS;
  /** The reason why the last guard rejects this policy, if it does. */
  overload: Overload | undefined;
  /**
   * Another namespace whose addresses are left out of this policy's allow rules, because including them would exceed
   * the limit on IP set members.
   */
  omitted: Omission | undefined;
  selectorError: string | undefined;

  constructor(key: PolicyKey, path: string) {
    this.path = path;
    this.id = { name: key.name, namespace: key.namespace, kind: key.kind };
  }

  get text(): string {
    return policyIdText(this.id);
  }

  /**
   * Tiebreaker for policies with equal order: "name/namespace/kind". Built lazily because only active policies are
   * sorted.
   */
  get sortKey(): string {
    const { name, namespace, kind } = this.id;
    return (this.#sortKey ??= [name, namespace, kind].join("/"));
  }

  get tier(): string {
    return this.value?.tier || DEFAULT_TIER;
  }

  /** Whether the policy must be programmed: it selects a local endpoint or has the AssumeNeededOnEveryNode hint. */
  get isNeeded(): boolean {
    if (this.value === undefined || this.group === undefined) return false;
    return this.group.matchCount > 0 || (this.value.performance_hints?.includes(NEEDED_EVERYWHERE) ?? false);
  }

  appliesTo(direction: "ingress" | "egress"): boolean {
    const types = this.value?.types;
    if (types === undefined || types.length === 0) return true;
    return types.some((type) => type.toLowerCase() === direction);
  }
}

/** A limit of the last guard that a namespace has exceeded. */
export interface Overload {
  readonly limit: "bindings" | "members";
  /** The cost when the policy was rejected. It is not kept current, or every pod event would be reported to Typha. */
  readonly count: number;
}

/** A namespace whose addresses would exceed the limit on IP set members. */
export interface Omission {
  readonly namespace: string;
  /** See {@link Overload.count}. */
  readonly count: number;
}

const NO_SETS: readonly IpSetSpec[] = [];

/** A field that the graph reads must be compared by `samePlacement` or `sameContent`, or a change to it is not sent. */
type ComparedPolicy = Exhaustive<
  Policy,
  | "tier, order, types, untracked, pre_dnat, apply_on_forward, namespace, performance_hints, annotations"
  | "inbound_rules.*, outbound_rules.*, selector, staged_action, rollback.*"
>;

/** Returns true if two versions of a policy have the same position in an endpoint's policy lists. */
export function samePlacement(a: Policy, b: Policy): boolean {
  return (
    a.tier === b.tier &&
    a.order === b.order &&
    Boolean(a.untracked) === Boolean(b.untracked) &&
    Boolean(a.pre_dnat) === Boolean(b.pre_dnat) &&
    Boolean(a.apply_on_forward) === Boolean(b.apply_on_forward) &&
    (a.types ?? []).join() === (b.types ?? []).join()
  );
}

/** Returns true if two versions of a policy produce the same dataplane message, ignoring the selector. */
export function sameContent(a: ComparedPolicy, b: ComparedPolicy): boolean {
  return (
    a === b ||
    (a.tier === b.tier &&
      a.namespace === b.namespace &&
      Boolean(a.untracked) === Boolean(b.untracked) &&
      Boolean(a.pre_dnat) === Boolean(b.pre_dnat) &&
      seesForwarded(a) === seesForwarded(b) &&
      sameValue(a.performance_hints ?? [], b.performance_hints ?? []) &&
      sameValue(a.annotations, b.annotations) &&
      sameValue(a.inbound_rules ?? [], b.inbound_rules ?? []) &&
      sameValue(a.outbound_rules ?? [], b.outbound_rules ?? []))
  );
}

/** Whether a policy applies to the traffic that a host endpoint forwards. */
export function seesForwarded({ apply_on_forward, pre_dnat, untracked }: Partial<Policy>): boolean {
  return Boolean(apply_on_forward || pre_dnat || untracked);
}

/** A profile that local endpoints reference. It is discarded on the first flush after it loses its last reference. */
export class ProfileState {
  readonly name: string;
  /** Number of references to the profile from local endpoints. */
  refCount = 0;
  sentRules: ProfileRules | undefined;
  sentSets: readonly IpSetSpec[] = NO_SETS;

  constructor(name: string) {
    this.name = name;
  }
}

/** An object that this node does not enforce as written. `namespace` is empty for a cluster-scoped object. */
export interface Rejection {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly reason: string;
}

export type EndpointKey = Extract<Key, { readonly type: "WorkloadEndpoint" | "HostEndpoint" }>;

/** A workload or host endpoint on this host. */
export class LocalEndpoint extends IndexedItem<PolicyGroup> {
  readonly path: string;
  readonly key: EndpointKey;
  /** The endpoint's current value, or `undefined` after deletion. */
  value: WorkloadEndpoint | HostEndpoint | undefined;

  constructor(path: string, key: EndpointKey) {
    super();
    this.path = path;
    this.key = key;
  }
}
