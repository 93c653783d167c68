import type { Direction } from "@bulrush/model";
import type { Outcome } from "./flow.ts";
import { isKubernetesPolicy, policyName } from "./policy-name.ts";
import { ruleLabel } from "./rule-label.ts";

/**
 * Formats the cause of a verdict or step, to follow "allow by" or "deny by". Returns "" if no policy or tier decided.
 *
 * - Kubernetes: "NetworkPolicy shop/db ingress[0]", "NetworkPolicy shop/db (no rule allows it)" or "default (the pod is
 *   not isolated)".
 * - Calico: "GlobalNetworkPolicy/p ingress[0] (tier t)" or "the end of tier t".
 */
export function decidedBy(side: Pick<Outcome, "tier" | "policy" | "rule" | "by">, direction: Direction): string {
  if (side.by !== undefined) return side.by;
  // A Kubernetes rule converts to several rules, so `side.rule` is not its position in the manifest.
  if (isKubernetesPolicy(side.policy)) return policyName(side.policy);
  const rule = side.rule === null ? "" : ` ${ruleLabel(direction, side.rule)}`;
  const tier = side.tier === "" ? "" : ` (tier ${side.tier})`;
  if (side.policy !== "") return `${side.policy}${rule}${tier}`;
  return side.tier === "" ? "" : `the end of tier ${side.tier}`;
}
