import type { JsonObject } from "./json-object.ts";

interface TierDefaults {
  readonly order: number;
  readonly defaultAction: "Deny" | "Pass";
}

function isNonEmpty(value: unknown): boolean {
  return Array.isArray(value) ? value.length > 0 : value !== undefined && value !== null;
}

/**
 * Returns the default `types` of a Calico policy: the directions that have rules, or Ingress if there are no rules.
 * Returns an empty object if `types` is already set.
 */
export function calicoPolicyTypes(spec: JsonObject): { types?: readonly string[] } {
  if (isNonEmpty(spec["types"])) return {};
  if (!isNonEmpty(spec["egress"])) return { types: ["Ingress"] };
  return { types: isNonEmpty(spec["ingress"]) ? ["Ingress", "Egress"] : ["Egress"] };
}

/**
 * Returns the default `policyTypes` of a Kubernetes policy: Ingress, plus Egress if there are egress rules. Returns an
 * empty object if `policyTypes` is already set.
 */
export function kubernetesPolicyTypes(spec: JsonObject): { policyTypes?: readonly string[] } {
  if (isNonEmpty(spec["policyTypes"])) return {};
  return { policyTypes: isNonEmpty(spec["egress"]) ? ["Ingress", "Egress"] : ["Ingress"] };
}

/** The built-in tiers, which exist even without a Tier resource. */
export const BUILT_IN_TIERS: Readonly<Record<string, TierDefaults>> = {
  "kube-admin": { order: 1000, defaultAction: "Pass" },
  default: { order: 1_000_000, defaultAction: "Deny" },
  "kube-baseline": { order: 10_000_000, defaultAction: "Pass" },
};

/** Returns the default `order` and `defaultAction` for the tier with this name. */
export function tierDefaults(name: string): TierDefaults {
  return Object.hasOwn(BUILT_IN_TIERS, name)
    ? (BUILT_IN_TIERS[name] as TierDefaults)
    : { order: 1_000_000, defaultAction: "Deny" };
}
