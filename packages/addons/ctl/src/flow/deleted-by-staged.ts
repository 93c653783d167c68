import { policyIdText } from "@bulrush/calc";
import { isObject, policyKeyOf, type Resource } from "@bulrush/model";

/** Prefix of staged policy kinds. Removing the prefix yields the enforced kind. */
const STAGED = "Staged";

/**
 * Returns the IDs of the policies that staged policies with `stagedAction: Delete` would remove. The IDs must come from
 * manifests because the syncer does not send staged deletions.
 */
export function deletedByStaged(resources: readonly Resource[]): ReadonlySet<string> {
  const out = new Set<string>();
  for (const resource of resources) {
    const { kind = "", name = "", namespace = "" } = policyKeyOf(resource) ?? {};
    const { spec } = resource;
    if (!kind.startsWith(STAGED) || !isObject(spec) || spec["stagedAction"] !== "Delete") continue;
    out.add(policyIdText({ kind: kind.slice(STAGED.length), namespace, name }));
  }
  return out;
}
