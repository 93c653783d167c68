import { compareStrings } from "@bulrush/base";
import { LAST_TIER, type Tier, UNKNOWN_TIER } from "@bulrush/model";
import type { DataplaneHostEndpoint, PolicyID, TierInfo } from "@bulrush/proto";
import { mayDeny } from "../rules/compile-rules.ts";
import { isStaged } from "../state/id-text.ts";
import type { PolicyState } from "./policy-state.ts";

/** A tier and the policies in it that apply to an endpoint, in evaluation order. */
interface OrderedTier {
  readonly name: string;
  /** The tier's default action, or "" if no Tier resource specifies it. */
  readonly defaultAction: TierInfo["default_action"];
  readonly policies: readonly PolicyState[];
}

/** The tier lists of a host endpoint. Each policy is classified as untracked, pre-DNAT or normal. */
export type HostTiers = Pick<DataplaneHostEndpoint, "tiers" | "untracked_tiers" | "pre_dnat_tiers" | "forward_tiers">;

/**
 * Lazily builds the tier lists for workload and host endpoint messages. Endpoints with the same policies share an
 * instance.
 */
export class TierLists {
  readonly #tiers: readonly OrderedTier[];
  #workload: readonly TierInfo[] | undefined;
  #host: HostTiers | undefined;

  constructor(policies: PolicyState[], tiers: ReadonlyMap<string, Tier>) {
    this.#tiers = orderTiers(policies, tiers);
  }

  /** The tiers of a workload endpoint. Excludes untracked and pre-DNAT policies, which apply only to host endpoints. */
  get workload(): readonly TierInfo[] {
    return (this.#workload ??= select(this.#tiers, isNormal));
  }

  get host(): HostTiers {
    return (this.#host ??= {
      tiers: select(this.#tiers, isNormal),
      untracked_tiers: select(this.#tiers, (policy) => policy.value?.untracked ?? false, "Pass"),
      pre_dnat_tiers: select(this.#tiers, isPreDnat, "Pass", false),
      // The normal policies that also apply to forwarded traffic.
      forward_tiers: select(this.#tiers, (policy) => isNormal(policy) && (policy.value?.apply_on_forward ?? false)),
    });
  }
}

/**
 * Compares tiers by ascending order, then by name. Unordered tiers sort after ordered tiers, and missing tiers sort
 * last. {@link UNKNOWN_TIER} precedes all of them, and {@link LAST_TIER} follows.
 */
export function compareTiers(a: string, b: string, tiers: ReadonlyMap<string, Tier>): number {
  if (a === UNKNOWN_TIER || b === UNKNOWN_TIER) return Number(b === UNKNOWN_TIER) - Number(a === UNKNOWN_TIER);
  if (a === LAST_TIER || b === LAST_TIER) return Number(a === LAST_TIER) - Number(b === LAST_TIER);
  const x = tiers.get(a);
  const y = tiers.get(b);
  if ((x === undefined) !== (y === undefined)) return x === undefined ? 1 : -1;
  return compareOrders(x?.order, y?.order) || compareStrings(a, b);
}

/** Compares two `order` values in ascending order; `undefined` sorts last. */
export function compareOrders(a: number | undefined, b: number | undefined): number {
  const x = a ?? Number.POSITIVE_INFINITY;
  const y = b ?? Number.POSITIVE_INFINITY;
  if (x === y) return 0;
  return x < y ? -1 : 1;
}

export function comparePolicies(a: PolicyState, b: PolicyState): number {
  return compareOrders(a.value?.order, b.value?.order) || compareStrings(a.sortKey, b.sortKey);
}

/** Groups policies by tier and sorts tiers and policies into evaluation order. */
export function orderTiers(policies: PolicyState[], tiers: ReadonlyMap<string, Tier>): OrderedTier[] {
  const byTier = Map.groupBy(policies, ({ tier }) => tier);
  const names = [...byTier.keys()].sort((a, b) => compareTiers(a, b, tiers));
  return names.map((name) => ({
    name,
    defaultAction: name === UNKNOWN_TIER ? "Pass" : (tiers.get(name)?.defaultAction ?? ""),
    // Copy the array to release its spare capacity, because these lists live as long as their endpoints.
    policies: (byTier.get(name) ?? []).sort(comparePolicies).slice(),
  }));
}

function isPreDnat(policy: PolicyState): boolean {
  return (policy.value?.pre_dnat ?? false) && !(policy.value?.untracked ?? false);
}

/** Returns false for untracked and pre-DNAT policies, which apply only to host endpoints. */
export function isNormal(policy: PolicyState): boolean {
  return !(policy.value?.pre_dnat ?? false) && !(policy.value?.untracked ?? false);
}

/** Returns the tiers with only the policies that satisfy `predicate`, omitting empty tiers. */
function select(
  tiers: readonly OrderedTier[],
  predicate: (policy: PolicyState) => boolean,
  defaultAction?: "Pass",
  withEgress = true,
): readonly TierInfo[] {
  const out: TierInfo[] = [];
  // Rejected policies must not cost one kernel rule per endpoint. After one that denies everything, the other policies are
  // unreachable. Of those without rules, one per tier is enough to isolate the endpoint.
  const isReachable = { ingress: true, egress: withEgress };
  const listOf = ({ policies }: OrderedTier, direction: "ingress" | "egress"): PolicyID[] => {
    const ids: PolicyID[] = [];
    let hasRejected = false;
    for (const policy of policies) {
      if (!isReachable[direction] || !predicate(policy) || !policy.appliesTo(direction)) continue;
      if (policy.overload !== undefined) {
        const rules = direction === "ingress" ? policy.value?.inbound_rules : policy.value?.outbound_rules;
        const denies = rules?.some(mayDeny);
        if (isStaged(policy.id) || (hasRejected && !denies)) continue;
        hasRejected = true;
        isReachable[direction] = !denies;
      }
      ids.push(policy.id);
    }
    return ids;
  };
  for (const tier of tiers) {
    const ingress = listOf(tier, "ingress");
    const egress = listOf(tier, "egress");
    if (ingress.length + egress.length === 0) continue;
    out.push({
      name: tier.name,
      ingress_policies: ingress.slice(),
      egress_policies: egress.slice(),
      default_action: defaultAction ?? tier.defaultAction,
    });
  }
  return out;
}
