import { type DataplaneState, ipSetsOfRule } from "@bulrush/calc";
import type { PolicyChain } from "@bulrush/analysis";
import type { DataplaneRule } from "@bulrush/proto";

/** The dataplane state before and after a change. */
interface StatePair {
  readonly before: DataplaneState;
  readonly after: DataplaneState;
}

interface RuleLists {
  readonly inbound_rules: readonly DataplaneRule[];
  readonly outbound_rules: readonly DataplaneRule[];
}

export const DIRECTIONS = ["egress", "ingress"] as const;
export type Direction = (typeof DIRECTIONS)[number];

/** Determines which endpoints a policy change can affect. */
export interface ChangeImpact {
  /** Returns the directions in which an endpoint's verdicts may change, given its old and new policy chains. */
  affectedDirections(before: PolicyChain, after: PolicyChain): readonly Direction[];
}

/** Finds the policies, profiles and IP sets that differ between the old and new dataplane states. */
export function analyzeImpact({ before, after }: StatePair): ChangeImpact {
  const changedSets = new Set<string>();
  for (const id of new Set([...before.ipSets.keys(), ...after.ipSets.keys()])) {
    const [a, b] = [before.ipSets.get(id)?.members, after.ipSets.get(id)?.members];
    if (a === undefined || b === undefined || a.size !== b.size || [...a].some((member) => !b.has(member)))
      changedSets.add(id);
  }
  // Policies and profiles whose rules or IP set members changed, keyed as "direction name".
  const changedPolicies = new Set<string>();
  const compare = (name: string, a: RuleLists | undefined, b: RuleLists | undefined): void => {
    for (const direction of DIRECTIONS) {
      const field = direction === "ingress" ? "inbound_rules" : "outbound_rules";
      const [oldRules, newRules] = [a?.[field] ?? [], b?.[field] ?? []];
      if (
        JSON.stringify(oldRules, mapReplacer) !== JSON.stringify(newRules, mapReplacer) ||
        oldRules.some((rule) => ipSetsOfRule(rule).some((id) => changedSets.has(id)))
      )
        changedPolicies.add(`${direction} ${name}`);
    }
  };
  for (const id of new Set([...before.policies.keys(), ...after.policies.keys()]))
    compare(id, before.policies.get(id)?.policy, after.policies.get(id)?.policy);
  for (const name of new Set([...before.profiles.keys(), ...after.profiles.keys()]))
    compare(`profile/${name}`, before.profiles.get(name), after.profiles.get(name));
  return {
    affectedDirections: (a, b) =>
      DIRECTIONS.filter(
        (direction) =>
          a.attributes !== b.attributes ||
          orderOf(a, direction) !== orderOf(b, direction) ||
          chainNames(a).some((name) => changedPolicies.has(`${direction} ${name}`)),
      ),
  };
}

/** Serializes the tiers, policies and profiles of one direction, in evaluation order. */
function orderOf({ tiers, profiles }: PolicyChain, direction: Direction): string {
  const evaluated = tiers.map((tier) => [tier.name, tier.default_action, tier[`${direction}_policies`]]);
  return JSON.stringify([evaluated.filter(([, , policies]) => policies?.length !== 0), profiles]);
}

/** Returns the names of all policies and profiles that apply to an endpoint. */
function chainNames({ tiers, profiles }: PolicyChain): string[] {
  const ids = tiers.flatMap(({ ingress_policies, egress_policies }) => [...ingress_policies, ...egress_policies]);
  return [
    ...ids.map(({ kind, namespace, name }) => (namespace === "" ? `${kind}/${name}` : `${kind}/${namespace}/${name}`)),
    ...profiles.map((name) => `profile/${name}`),
  ];
}

function mapReplacer(_name: string, value: unknown): unknown {
  return value instanceof Map ? [...(value as Map<unknown, unknown>)] : value;
}
