// Formatted policy and endpoint IDs are long-lived map keys. They are built with join(), because in V8 a concatenated
// string keeps its parts in memory.

import type { PolicyID, WorkloadEndpointID } from "@bulrush/proto";

/** Formats a policy ID as `kind/namespace/name`, or `kind/name` for a cluster-scoped policy. The result is unique. */
export function policyIdText(id: { readonly kind: string; readonly namespace: string; readonly name: string }): string {
  return (id.namespace === "" ? [id.kind, id.name] : [id.kind, id.namespace, id.name]).join("/");
}

/** Formats a workload endpoint ID as `[host/]orchestrator/workload/endpoint`. */
export function workloadIdText(id: WorkloadEndpointID): string {
  const { hostname, orchestrator, workload, endpoint } = id;
  const local = [orchestrator, workload, endpoint];
  return (hostname === undefined ? local : [hostname, ...local]).join("/");
}

/** Returns true for staged policies, which are listed on endpoints but never enforced. */
export function isStaged(id: PolicyID): boolean {
  return id.kind.startsWith("Staged");
}
