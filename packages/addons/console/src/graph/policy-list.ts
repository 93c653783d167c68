import { compareStrings, getOrInsert } from "@bulrush/base";
import { compareOrders, compareTiers, type DataplaneState, isStaged, policyIdText } from "@bulrush/calc";
import {
  type Direction,
  type Policy,
  type PolicyKey,
  type Rule,
  ruleCounts,
  type Tier,
  type Update,
} from "@bulrush/model";
import type { TierInfo } from "@bulrush/proto";
import { isKubernetesPolicy, policyName } from "@bulrush/verdict";
import { formatPolicyRule, formatSelector } from "./rule-text.ts";

/** A tier with its policies in evaluation order. Plain data, so that the worker can post it to the page. */
export interface ListedTier {
  readonly name: string;
  /** The tier's order. Tiers with a null order are evaluated last. */
  readonly order: number | null;
  /** The action for traffic on which no policy in the tier reaches a verdict. */
  readonly defaultAction: "Deny" | "Pass";
  readonly policies: readonly ListedPolicy[];
}

export interface ListedPolicy {
  /** The policy ID in the `kind/namespace/name` format that verdicts use. */
  readonly id: string;
  readonly order: number | null;
  readonly selector: string;
  /** The number of endpoints that the policy applies to. */
  readonly endpoints: number;
  /** The names of up to 20 endpoints that the policy applies to. */
  readonly examples: readonly string[];
  /** The namespaces of the pods that the policy applies to. */
  readonly namespaces: readonly string[];
  /** The flags set on the policy: staged, doNotTrack, preDNAT or applyOnForward. */
  readonly flags: readonly string[];
  /** The formatted ingress rules, or null if the policy does not apply to ingress. */
  readonly ingress: readonly string[] | null;
  readonly egress: readonly string[] | null;
  /** The position of each rule in the manifest. One Kubernetes rule can convert to several. */
  readonly positions: Readonly<Record<Direction, readonly number[]>>;
}

/** Returns whether a lowercase text is in a policy's name or selector, or in a namespace to which the policy applies. */
export function matchesSearch({ id, selector, namespaces }: ListedPolicy, text: string): boolean {
  return [policyName(id), selector, ...namespaces].some((each) => each.toLowerCase().includes(text));
}

/** Endpoints named as examples for one policy. The rest are only counted. */
const MAX_EXAMPLES = 20;

/**
 * Lists all tiers and policies in evaluation order. Tiers are sorted by order and then name, with unordered tiers and
 * then missing Tier resources last. Policies are sorted by order, name, namespace and kind.
 */
export function listPolicies(updates: Iterable<Update>, state: DataplaneState): readonly ListedTier[] {
  const tiers = new Map<string, Tier>();
  const policies: { readonly key: PolicyKey; readonly value: Policy }[] = [];
  for (const { key, value } of updates) {
    if (value === undefined) continue;
    if (key.type === "Tier") tiers.set(key.name, value as Tier);
    else if (key.type === "Policy") policies.push({ key, value: value as Policy });
  }
  const endpointNames = endpointsByPolicy(state);
  const byTier = Map.groupBy(policies, ({ value }) => (value.tier === "" ? "default" : value.tier));
  for (const name of tiers.keys()) if (!byTier.has(name)) byTier.set(name, []);
  return [...byTier]
    .sort(([a], [b]) => compareTiers(a, b, tiers))
    .map(([name, members]) => ({
      name,
      order: tiers.get(name)?.order ?? null,
      defaultAction: tiers.get(name)?.defaultAction === "Pass" ? "Pass" : "Deny",
      policies: members
        .sort((a, b) => compareOrders(a.value.order, b.value.order) || compareStrings(sortKey(a.key), sortKey(b.key)))
        .map(({ key, value }) => toListedPolicy(key, value, endpointNames.get(policyIdText(key)) ?? [])),
    }));
}

function toListedPolicy(key: PolicyKey, value: Policy, endpointNames: readonly string[]): ListedPolicy {
  const isKubernetes = isKubernetesPolicy(policyIdText(key));
  const types = (value.types ?? []).map((type) => type.toLowerCase());
  const rules = (direction: string, list: readonly Rule[]): readonly string[] | null =>
    types.length === 0 || types.includes(direction) ? list.map((rule) => formatPolicyRule(rule, isKubernetes)) : null;
  const positions = (direction: Direction, list: readonly Rule[]): number[] =>
    ruleCounts(value, direction)?.flatMap((count, position) => Array.from({ length: count }, () => position)) ?? [
      ...list.keys(),
    ];
  return {
    id: policyIdText(key),
    order: value.order ?? null,
    selector: formatSelector(value.selector, isKubernetes) || "all()",
    endpoints: endpointNames.length,
    examples: endpointNames.slice(0, MAX_EXAMPLES),
    namespaces: [...new Set(endpointNames.flatMap((name) => /^([^/]+)\//.exec(name)?.[1] ?? []))],
    flags: [
      ...(isStaged(key) ? ["staged"] : []),
      ...(value.untracked === true ? ["doNotTrack"] : []),
      ...(value.pre_dnat === true ? ["preDNAT"] : []),
      ...(value.apply_on_forward === true ? ["applyOnForward"] : []),
    ],
    ingress: rules("ingress", value.inbound_rules),
    egress: rules("egress", value.outbound_rules),
    positions: {
      ingress: positions("ingress", value.inbound_rules),
      egress: positions("egress", value.outbound_rules),
    },
  };
}

/** Returns the names of the workload and host endpoints that each policy applies to, by policy ID. */
function endpointsByPolicy(state: DataplaneState): ReadonlyMap<string, readonly string[]> {
  const endpointNames = new Map<string, string[]>();
  const addEndpoint = (name: string, lists: readonly (readonly TierInfo[])[]): void => {
    const ids = lists.flat().flatMap((tier) => [...tier.ingress_policies, ...tier.egress_policies].map(policyIdText));
    for (const id of new Set(ids)) getOrInsert(endpointNames, id, () => []).push(name);
  };
  for (const { id, endpoint } of state.workloadEndpoints.values()) addEndpoint(id.workload, [endpoint.tiers]);
  for (const [id, { tiers, untracked_tiers, pre_dnat_tiers, forward_tiers }] of state.hostEndpoints)
    addEndpoint(id, [tiers, untracked_tiers, pre_dnat_tiers, forward_tiers]);
  return endpointNames;
}

function sortKey({ name, namespace, kind }: PolicyKey): string {
  return `${name}/${namespace}/${kind}`;
}
