/** The one rule about unsafe deletions, which `bulrushctl delete` and Typha's webhook both apply. */
import { BUILT_IN_TIERS } from "./policy-defaults.ts";
import type { Resource } from "./resource.ts";

/** With the value "true", this annotation lets an object be deleted despite {@link deletionRisk}. */
export const FORCE_DELETE_ANNOTATION = "bulrush.io/force-delete";

/**
 * Returns why a Calico resource must not be deleted, as sentences without the final period, or undefined if it may be.
 *
 * @param policyCount The number of stored policies in a Tier, including staged ones.
 */
export function deletionRisk(
  { kind, metadata }: Pick<Resource, "kind" | "metadata">,
  policyCount: number,
): string | undefined {
  const { name, annotations } = metadata;
  if (annotations?.[FORCE_DELETE_ANNOTATION] === "true") return undefined;
  if (kind === "ClusterInformation" && name === "default")
    return "Without the ClusterInformation, agents apply no changes, and new pods get no network";
  if (kind !== "Tier") return undefined;
  if (Object.hasOwn(BUILT_IN_TIERS, name))
    return `Tier ${name} is built in. Without it, its policies would be evaluated last`;
  if (policyCount === 0) return undefined;
  const policies = `${policyCount} ${policyCount === 1 ? "policy" : "policies"}`;
  return `Tier ${name} still has ${policies}, which would be evaluated last, after the Allow rules of other tiers. Delete or move them first`;
}
