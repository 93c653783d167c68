import { isDraft } from "@bulrush/analysis/suggest";
import { isCalicoVersion, type Resource } from "@bulrush/model";

/** Maximum number of concurrent datastore writes. */
export const WRITE_CONCURRENCY = 32;

/** Kinds other than Namespace that other resources reference. */
const REFERENCED_KINDS: readonly string[] = ["Tier", "Profile", "ServiceAccount", "Node", "IPPool"];

/** Groups resources in dependency order, preserving input order within a group. Delete the groups in reverse. */
export function groupByDependencyOrder(resources: readonly Resource[]): readonly (readonly Resource[])[] {
  return Object.values(Object.groupBy(resources, rankOf)).filter((group) => group !== undefined);
}

/**
 * The first policy that selects a pod isolates it, so a pod with several policies lacks some rules between two writes
 * in any order. It lacks the fewest if a draft's Kubernetes policy comes before its Calico policy.
 */
function rankOf(resource: Resource): number {
  if (resource.kind === "Namespace") return 0;
  if (REFERENCED_KINDS.includes(resource.kind)) return 1;
  return isDraft(resource) && isCalicoVersion(resource.apiVersion) ? 3 : 2;
}
