import { getOrInsert } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { isObject } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import { peerSelectors } from "../peer-selectors.ts";
import { actionOf, activeRules, listOf } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** Warns about domain names that have no effect. */
export function* domainWarnings(context: LintContext): Iterable<Warning> {
  const code = "ignored-domains";
  for (const { entry, spec } of context.policies)
    for (const [i, rule] of listOf(spec, "egress").entries()) {
      const to = isObject(rule) && rule["destination"];
      if (!isObject(to)) continue;
      const path = ["spec", "egress", i, "destination", "domains"];
      // A template that ranges over an empty list writes this, and the API server drops the field.
      if (to["domains"] === null)
        yield { code, entry, path, message: "domains has no value, so it does not limit the rule's destination" };
      for (const [j, name] of listOf(to, "domains").map(String).entries())
        if (parseAddress(name))
          yield { code, entry, path: [...path, j], message: `"${name}" is an address and matches nothing; use nets` };
    }
  yield* setWarnings(context);
}

/** Warns about a rule that selects a network set with domain names, if no rule gives those names an effect. */
function* setWarnings({ policies, knownPolicies, inventory }: LintContext): Iterable<Warning> {
  if (!inventory.members.some(({ domainSet }) => domainSet)) return;
  const selected = (selector: string): number[] => [...(inventory.select(selector) ?? [])].sort((a, b) => a - b);
  const allows = knownPolicies
    .flatMap((policy) => (policy.v1.untracked ? [] : activeRules(policy, "egress")))
    .filter((rule) => actionOf(rule) === "allow");
  const matches = (selector: string | undefined, i: number) => Boolean(selector && inventory.select(selector)?.has(i));
  // Only the sets that the linted policies select are compared with all rules.
  const results = new Map<number, boolean>();
  const isUsed = (i: number): boolean =>
    getOrInsert(results, i, () =>
      allows.some((rule) => matches(rule.dst_selector, i) && !matches(rule["!dst_selector"], i)),
    );
  for (const { policy, path, selector } of peerSelectors(policies.filter(({ isCalico }) => isCalico))) {
    const members = selected(selector);
    // A rule that also selects endpoints, such as with all(), is not about the set.
    if (members.some((i) => inventory.members[i]?.kind !== "set")) continue;
    const unused = members.find((i) => inventory.members[i]?.domainSet && !isUsed(i));
    const name = inventory.members[unused ?? -1]?.domainSet;
    if (name === undefined) continue;
    const message = `The allowedEgressDomains of network set ${name} have no effect: they count only for the destination of an egress Allow rule with connection tracking`;
    yield { code: "ignored-domains", entry: policy.entry, path, message };
  }
}
