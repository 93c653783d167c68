import type { Outcome } from "./flow.ts";

/**
 * Formats the cause of a verdict: "policy, rule 0 (tier t)", "the end of tier t", or "" if no policy or tier decided.
 */
export function decidedBy(side: Pick<Outcome, "tier" | "policy" | "rule">): string {
  const rule = side.rule === null ? "" : `, rule ${side.rule}`;
  const tier = side.tier === "" ? "" : ` (tier ${side.tier})`;
  if (side.policy !== "") return `${side.policy}${rule}${tier}`;
  return side.tier === "" ? "" : `the end of tier ${side.tier}`;
}
