/** The failures during which a cluster without policy must keep starting pods. */
import assert from "node:assert/strict";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { waitForRollout } from "../../harness/real-cluster/install.ts";
import { CLIENT_NODE } from "./pods.ts";

/**
 * Begins an outage, and calls `createPods` so that the pods' sandboxes are created during it. That call returns them as
 * `pod/NAME`. Returns the function that ends the outage.
 */
export type Outage = (cluster: Cluster, createPods: () => Promise<string[]>) => Promise<() => Promise<unknown>>;

const NAMESPACE = "--namespace=kube-system";

interface Pod {
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly containerStatuses: readonly { readonly containerID: string }[] };
}

/** Suspends every container of an app. Its connections and packet queues stay open, but nothing reads them. */
function frozen(app: string): Outage {
  return async (cluster, createPods) => {
    const { items } = await cluster.get<{ items: Pod[] }>("pods", NAMESPACE, `--selector=k8s-app=${app}`);
    assert(items.length > 0, `${app} has no pods`);
    const signal = async (name: string): Promise<void> => {
      const kill = ["ctr", "--namespace=k8s.io", "tasks", "kill", "--all", `--signal=${name}`];
      for (const { spec, status } of items)
        for (const { containerID } of status.containerStatuses)
          await cluster.node(spec.nodeName).sandbox.run([...kill, containerID.replace("containerd://", "")]);
    };
    await signal("SIGSTOP");
    await createPods();
    return () => signal("SIGCONT");
  };
}

/** Removes every pod of an app by patching the spec of its workload. The patch `restore` brings them back. */
function stopped(kind: string, app: string, stop: object, restore: object): Outage {
  return async (cluster, createPods) => {
    const patch = (spec: object): Promise<string> =>
      cluster.kubectl("patch", NAMESPACE, kind, app, `--patch=${JSON.stringify({ spec })}`);
    await patch(stop);
    await cluster.wait("delete", "pods", NAMESPACE, `--selector=k8s-app=${app}`);
    await createPods();
    return async () => {
      await patch(restore);
      await waitForRollout(cluster);
    };
  };
}

const requireNodeLabel = (value: string | null): object => ({
  template: { spec: { nodeSelector: { outage: value } } },
});

/** Resets every node's connections to the API server, as if its process had ended. */
const apiServerDown: Outage = async (cluster, createPods) => {
  const { sandbox } = cluster.node(CLIENT_NODE);
  // The kubelet must learn of the pods before the outage, so their sandboxes wait for the IPAM plugin's lock.
  const lockHolder = await sandbox.shell(`
    exec 9</var/lib/cni/networks/*/lock
    flock 9
    sleep infinity </dev/null &>/dev/null &
    echo $!`);
  const pods = await createPods();
  await cluster.wait("jsonpath={.status.startTime}", ...pods);
  await cluster.controlPlane.run(
    ["nft", "--file=-"],
    `table inet outage {
      chain input { type filter hook input priority 0; iifname br0 tcp dport 6443 reject with tcp reset; }
    }`,
  );
  await assert.rejects(sandbox.shell("kubectl get --raw /readyz"), /refused/);
  await sandbox.shell(`kill ${lockHolder}`);
  return () => cluster.controlPlane.shell("nft delete table inet outage");
};

/** The outages by name. The API server's is last, because the kubelets take a while to reconnect. */
export const OUTAGES: ReadonlyMap<string, Outage> = new Map([
  ["agent-stopped", stopped("daemonset", "bulrush-agent", requireNodeLabel("none"), requireNodeLabel(null))],
  ["typha-stopped", stopped("deployment", "calico-typha", { replicas: 0 }, { replicas: 1 })],
  ["agent-frozen", frozen("bulrush-agent")],
  ["typha-frozen", frozen("calico-typha")],
  ["api-server-down", apiServerDown],
]);

/** The outages that restart no pod, and so take only seconds. */
export const QUICK_OUTAGES: readonly string[] = ["agent-frozen", "typha-frozen", "api-server-down"];
