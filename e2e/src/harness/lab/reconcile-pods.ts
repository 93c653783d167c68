import type { LabNetwork } from "./network.ts";
import type { LabPlan } from "./plan.ts";
import type { Prober } from "./prober.ts";

/** Creates, replaces and removes pods and their listeners to match the plan. */
export function reconcilePods({ network, prober }: { network: LabNetwork; prober: Prober }, plan: LabPlan): void {
  const desired = new Map(plan.pods.map((pod) => [pod.name, pod]));
  for (const { plan: old, namespace } of network.pods) {
    if (JSON.stringify(desired.get(old.name)) === JSON.stringify(old)) continue;
    prober.remove(namespace);
    network.removePod(old.name);
  }
  for (const pod of plan.pods) {
    if (network.pod(pod.name) !== undefined) continue;
    const { namespace } = network.addPod(pod);
    for (const { protocol, port } of pod.ports) prober.serve(namespace, protocol, port);
  }
}
