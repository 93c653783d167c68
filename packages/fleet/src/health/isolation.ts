import { pluralize } from "@bulrush/base";
import type { NamespaceIsolation } from "@bulrush/proto/admin";

/** Describes the totals, as in "3 of 5 workloads isolated for ingress, 1 for egress". */
export function isolationSummary(namespaces: readonly NamespaceIsolation[]): string {
  const sum = (field: "workloads" | "ingress" | "egress"): number =>
    namespaces.reduce((total, each) => total + each[field], 0);
  return `${sum("ingress")} of ${pluralize(sum("workloads"), "workload")} isolated for ingress, ${sum("egress")} for egress`;
}

/** Sorts namespaces by how many workloads are open for ingress, and then for egress. Ties keep their order. */
export function mostOpenFirst(namespaces: readonly NamespaceIsolation[]): NamespaceIsolation[] {
  const open = (each: NamespaceIsolation, direction: "ingress" | "egress"): number => each.workloads - each[direction];
  return namespaces.toSorted(
    (a, b) => open(b, "ingress") - open(a, "ingress") || open(b, "egress") - open(a, "egress"),
  );
}
