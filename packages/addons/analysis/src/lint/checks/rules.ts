import { type FieldPath, isClusterKind } from "@bulrush/model";
import { ruleLabel } from "@bulrush/verdict";
import type { LintContext } from "../context.ts";
import { actionOf, type DirectionView, isUnconditional, type PolicyView, selectsEveryPod } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** Lists the policy types that have no rules on purpose. An empty list cannot say so, because the API server drops it. */
export const DENY_ALL_ANNOTATION = "bulrush.io/deny-all";

/** Warns about mistakes within a policy: types that do not match the rules, log-only rules and unreachable rules. */
export function* ruleWarnings({ policies, inventory }: LintContext): Iterable<Warning> {
  for (const policy of policies) {
    const { entry, directions, v1 } = policy;
    const hasRules = directions.some(({ rules }) => rules.length > 0);
    const endsInDeny = (inventory.tiers.get(v1.tier)?.defaultAction ?? "Deny") === "Deny";
    for (const view of directions) {
      const { direction, isInTypes, rules } = view;
      if (!isInTypes && rules.length > 0) {
        const message = `These rules have no effect: ${typeOf(view)} is not among the policy's types`;
        yield { code: "rules-without-type", entry, path: ["spec", direction], message };
        continue;
      }
      const isIntended = isMeantToDeny(policy, view);
      // Do not warn about a policy that has no rules at all, because that is the usual way to write a default deny.
      if (isInTypes && rules.length === 0 && hasRules && !isIntended && deniesWithoutRules(policy, endsInDeny)) {
        const message = `${typeOf(view)} is in the policy's types but has no rules, so all ${direction} of the selected endpoints is denied unless another policy allows or passes it`;
        yield { code: "type-without-rules", entry, path: typesField(policy), message };
      }
      if (!isInTypes) continue;
      yield* logWarnings(policy, view, endsInDeny);
      yield* unreachableWarnings(policy, view);
    }
  }
}

/** Recognizes a default deny that has exceptions in the other direction, such as for DNS. */
function isMeantToDeny(policy: PolicyView, view: DirectionView): boolean {
  const { name, annotations } = policy.entry.resource.metadata;
  if (annotations?.[DENY_ALL_ANNOTATION]?.includes(typeOf(view)) || name.includes("deny")) return true;
  // Egress without rules also denies DNS, and Kubernetes adds Ingress unasked to a policy that lists no types.
  return policy.isCalico && view.direction === "ingress" && selectsEveryPod(policy);
}

function typeOf({ direction }: DirectionView): string {
  return direction === "ingress" ? "Ingress" : "Egress";
}

function typesField({ isCalico }: PolicyView): FieldPath {
  return isCalico ? ["spec", "types"] : ["spec", "policyTypes"];
}

/**
 * Returns whether an explicit policy type without rules denies traffic. This is never true for a ClusterNetworkPolicy,
 * whose types follow from its rules, or in a tier whose default action is Pass.
 */
function deniesWithoutRules({ key, spec, isCalico }: PolicyView, endsInDeny: boolean): boolean {
  if (isClusterKind(key.kind) || !endsInDeny) return false;
  return Array.isArray(spec[isCalico ? "types" : "policyTypes"]);
}

function* logWarnings(
  { entry, isCalico, v1 }: PolicyView,
  view: DirectionView,
  endsInDeny: boolean,
): Iterable<Warning> {
  const { direction, rules } = view;
  const actions = rules.flatMap((rule) => rule.v1).map(actionOf);
  if (!isCalico || actions.length === 0 || actions.some((action) => action !== "log")) return;
  const consequence = endsInDeny
    ? `a Log rule does not allow traffic, so all ${direction} is denied at the end of the tier "${v1.tier}" unless another policy allows or passes it`
    : "a Log rule does not allow traffic";
  yield { code: "only-log-rules", entry, path: ["spec", direction], message: `All rules only log: ${consequence}` };
}

function* unreachableWarnings({ entry }: PolicyView, { direction, rules }: DirectionView): Iterable<Warning> {
  const last = rules.findIndex(({ v1 }) => v1.some((rule) => actionOf(rule) !== "log" && isUnconditional(rule)));
  const next = last < 0 ? undefined : rules[last + 1];
  if (next === undefined) return;
  const unreachableCount = rules.length - last - 1;
  const subject =
    unreachableCount === 1 ? "This rule is" : `This rule and all later rules (${unreachableCount} rules) are`;
  const message = `${subject} unreachable because ${ruleLabel(direction, last)} matches all traffic`;
  yield { code: "unreachable-rule", entry, path: next.path, message };
}
