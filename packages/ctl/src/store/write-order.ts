import type { Resource } from "@bulrush/model";

/** Maximum number of concurrent datastore writes. */
export const WRITE_CONCURRENCY = 32;

/** Kinds that other resources reference, grouped in the order in which they must be written. */
const DEPENDENCY_KINDS: readonly (readonly string[])[] = [
  ["Namespace"],
  ["Tier", "Profile", "ServiceAccount", "Node", "IPPool"],
];

/** Groups resources in dependency order, preserving input order within a group. Delete the groups in reverse. */
export function groupByDependencyOrder(resources: readonly Resource[]): readonly (readonly Resource[])[] {
  const rank = ({ kind }: Resource): number => {
    const index = DEPENDENCY_KINDS.findIndex((kinds) => kinds.includes(kind));
    return index < 0 ? DEPENDENCY_KINDS.length : index;
  };
  const groups = Map.groupBy(resources, rank);
  return [...groups.keys()].sort((a, b) => a - b).map((key) => groups.get(key) ?? []);
}
