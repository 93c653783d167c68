import { type DataplaneState, policyIdText } from "@bulrush/calc";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule, TierInfo } from "@bulrush/proto";
import { builtInMatches, type Explainer, hostEndpointNode, hostEndpointsOf, ruleListOf } from "@bulrush/verdict";

/** The tiers and profiles that apply to one endpoint, in evaluation order. */
export interface EndpointPolicies {
  readonly tiers: readonly TierInfo[];
  readonly profiles: readonly string[];
  /**
   * Serialized endpoint attributes, other than policies and profiles, that affect verdicts. A change to them affects
   * both ingress and egress.
   */
  readonly attributes?: string;
}

/** The tier lists of a host endpoint. */
export const HOST_STAGES = ["untracked_tiers", "pre_dnat_tiers", "forward_tiers", "tiers"] as const;

/** Returns the host endpoint policies of a node. A workload's traffic does not traverse the normal stage. */
export function hostChains(state: DataplaneState, node: string | undefined, isHost: boolean): EndpointPolicies[] {
  if (node === undefined) return [];
  return hostEndpointsOf(state, node).flatMap(({ endpoint }) => {
    const stages = HOST_STAGES.filter((stage) => (stage === "tiers" ? isHost : endpoint[stage].length > 0));
    return stages.map((stage) => ({ tiers: endpoint[stage], profiles: stage === "tiers" ? endpoint.profile_ids : [] }));
  });
}

/** Returns the rules of a chain's policies and profiles for one direction, including those of staged policies. */
export function chainRules(
  state: DataplaneState,
  { tiers, profiles }: EndpointPolicies,
  direction: Direction,
): readonly DataplaneRule[] {
  const ids = tiers.flatMap((tier) => tier[`${direction}_policies`]);
  return [
    ...ids.map((id) => state.policies.get(policyIdText(id))?.policy),
    ...profiles.map((name) => state.profiles.get(name)),
  ].flatMap((lists) => lists?.[ruleListOf(direction)] ?? []);
}

/** Returns every rule that can affect a verdict: those of all active policies and profiles, and the built-in ones. */
export function allRules(explainer: Explainer): readonly DataplaneRule[] {
  const { state } = explainer;
  const policies = [...state.policies.values()].map(({ policy }) => policy);
  const lists = [...policies, ...state.profiles.values()];
  const nodes = [...state.hostEndpoints.keys()].map((id) => explainer.settingsOf(hostEndpointNode(id)));
  return [
    ...lists.flatMap(({ inbound_rules, outbound_rules }) => [...inbound_rules, ...outbound_rules]),
    ...builtInMatches(state, nodes),
  ];
}

/** Returns all CIDRs that a rule lists. */
export function netsOf({ src_net = [], dst_net = [], not_src_net = [], not_dst_net = [] }: DataplaneRule): string[] {
  return [...src_net, ...dst_net, ...not_src_net, ...not_dst_net];
}
