import type { Update, WorkloadEndpoint } from "@bulrush/model";
import type { CustomerCluster } from "./customer-cluster.ts";
import type { Operation } from "./steady-state.ts";
import { copyString } from "./workload.ts";

const OTHER_PORT = 9090;

function asDeletion(update: Update): Update {
  return { ...update, value: undefined, type: "deleted" };
}

/**
 * Returns the steady-state benchmark operations for the simulated multi-tenant cluster. Calico was measured with the
 * same operations.
 */
export function customerOperations(cluster: CustomerCluster): Operation[] {
  const remote = cluster.remotePodsInActiveNamespaces();
  const local = cluster.localPods();
  const remotePod = (target: number): Update => cluster.pod(remote[target] as number);
  const localPod = (target: number): Update => cluster.pod(local[target] as number);
  const customer = (target: number): number => cluster.customerOf(local[target] as number);
  const flipped = (target: number): Update => {
    const update = remotePod(target);
    const value = update.value as WorkloadEndpoint;
    const enabled = value.labels?.get("enabled") === "1" ? "0" : "1";
    return {
      ...update,
      value: { ...value, labels: new Map(value.labels).set(copyString("enabled"), copyString(enabled)) },
    };
  };
  const label = { targets: remote.length, set: flipped, revert: remotePod };
  const pod = { targets: remote.length, set: (target: number) => asDeletion(remotePod(target)), revert: remotePod };
  // Adding or deleting a pod changes 1.556 IP sets on average: every pod is in its namespace's IP set, and 5 of 9
  // remote pods are also in a second set.
  return [
    { ...label, name: "i-label", rounds: 2, repeats: 5, expected: { deltas: 1, deltaMembers: 1 } },
    { ...pod, name: "ii-pod", rounds: 2, repeats: 5, expected: { deltas: 1.556, deltaMembers: 1.556 } },
    {
      name: "iii-a-rule",
      targets: 200,
      rounds: 5,
      repeats: 5,
      set: (target) => cluster.policy(customer(target), OTHER_PORT),
      revert: (target) => cluster.policy(customer(target)),
      expected: { policies: 1, rules: 3, endpoints: 0, ipSets: 0 },
    },
    { ...label, name: "i-label-100-a-flush", rounds: 2, repeats: 5, perFlush: 100, expected: { deltaMembers: 1 } },
    { ...pod, name: "ii-pod-100-a-flush", rounds: 2, repeats: 5, perFlush: 100, expected: { deltaMembers: 1.556 } },
    {
      name: "v-local-pod-add",
      targets: 200,
      rounds: 5,
      repeats: 5,
      phases: "revert",
      set: (target) => asDeletion(localPod(target)),
      revert: localPod,
      expected: { endpoints: 1, policies: 1, profiles: 1, ipSets: 2, members: 15 },
    },
  ];
}
