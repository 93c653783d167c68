import { isStaged, policyIdText } from "@bulrush/calc/id-text";
import type { Outcome } from "./flow.ts";
import { type PolicyLists, evaluatePolicies } from "./evaluate-policies.ts";
import type { RuleContext } from "./match-rule.ts";

export interface WhatIfDetails {
  /** Whether each verdict also has `next` and `staged`. See {@link evaluateWhatIfs}. */
  readonly whatIf?: boolean;
  /** IDs (`kind/namespace/name`) of the policies that staged policies would replace or delete. */
  readonly replacedByStaged?: ReadonlySet<string>;
}

/**
 * Computes two hypothetical outcomes of a flow: `next`, if the rule that decided its verdict were removed, and
 * `staged`, if the staged policies were enforced.
 * @param replaced IDs of policies that are replaced or deleted by staged policies outside `lists`.
 */
export function evaluateWhatIfs(
  context: RuleContext,
  lists: PolicyLists,
  decision: Outcome,
  replaced: ReadonlySet<string> = new Set(),
): { readonly next?: Outcome; readonly staged?: Outcome } {
  const isFinalDefault = decision.tier === "" && (decision.policy === "" || decision.by !== undefined);
  const next = isFinalDefault ? undefined : outcomeOf(evaluatePolicies(context, lists, { without: decision }));
  const replacedIds = findReplacedPolicies(lists, replaced);
  const staged =
    replacedIds === undefined ? undefined : outcomeOf(evaluatePolicies(context, lists, { enforced: replacedIds }));
  return { ...(next && { next }), ...(staged && { staged }) };
}

/**
 * Returns the IDs of the policies that staged policies would replace. Returns undefined if enforcing the staged
 * policies would change nothing in `tiers`.
 */
export function findReplacedPolicies(
  { tiers }: PolicyLists,
  known: ReadonlySet<string>,
): ReadonlySet<string> | undefined {
  const out = new Set(known);
  let isAffected = false;
  for (const tier of tiers)
    for (const id of [...tier.ingress_policies, ...tier.egress_policies]) {
      if (isStaged(id)) out.add(policyIdText({ ...id, kind: id.kind.slice("Staged".length) }));
      isAffected ||= isStaged(id) || known.has(policyIdText(id));
    }
  return isAffected ? out : undefined;
}

function outcomeOf({ verdict, tier, policy, rule, by, why }: Outcome): Outcome {
  return { verdict, tier, policy, rule, ...(by !== undefined && { by }), why };
}
