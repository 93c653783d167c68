import { isCalicoKind, isObject, isPolicyKind, type Resource } from "@bulrush/model";

/** The annotation in which Calico stores a resource's original metadata as JSON. */
export const METADATA_ANNOTATION = "projectcalico.org/metadata";

/** Returns true for the policy kinds, whose stored name may differ from the name that the user chose. */
export function hasOriginalName(kind: string): boolean {
  return isPolicyKind(kind) && isCalicoKind(kind);
}

/**
 * Returns the name that the user chose for a resource. For a policy, this is `annotatedName` (from the metadata
 * annotation) if set. Otherwise it is the stored name, without the `default.` prefix if the policy is in the default
 * tier.
 */
export function originalName({ kind, metadata, spec }: Resource, annotatedName: unknown): string {
  if (!hasOriginalName(kind)) return metadata.name;
  if (typeof annotatedName === "string" && annotatedName !== "") return annotatedName;
  const tier = isObject(spec) ? (spec["tier"] ?? "") : "";
  const isDefault = tier === "" || tier === "default";
  return isDefault && metadata.name.startsWith("default.") ? metadata.name.slice("default.".length) : metadata.name;
}
