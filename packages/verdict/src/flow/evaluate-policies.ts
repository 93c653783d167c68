import { formatList } from "@bulrush/base";
import type { StateWorkload } from "@bulrush/calc";
import { isStaged, policyIdText } from "@bulrush/calc/id-text";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule, TierInfo } from "@bulrush/proto";
import { type ExplainStep, type Outcome, ruleListOf, type SideVerdict } from "./flow.ts";
import { kubernetesCause, ruleIndex } from "./kubernetes-cause.ts";
import { type RuleContext, matchRule } from "./match-rule.ts";
import { ruleLabel } from "./rule-label.ts";

/** The tiers and profiles that apply to a packet at one stage of its path. */
export interface PolicyLists {
  readonly direction: Direction;
  readonly tiers: readonly TierInfo[];
  readonly profiles: readonly string[];
  /**
   * The default actions that apply when no rule decides.
   *
   * - all: the default action of each tier with an enforced policy, then the profiles, then deny.
   * - tiers: only the tier defaults. Used for forwarded traffic at a host endpoint.
   * - none: no default actions. Used for doNotTrack and preDNAT, which fall through to normal policy.
   */
  readonly defaults: "all" | "tiers" | "none";
  /** The pod to which the lists apply, as `namespace/name`. If set, verdicts use Kubernetes terms where they can. */
  readonly pod?: string;
}

export function workloadLists({ id, endpoint }: StateWorkload, direction: Direction): PolicyLists {
  const lists = { direction, tiers: endpoint.tiers, profiles: endpoint.profile_ids, defaults: "all" } as const;
  return id.orchestrator === "k8s" ? { ...lists, pod: id.workload } : lists;
}

/** Hypothetical policy changes to apply during evaluation. */
export interface WhatIfOptions {
  /** A rule, or a tier's default action, that evaluation skips in order to find what would match the flow next. */
  readonly without?: Pick<ExplainStep, "tier" | "policy" | "rule">;
  /** If set, staged policies are enforced and replace the policies with these IDs (`kind/namespace/name`). */
  readonly enforced?: ReadonlySet<string>;
}

export interface ListVerdict extends Outcome, Pick<SideVerdict, "isolatedBy"> {
  readonly steps: readonly ExplainStep[];
}

/**
 * Evaluates a packet against tiers and then profiles, and returns the verdict with every step.
 *
 * Tiers, policies and rules are evaluated in order. Allow and deny are final, log continues with the next rule, and
 * pass skips to the next tier or profile. If no rule matches, `lists.defaults` selects the default action.
 */
export function evaluatePolicies(context: RuleContext, lists: PolicyLists, options: WhatIfOptions = {}): ListVerdict {
  const steps: ExplainStep[] = [];
  const evaluation: Evaluation = { context, direction: lists.direction, options, steps };
  const toVerdict = (step: ExplainStep, why: string): ListVerdict => ({
    verdict: step.action === "allow" ? "allow" : "deny",
    tier: step.tier,
    policy: step.policy,
    rule: step.rule,
    why,
    ...kubernetesCause(context.state, lists, step, (tier) => enforcedPolicies(evaluation, tier)),
    steps,
  });
  for (const tier of lists.tiers) {
    const result = evaluateTier(evaluation, tier);
    if (result === "pass" || result === "empty") continue;
    if (result !== "end") return toVerdict(result, `${result.policy} ${ruleDecision(result, lists.direction)}`);
    if (lists.defaults === "none" || isExcluded(evaluation, { tier: tier.name, policy: "", rule: null })) continue;
    const passes = tier.default_action === "Pass";
    const why = passes
      ? `no rule in tier ${tier.name} matched; the tier's default action is Pass`
      : `no rule in tier ${tier.name} matched, and the tier has policies that apply to the endpoint (${formatList(enforcedPolicies(evaluation, tier))}): the tier denies by default`;
    const step = defaultStep(tier.name, passes ? "pass" : "deny", why);
    steps.push(step);
    if (!passes) return toVerdict(step, why);
  }
  if (lists.defaults !== "all")
    return {
      verdict: "none",
      tier: "",
      policy: "",
      rule: null,
      why: "no rule allowed or denied the packet; evaluation continues with the next stage",
      steps,
    };
  for (const name of lists.profiles) {
    const rules = context.state.profiles.get(name)?.[ruleListOf(lists.direction)];
    const result = evaluateRules(evaluation, "", `profile/${name}`, rules ?? []);
    if (result === undefined || result.action === "pass") continue;
    return toVerdict(result, `profile ${name} ${ruleDecision(result, lists.direction)}`);
  }
  const why =
    lists.profiles.length === 0
      ? "no policy decided, and the endpoint has no profile: denied by default"
      : "neither policies nor profiles decided: denied by default";
  const step = defaultStep("", "deny", why);
  steps.push(step);
  return toVerdict(step, why);
}

interface Evaluation {
  readonly context: RuleContext;
  readonly direction: Direction;
  readonly options: WhatIfOptions;
  readonly steps: ExplainStep[];
}

/**
 * Evaluates one tier. Returns the deciding step, "pass" if a pass rule matched, "end" if no rule decided, or "empty" if
 * the tier has no enforced policy.
 */
function evaluateTier(
  evaluation: Evaluation,
  { name: tier, ...lists }: TierInfo,
): ExplainStep | "pass" | "end" | "empty" {
  const { enforced } = evaluation.options;
  let isEmpty = true;
  for (const id of lists[`${evaluation.direction}_policies`]) {
    const text = policyIdText(id);
    if (enforced === undefined ? isStaged(id) : enforced.has(text)) {
      const why = enforced
        ? "replaced by the staged policy with the same name"
        : "the policy is staged and not enforced";
      evaluation.steps.push({ tier, policy: text, rule: null, outcome: "skipped", action: "none", why });
      continue;
    }
    isEmpty = false;
    const rules = evaluation.context.state.policies.get(text)?.policy[ruleListOf(evaluation.direction)];
    const result = evaluateRules(evaluation, tier, text, rules ?? []);
    if (result === undefined) continue;
    return result.action === "pass" ? "pass" : result;
  }
  return isEmpty ? "empty" : "end";
}

/** Returns the IDs of the tier's enforced policies, which trigger its default action even if they have no rules. */
export function enforcedPolicies(
  { direction, options: { enforced } }: Pick<Evaluation, "direction" | "options">,
  tier: TierInfo,
): string[] {
  const ids = tier[`${direction}_policies`].filter((id) =>
    enforced === undefined ? !isStaged(id) : !enforced.has(policyIdText(id)),
  );
  return ids.map(policyIdText);
}

/** Records a step for each evaluated rule. Returns the step of the first matching allow, deny or pass rule, if any. */
function evaluateRules(
  evaluation: Evaluation,
  tier: string,
  policy: string,
  rules: readonly DataplaneRule[],
): ExplainStep | undefined {
  const { context, steps } = evaluation;
  for (const [i, rule] of rules.entries()) {
    if (isExcluded(evaluation, { tier, policy, rule: i })) continue;
    const result = matchRule(rule, context);
    if (result.outcome !== "matched") {
      steps.push({ tier, policy, rule: i, outcome: result.outcome, action: "none", why: result.why });
      continue;
    }
    const why =
      rule.action === "log"
        ? "all conditions match; the packet is logged and evaluation continues"
        : "all conditions match";
    const step: ExplainStep = { tier, policy, rule: i, outcome: "matched", action: rule.action, why };
    steps.push(step);
    if (rule.action !== "log") return step;
  }
  return undefined;
}

/** Returns whether a step is part of `without`, which stands for all the rules that one Kubernetes rule converts to. */
function isExcluded(
  { context: { state }, direction, options: { without } }: Evaluation,
  step: Pick<ExplainStep, "tier" | "policy" | "rule">,
): boolean {
  if (without?.tier !== step.tier || without.policy !== step.policy) return false;
  return ruleIndex(state, direction, without) === ruleIndex(state, direction, step);
}

function defaultStep(tier: string, action: "pass" | "deny", why: string): ExplainStep {
  return { tier, policy: "", rule: null, outcome: "ended", action, why };
}

/** Returns "ingress[0] allows it". */
function ruleDecision({ action, rule }: ExplainStep, direction: Direction): string {
  return `${ruleLabel(direction, rule ?? 0)} ${action === "allow" ? "allows" : "denies"} it`;
}
