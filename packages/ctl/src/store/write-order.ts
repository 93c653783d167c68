import type { Resource } from "@bulrush/model";

/** Maximum number of concurrent datastore writes. */
export const WRITE_CONCURRENCY = 32;

/** Kinds other than Namespace that other resources reference. */
const REFERENCED_KINDS: readonly string[] = ["Tier", "Profile", "ServiceAccount", "Node", "IPPool"];

/** Groups resources in dependency order, preserving input order within a group. Delete the groups in reverse. */
export function groupByDependencyOrder(resources: readonly Resource[]): readonly (readonly Resource[])[] {
  const groups = Object.groupBy(resources, ({ kind }) =>
    kind === "Namespace" ? "namespaces" : REFERENCED_KINDS.includes(kind) ? "referenced" : "others",
  );
  return [groups.namespaces, groups.referenced, groups.others].filter((group) => group !== undefined);
}
