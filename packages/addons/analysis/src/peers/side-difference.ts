/**
 * Finds the steps of an end's policy that only one of two states has.
 *
 * The first matching rule decides, and a rule that does not match has no effect. If a packet matches none of the steps
 * that are listed here, both states therefore evaluate it against the same rules in the same order.
 */
import { getOrInsert, must } from "@bulrush/base";
import { sameValue } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { and, type Condition, keyOf, not, or } from "./conditions.ts";
import { setsOf } from "./distinctions.ts";
import type { RuleList, Side, Stage } from "./sides.ts";
import { mayHold, type Spend } from "./solutions.ts";

/** A rule or, without `rule`, the default action of a tier, which matches every packet. */
export interface Step {
  /** The index of the state that has it. */
  readonly index: number;
  /** The condition under which it applies to the end. */
  readonly selects: Condition;
  readonly rule?: DataplaneRule;
}

export interface SideDifference {
  readonly changed: readonly Step[];
  /** The other rules, by the IP sets that they use. Such a rule can match differently only if one of its sets does. */
  readonly unchangedBySet: ReadonlyMap<string, readonly Step[]>;
}

/** Returns undefined if the states arrange the side so differently that any packet may be affected. */
export function differenceOf({ chains: [before = [], after = []] }: Side, spend: Spend): SideDifference | undefined {
  if (before.length !== after.length) return undefined;
  const changed: Step[] = [];
  const unchangedBySet = new Map<string, Step[]>();
  for (const [position, stages] of before.entries()) {
    const versions = [stages, must(after[position], "chain")].map((each) => each.map(withoutFinalDenies));
    const lists = versions.map(listsByKey);
    const [oldOrder, newOrder] = lists.map((own, index) => [...own.keys()].filter((key) => lists[1 - index]?.has(key)));
    if (!sameValue(oldOrder, newOrder)) return undefined;
    for (const [index, version] of versions.entries())
      for (const stage of version) {
        const shared: Condition[] = [];
        const unshared: Condition[] = [];
        for (const list of stage.lists) {
          const { selects, rules } = list;
          const other = lists[1 - index]?.get(listKey(stage, list));
          (other ? shared : unshared).push(selects);
          const [start, end] = changedRange(rules, other?.rules ?? []);
          for (const [i, rule] of rules.entries()) {
            const step = { index, selects, rule };
            if (i >= start && i < end) changed.push(step);
            else for (const id of setsOf(rule)) getOrInsert(unchangedBySet, id, () => []).push(step);
          }
        }
        // If a policy of both states selects the end, the tier's default action applies in both.
        const endsOnlyHere = stage.otherwise !== "pass" && and(or(...unshared), not(or(...shared)));
        if (endsOnlyHere !== false && mayHold([endsOnlyHere], spend)) changed.push({ index, selects: endsOnlyHere });
      }
  }
  return { changed, unchangedBySet };
}

/** Removes the rules at the end of a tier that deny a packet which the tier's default action would deny too. */
function withoutFinalDenies(stage: Stage): Stage {
  if (stage.otherwise !== "deny") return stage;
  const letsThrough = ({ action }: DataplaneRule): boolean => action !== "deny" && action !== "log";
  const last = stage.lists.findLastIndex(({ rules }) => rules.some(letsThrough));
  const trim = (list: RuleList): RuleList => ({
    ...list,
    rules: list.rules.slice(0, list.rules.findLastIndex(letsThrough) + 1),
  });
  return { ...stage, lists: stage.lists.map((list, i) => (i < last ? list : trim(list))) };
}

function listsByKey(stages: readonly Stage[]): Map<string, RuleList> {
  return new Map(stages.flatMap((stage) => stage.lists.map((list) => [listKey(stage, list), list] as const)));
}

/** A policy that has another tier, order or selector counts as removed from one state and added to the other. */
function listKey(stage: Stage, list: RuleList): string {
  return `${stage.key} ${list.key} ${keyOf(list.selects)}`;
}

/** Returns the start and the end of what remains of `rules` without the prefix and suffix that `others` has too. */
function changedRange(rules: readonly DataplaneRule[], others: readonly DataplaneRule[]): [number, number] {
  const shorter = Math.min(rules.length, others.length);
  let prefix = 0;
  while (prefix < shorter && isSameRule(rules[prefix], others[prefix])) prefix++;
  let suffix = 0;
  while (prefix + suffix < shorter && isSameRule(rules.at(-1 - suffix), others.at(-1 - suffix))) suffix++;
  return [prefix, rules.length - suffix];
}

/** The ID of a rule depends on its position. */
function isSameRule(a: DataplaneRule | undefined, b: DataplaneRule | undefined): boolean {
  return sameValue({ ...a, rule_id: "" }, { ...b, rule_id: "" });
}
