import type { Direction } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import {
  actionOf,
  activeRules,
  type DirectionView,
  isUnconditional,
  type KnownPolicy,
  type PolicyView,
} from "../policy-view.ts";
import { selectEndpoints } from "../inventory.ts";
import type { Warning } from "../warning.ts";

/** Warns about policies in undefined tiers, and deny-only policies that also trigger the tier's default deny. */
export function* tierWarnings(context: LintContext): Iterable<Warning> {
  const { policies, inventory } = context;
  for (const policy of policies) {
    const { entry, v1, isCalico, isStaged } = policy;
    const tier = inventory.tiers.get(v1.tier);
    if (tier === undefined) {
      // Manifests without endpoints or tiers are probably partial, so the tier may be defined elsewhere.
      if (!inventory.hasEndpoints && !inventory.definesTiers) continue;
      const absence = inventory.place === "the manifests" ? "is not in the manifests" : "does not exist";
      const message = `Tier "${v1.tier}" ${absence}; without it, the policy is still enforced, after all other tiers, and denies the traffic that it does not allow or pass`;
      yield { code: "missing-tier", entry, path: ["spec", "tier"], message };
      continue;
    }
    if (!isCalico || isStaged || tier.defaultAction !== "Deny" || v1.untracked === true || v1.pre_dnat === true)
      continue;
    for (const view of policy.directions) {
      if (!isSelectiveDenyOnly(view) || isAllowedByOtherPolicies(policy, view.direction, context)) continue;
      const { direction } = view;
      const consequence = `all other ${direction} of the selected endpoints is denied too, at the end of the tier "${v1.tier}", unless another policy allows or passes it`;
      const message = `No rule allows or passes: ${consequence}; to deny only the matched traffic, add an Allow or Pass rule at the end`;
      yield { code: "tier-end-denies-rest", entry, path: ["spec", direction], message };
    }
  }
}

/** Returns whether the rules deny specific traffic and never allow or pass. A deny-all rule is assumed intentional. */
function isSelectiveDenyOnly({ isInTypes, rules }: DirectionView): boolean {
  const all = rules.flatMap(({ v1 }) => v1);
  const actions = all.map(actionOf);
  if (!isInTypes || !actions.includes("deny") || actions.includes("allow") || actions.includes("pass")) return false;
  return !all.some((rule) => actionOf(rule) === "deny" && isUnconditional(rule));
}

/** Returns whether every selected endpoint has another policy in the tier that allows or passes some traffic. */
function isAllowedByOtherPolicies(
  policy: PolicyView,
  direction: Direction,
  { knownPolicies, inventory }: LintContext,
): boolean {
  const others = knownPolicies.filter(
    (other) =>
      other !== policy &&
      !other.isStaged &&
      other.v1.tier === policy.v1.tier &&
      allowsOrPasses(other, direction) &&
      (other.key.namespace === "" || policy.key.namespace === "" || other.key.namespace === policy.key.namespace),
  );
  if (others.length === 0) return false;
  const selected = selectEndpoints(inventory, policy.v1.selector);
  const otherSelections = others.map((other) => inventory.select(other.v1.selector));
  return selected.every((member) => otherSelections.some((matched) => matched?.has(member) === true));
}

function allowsOrPasses(policy: KnownPolicy, direction: Direction): boolean {
  return activeRules(policy, direction).some((rule) => actionOf(rule) === "allow" || actionOf(rule) === "pass");
}
