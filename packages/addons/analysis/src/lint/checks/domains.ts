import { getOrInsert } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { type FieldPath, isObject, type JsonObject } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import { peerSelectors } from "../peer-selectors.ts";
import { actionOf, activeRules, listInField } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

const code = "ignored-domains";

/** Warns about domain names that have no effect. */
export function* domainWarnings(context: LintContext): Iterable<Warning> {
  for (const { entry, spec } of context.policies) {
    for (const [index, rule] of listInField(spec, "egress").entries()) {
      const destination = isObject(rule) ? rule["destination"] : undefined;
      if (!isObject(destination)) continue;
      yield* destinationWarnings(destination, entry, ["spec", "egress", index, "destination", "domains"]);
    }
  }
  yield* networkSetWarnings(context);
}

/** Checks the `domains` field of a rule's destination. `path` is the path of that field. */
function* destinationWarnings(destination: JsonObject, entry: Warning["entry"], path: FieldPath): Iterable<Warning> {
  const names = listInField(destination, "domains").map(String);
  for (const [index, name] of names.entries()) {
    if (!parseAddress(name)) continue;
    yield { code, entry, path: [...path, index], message: `"${name}" is an address and matches nothing; use nets` };
  }
}

/** Warns about a rule that selects a network set with domain names, if no rule gives those names an effect. */
function* networkSetWarnings({ policies, knownPolicies, inventory }: LintContext): Iterable<Warning> {
  const { members } = inventory;
  if (!members.some(({ domainSet }) => domainSet)) return;
  const allowRules = knownPolicies
    .filter((policy) => !policy.v1.untracked)
    .flatMap((policy) => activeRules(policy, "egress"))
    .filter((rule) => actionOf(rule) === "allow");
  // The inventory identifies a member by its index in `members`.
  const selects = (selector: string | undefined, index: number): boolean =>
    Boolean(selector && inventory.select(selector)?.has(index));
  const isAllowedDestination = (index: number): boolean =>
    allowRules.some((rule) => selects(rule.dst_selector, index) && !selects(rule["!dst_selector"], index));
  // Filled on demand, so that only the sets that the linted policies select are compared with all rules.
  const isUsedByIndex = new Map<number, boolean>();
  const isUsed = (index: number): boolean => getOrInsert(isUsedByIndex, index, () => isAllowedDestination(index));

  const calicoPolicies = policies.filter(({ isCalico }) => isCalico);
  for (const { policy, path, selector } of peerSelectors(calicoPolicies)) {
    const selected = [...(inventory.select(selector) ?? [])].sort((a, b) => a - b);
    // A rule that also selects endpoints, such as with all(), is not about the set.
    if (selected.some((index) => members[index]?.kind !== "set")) continue;
    const unused = selected.find((index) => members[index]?.domainSet && !isUsed(index));
    const name = unused === undefined ? undefined : members[unused]?.domainSet;
    if (name === undefined) continue;
    const message = `The allowedEgressDomains of network set ${name} have no effect: they count only for the destination of an egress Allow rule with connection tracking`;
    yield { code, entry: policy.entry, path, message };
  }
}
