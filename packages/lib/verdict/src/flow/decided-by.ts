import type { Outcome } from "./flow.ts";

/**
 * Formats the cause of a verdict or step, to follow "allow by" or "deny by". Returns "" if no policy or tier decided.
 *
 * - Kubernetes: "ingress rule 1 of NetworkPolicy shop/db", "NetworkPolicy shop/db (no rule allows it)" or "default (the
 *   pod is not isolated)".
 * - Calico: "GlobalNetworkPolicy/p, rule 0 (tier t)" or "the end of tier t".
 */
export function decidedBy(side: Pick<Outcome, "tier" | "policy" | "rule" | "by">): string {
  if (side.by !== undefined) return side.by;
  const rule = side.rule === null ? "" : `, rule ${side.rule}`;
  const tier = side.tier === "" ? "" : ` (tier ${side.tier})`;
  if (side.policy !== "") return `${side.policy}${rule}${tier}`;
  return side.tier === "" ? "" : `the end of tier ${side.tier}`;
}
