import { formatList } from "@bulrush/base";
import { type Direction, NAMESPACE_PROFILE_PREFIX, ruleCounts } from "@bulrush/model";
import type { TierInfo } from "@bulrush/proto";
import { type ExplainStep, ruleListOf, type SideVerdict } from "./flow.ts";
import type { EvaluatedRules } from "./match-rule.ts";
import { isKubernetesPolicy, policyName } from "./policy-name.ts";
import { ruleLabel } from "./rule-label.ts";

type RuleId = Pick<ExplainStep, "policy" | "rule">;

const NETWORK_POLICY = /^(?:Staged)?KubernetesNetworkPolicy\//;

/** Returns the zero-based position in the manifest of a converted rule, or null if the step is not a rule. */
export function ruleIndex(state: EvaluatedRules, direction: Direction, { policy, rule }: RuleId): number | null {
  if (rule === null) return null;
  let end = 0;
  return (
    ruleCounts(state.policies.get(policy)?.policy ?? {}, direction)?.findIndex((count) => rule < (end += count)) ?? rule
  );
}

/** Names a rule of a Kubernetes policy: `ClusterNetworkPolicy p ingress[1] ("name")`. */
export function ruleName(state: EvaluatedRules, direction: Direction, id: RuleId): string {
  const rules = state.policies.get(id.policy)?.policy[ruleListOf(direction)];
  const name = rules?.[id.rule ?? 0]?.metadata?.annotations.get("name");
  const label = ruleLabel(direction, ruleIndex(state, direction, id) ?? 0);
  return `${policyName(id.policy)} ${label}${name === undefined ? "" : ` (${JSON.stringify(name)})`}`;
}

/**
 * Restates the deciding step of a pod's verdict in Kubernetes terms. Sets no `by` if a Calico policy, tier or
 * profile is the cause.
 *
 * @param enforced Returns the IDs of a tier's policies that apply to the pod.
 */
export function kubernetesCause(
  state: EvaluatedRules,
  {
    pod,
    direction,
    tiers,
  }: { readonly pod?: string; readonly direction: Direction; readonly tiers: readonly TierInfo[] },
  step: ExplainStep,
  enforced: (tier: TierInfo) => readonly string[],
): Partial<Pick<SideVerdict, "by" | "why" | "isolatedBy">> {
  if (pod === undefined) return {};
  if (isKubernetesPolicy(step.policy)) {
    const by = ruleName(state, direction, step);
    return { by, why: `${by} ${step.action === "allow" ? "allows" : "denies"} it` };
  }
  if (step.policy === "" && step.tier !== "") {
    const policies = tiers.filter(({ name }) => name === step.tier).flatMap(enforced);
    const isolatedBy = policies.filter((id) => NETWORK_POLICY.test(id));
    if (isolatedBy.length === 0) return {};
    if (isolatedBy.length < policies.length) return { isolatedBy };
    // "NetworkPolicy shop/a, shop/b"
    const names = formatList(isolatedBy.map((id, i) => policyName(id).replace(i === 0 ? "" : /^NetworkPolicy /, "")));
    const why = `${pod} is isolated for ${direction} by ${names}, and no ${direction} rule allows this flow`;
    return { by: `${names} (no rule allows it)`, why, isolatedBy };
  }
  const namespace = pod.slice(0, pod.indexOf("/"));
  if (step.policy !== `profile/${NAMESPACE_PROFILE_PREFIX}${namespace}`) return {};
  if (step.action === "deny")
    return state.namespaces?.has(namespace) !== false
      ? {}
      : { by: "default (the namespace is unknown)", why: `${pod} is in namespace ${namespace}, which does not exist` };
  if (tiers.flatMap(enforced).some((id) => NETWORK_POLICY.test(id) || !isKubernetesPolicy(id)))
    return { by: "default (no policy decides)", why: `no policy allows or denies it, and ${pod} is open by default` };
  return { by: "default (the pod is not isolated)", why: `no NetworkPolicy selects ${pod} for ${direction}` };
}
