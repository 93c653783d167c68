/** Distributes the workloads' rules over policies, and names the policies. */
import { compareStrings, formatList } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { Subject } from "./blind-spots.ts";
import type { DraftPolicy } from "./policy-yaml.ts";
import { isLookup, type Rule } from "./rules.ts";
import type { KnownState } from "./surroundings.ts";
import { selectsAnyPod, type Term, type Workload } from "./workloads.ts";

/** The rules of one kind for one subject. */
export type OwnPolicy = DraftPolicy & { readonly subject: Subject };

type Use = { readonly policy: OwnPolicy; readonly rule: Rule };
type Group = [Use, ...Use[]];

/**
 * Moves the rules that most workloads have into policies that select only those workloads.
 *
 * @param workloads All workloads of the namespace.
 */
export function withSharedRules(own: readonly OwnPolicy[], workloads: readonly Workload[]): DraftPolicy[] {
  const total = new Set(own.map(({ subject }) => subject)).size;
  const uses = own.flatMap((policy) => policy.rules.map((rule): Use => ({ policy, rule })));
  const byRule = Map.groupBy(uses, ({ policy, rule }) =>
    JSON.stringify([policy.kind, rule.direction, rule.peers, rule.traffic]),
  );
  const groups = [...byRule.values()]
    .filter(({ length }) => length === total || (length >= 3 && length > total / 2))
    .flatMap((holders) => joinable(holders, workloads));
  const byPolicy = Map.groupBy(groups, (group) => JSON.stringify([group[0].policy.kind, selectorOf(group)]));
  const shared = Array.from(byPolicy.values(), (same): DraftPolicy => {
    const group = same[0] as Group;
    const rules = same.map(([{ rule }]) => rule);
    const name = rules.every(({ flows }) => flows.every(isLookup)) ? "shared-dns" : "shared";
    const comment = `Shared by ${formatList(group.map(({ policy }) => policy.subject.workload.name))}`;
    return { kind: group[0].policy.kind, name, comment, selector: selectorOf(group) ?? [], isolates: [], rules };
  });
  const moved = new Set(groups.flat().map(({ rule }) => rule));
  const rest = own.map((policy) => {
    const rules = policy.rules.filter((rule) => !moved.has(rule));
    // A shared policy isolates the directions of its rules. Without rules of its own, a policy would seem to close them.
    const isolates = policy.isolates.filter(
      (each) => rules.length === 0 || !policy.rules.some(({ direction }) => direction === each),
    );
    return { ...policy, rules, isolates };
  });
  return [
    ...rest.filter(({ rules, isolates, existing }) => rules.length > 0 || (isolates.length > 0 && !existing)),
    ...shared,
  ];
}

/** Returns the groups of a rule's holders that one selector can tell from the workloads without that rule. */
function joinable(holders: readonly Use[], workloads: readonly Workload[]): Group[] {
  const members = new Set(holders.flatMap(({ policy }) => policy.subject.members));
  const others = workloads.filter((each) => !members.has(each));
  const groups: Group[] = [];
  for (const holder of holders) {
    const fitting = groups.find((group) => {
      const terms = selectorOf([...group, holder]);
      return terms !== undefined && !others.some((other) => selectsAnyPod(terms, other));
    });
    if (fitting) fitting.push(holder);
    else groups.push([holder]);
  }
  return groups.filter(({ length }) => length > 1);
}

/** Returns a selector that has the values of all, or undefined if they differ in more: a label selector has no "or". */
function selectorOf(group: Group): Term[] | undefined {
  const sorted = group.map(({ policy }) => policy.selector.toSorted((a, b) => compareStrings(a.key, b.key)));
  const hasValues = ({ values, isNegated }: Term): boolean => values !== undefined && !isNegated;
  const shapes = sorted.map((terms) => JSON.stringify(terms.map((term) => (hasValues(term) ? term.key : term))));
  if (new Set(shapes).size > 1) return undefined;
  return sorted[0]?.map((term, i) =>
    hasValues(term)
      ? { ...term, values: [...new Set(sorted.flatMap((terms) => terms[i]?.values ?? []))].sort() }
      : term,
  );
}

/**
 * Gives each new policy a name that no other policy of any kind has.
 *
 * @param taken The policies of the namespace.
 */
export function withFreeNames(
  policies: readonly DraftPolicy[],
  taken: readonly Resource[],
  { unread }: KnownState,
): DraftPolicy[] {
  // A Calico policy may have its tier as a prefix.
  const used = new Set(taken.map(({ metadata }) => metadata.name.replace(/^default\./, "")));
  const foreign = new Set(used);
  return policies.map((policy) => {
    if (policy.existing) return { ...policy, name: policy.existing.metadata.name };
    const base = foreign.has(policy.name) || unread?.includes(policy.kind) ? `${policy.name}-bulrush` : policy.name;
    let name = base;
    for (let i = 2; used.has(name); i++) name = `${base}-${i}`;
    used.add(name);
    return { ...policy, name };
  });
}
