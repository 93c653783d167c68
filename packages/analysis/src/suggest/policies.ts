/** Distributes the workloads' rules over policies, and names the policies. */
import { compareStrings, formatList } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { Subject } from "./blind-spots.ts";
import type { DraftPolicy, DraftRule } from "./policy-yaml.ts";
import { isLookup } from "./rules.ts";
import type { KnownState } from "./surroundings.ts";
import { selectsAnyPod, type Term, type Workload } from "./workloads.ts";

/** The rules of one kind for one subject. */
export type OwnPolicy = DraftPolicy & { readonly subject: Subject };

/**
 * Moves the rules that most workloads have into policies that select only those workloads.
 *
 * @param workloads All workloads of the namespace.
 */
export function withSharedRules(own: readonly OwnPolicy[], workloads: readonly Workload[]): DraftPolicy[] {
  const total = new Set(own.map(({ subject }) => subject)).size;
  const uses = own.flatMap((policy) => policy.rules.map((rule) => ({ policy, rule })));
  const byRule = Map.groupBy(uses, ({ policy, rule }) =>
    JSON.stringify([policy.kind, rule.direction, rule.peers, rule.traffic]),
  );
  const shared = new Map<string, DraftPolicy>();
  const moved = new Set<DraftRule>();
  for (const holders of byRule.values()) {
    if (holders.length < total && (holders.length < 3 || holders.length <= total / 2)) continue;
    const members = new Set(holders.flatMap(({ policy }) => policy.subject.members));
    const others = workloads.filter((each) => !members.has(each));
    // A label selector has no "or", so only selectors with the same keys can be joined.
    const groups: (typeof holders)[] = [];
    const selectorOf = (group: typeof holders) => join(group.map(({ policy }) => policy.selector));
    for (const holder of holders) {
      const fitting = groups.find((group) => {
        const terms = selectorOf([...group, holder]);
        return terms !== undefined && !others.some((other) => selectsAnyPod(terms, other));
      });
      if (fitting) fitting.push(holder);
      else groups.push([holder]);
    }
    for (const group of groups.filter(({ length }) => length > 1)) {
      const {
        policy: { kind },
        rule,
      } = group[0] as (typeof holders)[number];
      const selector = selectorOf(group) ?? [];
      const key = JSON.stringify([kind, selector]);
      const rules = [...(shared.get(key)?.rules ?? []), rule];
      const name = rules.every(({ flows }) => flows.every(isLookup)) ? "shared-dns" : "shared";
      const comment = `Shared by ${formatList(group.map(({ policy }) => policy.subject.workload.name))}`;
      shared.set(key, { kind, name, comment, selector, isolates: false, rules });
      for (const holder of group) moved.add(holder.rule);
    }
  }
  const rest = own.map((policy) => ({ ...policy, rules: policy.rules.filter((rule) => !moved.has(rule)) }));
  return [
    ...rest.filter(({ rules, isolates, existing }) => rules.length > 0 || (isolates && !existing)),
    ...shared.values(),
  ];
}

/** Returns a selector that has the values of all, or undefined if they differ in more than their values. */
function join(selectors: readonly (readonly Term[])[]): Term[] | undefined {
  const sorted = selectors.map((terms) => terms.toSorted((a, b) => compareStrings(a.key, b.key)));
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
