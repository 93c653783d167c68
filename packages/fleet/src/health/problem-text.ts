/** Wording that several groups of problems share. */
import type { ClusterFacts, UnreadyPod } from "./fleet-facts.ts";

export const LAG_REMEDY = "Check the agent's log and CPU usage";

export function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

export function inspectPod({ pod, remedy }: UnreadyPod, { namespace }: ClusterFacts): string {
  return remedy ?? `Run kubectl -n ${namespace} describe pod ${pod}, and read its log`;
}
