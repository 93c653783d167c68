/** The shape of a default install, for which `processes` measures each process and the report computes totals. */
import { replicaCount } from "@bulrush/fleet";
import type { Role } from "./stack.ts";

/** Each pod is created or deleted once in this time. */
export const SECONDS_PER_POD_EVENT = 3600;

/**
 * Returns the number of Typha replicas for at least 5 nodes. Bulrush's are its default. Calico's are the fewest that its
 * `calico-typha.yaml` recommends for production: none up to 50 nodes, and then one per 200 nodes but at least three.
 */
export function typhaReplicas(stack: string, nodes: number): number {
  if (stack === "calico") return nodes <= 50 ? 0 : Math.max(3, Math.ceil(nodes / 200));
  return replicaCount(nodes);
}

/** Returns the number of processes of each role in an install. */
export function processCounts(stack: string, nodes: number): Record<Role, number> {
  return { agent: nodes, typha: typhaReplicas(stack, nodes), manager: stack === "calico" ? 0 : 1 };
}
