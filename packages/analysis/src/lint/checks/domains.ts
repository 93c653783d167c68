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
  const unused = new Map(inventory.members.flatMap(({ domainSet }, i) => (domainSet ? [[i, domainSet]] : [])));
  if (unused.size === 0) return;
  const selected = (selector: string): number[] => [...unused.keys()].filter((i) => inventory.select(selector)?.has(i));
  for (const policy of knownPolicies)
    for (const rule of policy.v1.untracked ? [] : activeRules(policy, "egress")) {
      const { dst_selector: selector, "!dst_selector": excluded } = rule;
      if (actionOf(rule) !== "allow" || !selector) continue;
      for (const i of selected(selector)) if (!excluded || !inventory.select(excluded)?.has(i)) unused.delete(i);
    }
  for (const { policy, path, selector } of peerSelectors(policies.filter(({ isCalico }) => isCalico))) {
    const name = unused.get(selected(selector)[0] ?? -1);
    if (name === undefined) continue;
    // A rule that also selects endpoints, such as with all(), is not about the set.
    if ([...(inventory.select(selector) ?? [])].some((i) => inventory.members[i]?.kind !== "set")) continue;
    const message = `The allowedEgressDomains of network set ${name} have no effect: they count only for the destination of an egress Allow rule with connection tracking`;
    yield { code: "ignored-domains", entry: policy.entry, path, message };
  }
}
