/** Flattens the policies that apply to one end of a flow, so that a search reads them once and not for each packet. */
import { must } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { builtInMatches, isNodeAddress, ruleListOf } from "@bulrush/verdict";
import { chainRules } from "../classes/policy-chain.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { type Condition, or } from "./conditions.ts";
import type { Chain, End, Version } from "./ends.ts";
import type { OpenState } from "./open-state.ts";

/** The rules of a policy or profile in one direction. */
export interface RuleList {
  /** Has the name and the order of the policy. */
  readonly key: string;
  readonly selects: Condition;
  readonly rules: readonly DataplaneRule[];
}

/** A tier or a profile. A rule that passes skips the rest of it. */
export interface Stage {
  /** Has the name, the order and the default action of the tier. */
  readonly key: string;
  readonly lists: readonly RuleList[];
  /** The condition under which the tier's default action applies to a packet that no rule matches. */
  readonly end: Condition;
  /** Whether such a packet always continues as if the stage were empty. */
  readonly isTransparent: boolean;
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
      return { key: `${name} ${open.orders.get(name)}`, selects, rules: policies.get(name)?.policy[field] ?? [] };
    });
    return {
      key: `tier ${tier.name} ${open.orders.get(tier.name)} ${tier.default_action}`,
      lists,
      end: or(...lists.map(({ selects }) => selects)),
      // A stage of a host endpoint also depends on whether it has any policy.
      isTransparent: isWorkload && tier.default_action === "Pass",
    };
  });
  const ofProfiles = chain.profiles.map((name): Stage => {
    const list = { key: name, selects: true, rules: profiles.get(name)?.[field] ?? [] };
    return { key: `profile ${name}`, lists: [list], end: false, isTransparent: true };
  });
  return [...ofTiers, ...ofProfiles];
}
