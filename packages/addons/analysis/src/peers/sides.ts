/** Flattens the policies that apply to one end of a flow, so that a search reads them once and not for each packet. */
import { must } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule, PolicyID, TierInfo } from "@bulrush/proto";
import { builtInMatches, isNodeAddress, ruleListOf } from "@bulrush/verdict";
import { chainRules } from "../classes/policy-chain.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { type Condition, holds, or, type VariableValues, WILDCARD } from "./conditions.ts";
import type { Chain, End, Version } from "./ends.ts";
import type { OpenState } from "./open-state.ts";

/** A policy that does not exist. It has no rules, but makes the default action of its tier apply. */
const EMPTY_POLICY: PolicyID = { kind: "GlobalNetworkPolicy", namespace: "", name: WILDCARD };

/** The rules of a policy or profile in one direction. */
export interface RuleList {
  /** Has the name and the order of the policy. */
  readonly key: string;
  /** Absent for a profile. */
  readonly id?: PolicyID;
  readonly selects: Condition;
  readonly rules: readonly DataplaneRule[];
}

/** A tier or a profile. A rule that passes skips the rest of it. */
export interface Stage {
  /** Has the name, the order and the default action of the tier. */
  readonly key: string;
  /** Absent for a profile. */
  readonly tier?: TierInfo;
  readonly lists: readonly RuleList[];
  /** The condition under which the tier's default action applies to a packet that no rule matches. */
  readonly end: Condition;
  /**
   * What then happens to the packet. It can be "unknown" at a host endpoint, where it depends on the chain, and on whether
   * the chain has any policy.
   */
  readonly otherwise: "pass" | "deny" | "unknown";
}

/** The policy that one end applies to its egress or its ingress. */
export interface Side {
  /** The rules of all states, including the built-in ones. */
  readonly rules: readonly DataplaneRule[];
  /** Those of `rules` that can tell addresses outside the cluster apart. */
  readonly networkRules: readonly DataplaneRule[];
  /** For each state, the stages of each chain. */
  readonly chains: readonly (readonly (readonly Stage[])[])[];
}

export function sideOf(cluster: AnalyzedCluster, end: End, direction: Direction): Side {
  const states = end.versions.map((version, index) => {
    if (version === undefined) return { rules: [], chains: [] };
    const open = must(cluster.states[index], "state");
    const { state, explainer } = open;
    const settings = explainer.settingsOf(version.node ?? "");
    const isFiltered =
      settings.NetworkingMode === "BGP" ||
      version.isHost === true ||
      version.hosts.length > 0 ||
      version.addresses.some((address) => isNodeAddress(state, address));
    const chains = chainsOf(version, direction);
    return {
      rules: [
        ...chains.flatMap(([chain, side]) => chainRules(state, chain, side)),
        ...builtInMatches(state, isFiltered ? [settings] : []),
      ],
      chains: chains.map(([chain, side]) => stagesOf(open, chain, side, chain === version.own)),
    };
  });
  const rules = states.flatMap((each) => each.rules);
  return {
    rules,
    networkRules: rules.filter((rule) => cluster.listsNetworks(rule)),
    chains: states.map(({ chains }) => chains),
  };
}

/** Returns stages with only the rules that `isKept` accepts. Their default actions apply to the same ends as before. */
export function narrowStages(stages: readonly Stage[], isKept: (rule: DataplaneRule) => boolean): Stage[] {
  return stages.map((stage) => {
    const lists = stage.lists.filter(({ rules }) => rules.some(isKept));
    return { ...stage, lists: lists.map((list) => ({ ...list, rules: list.rules.filter(isKept) })) };
  });
}

/**
 * Returns the tiers of a workload with only the policies that narrowed stages have. A packet that none of the other
 * policies' rules matches gets the same verdict, from the same rule or default action.
 */
export function tiersOf(stages: readonly Stage[], assignment: VariableValues): TierInfo[] {
  return stages.flatMap(({ tier, lists, end }) => {
    if (tier === undefined || !holds(end, assignment)) return [];
    const selecting = lists.filter(({ selects }) => holds(selects, assignment));
    const ids = [...selecting.flatMap(({ id }) => id ?? []), EMPTY_POLICY];
    return { ...tier, ingress_policies: ids, egress_policies: ids };
  });
}

/** Returns an end's chains with the direction in which each applies. A host that forwards traffic applies both. */
function chainsOf({ own, hosts, isHost }: Version, direction: Direction): (readonly [Chain, Direction])[] {
  const directions = isHost ? [direction] : (["ingress", "egress"] as const);
  return [
    ...(own ? [[own, direction] as const] : []),
    ...hosts.flatMap((chain) => directions.map((each) => [chain, each] as const)),
  ];
}

function stagesOf(open: OpenState, chain: Chain, direction: Direction, isWorkload: boolean): Stage[] {
  const { policies, profiles } = open.state;
  const field = ruleListOf(direction);
  const ofTiers = chain.tiers.map((tier): Stage => {
    const lists = tier[`${direction}_policies`].flatMap((id) => {
      const selects = chain.selects?.(id) ?? true;
      if (selects === false) return [];
      const name = policyIdText(id);
      return { key: `${name} ${open.orders.get(name)}`, id, selects, rules: policies.get(name)?.policy[field] ?? [] };
    });
    const action = tier.default_action === "Pass" ? "pass" : "deny";
    const isKnown = isWorkload || (chain.hasDefaults === true && action === "deny");
    return {
      key: `tier ${tier.name} ${open.orders.get(tier.name)} ${tier.default_action}`,
      tier,
      lists,
      end: or(...lists.map(({ selects }) => selects)),
      otherwise: isKnown ? action : "unknown",
    };
  });
  const ofProfiles = chain.profiles.map((name): Stage => {
    const list = { key: name, selects: true, rules: profiles.get(name)?.[field] ?? [] };
    return { key: `profile ${name}`, lists: [list], end: false, otherwise: "pass" };
  });
  return [...ofTiers, ...ofProfiles];
}
