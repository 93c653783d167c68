/** Test steps for the CNI gate with the real container runtime. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { waitForRollout } from "./install.ts";
import type { ClusterNode } from "./node.ts";
import { pod, SERVER_PORT } from "./workloads.ts";

const NAMESPACE = "--namespace=kube-system";

/** Waits until the readiness probe of the first node's agent returns text that matches `pattern`. */
export async function expectReadiness(cluster: Cluster, pattern: RegExp): Promise<void> {
  const script = 'fetch("http://localhost:9099/readiness").then((response) => response.text()).then(console.log)';
  const { sandbox } = cluster.nodes[0] ?? assert.fail("The cluster has no node");
  await waitFor(
    `the agent's readiness to match ${pattern}`,
    async () => assert.match(await sandbox.run([process.execPath, "-e", script]), pattern),
    CLUSTER_WAIT,
  );
}

/** Returns whether one of the node's CNI configurations names the gate. */
export async function hasGate({ layout, sandbox }: ClusterNode): Promise<boolean> {
  const configs = await sandbox.shell(`cat ${layout.confDir}/*.conf*`);
  return configs.includes("bulrush-gate");
}

/** Waits until every node has the gate, or none has. */
export async function expectGate(cluster: Cluster, isPlaced: boolean): Promise<void> {
  for (const node of cluster.nodes)
    await waitFor(
      `the gate to be ${isPlaced ? "placed on" : "removed from"} ${node.name}`,
      async () => (await hasGate(node)) === isPlaced,
      CLUSTER_WAIT,
    );
}

/** Runs `action` while no agent, Typha or manager has a pod, and waits until they are back. */
export async function whileBulrushIsDown(cluster: Cluster, action: () => Promise<void>): Promise<void> {
  const workloads = ["daemonset/bulrush-agent", "deployment/calico-typha", "deployment/bulrush-manager"];
  const patch = async (nodeSelector: object): Promise<void> => {
    const json = JSON.stringify({ spec: { template: { spec: { nodeSelector } } } });
    await cluster.kubectl("patch", NAMESPACE, ...workloads, `--patch=${json}`);
  };
  await patch({ down: "true" });
  // A Deployment keeps its old pods until new ones are ready.
  await cluster.kubectl("delete", NAMESPACE, "replicasets", "--selector=k8s-app in (calico-typha,bulrush-manager)");
  const selector = "--selector=k8s-app in (calico-typha,bulrush-manager,bulrush-agent)";
  await waitFor(
    "Bulrush's pods to end",
    async () => (await cluster.kubectl("get", "pods", NAMESPACE, selector, "--output=jsonpath={..nodeName}")) === "",
    CLUSTER_WAIT,
  );
  await action();
  await patch({ down: null });
  await waitForRollout(cluster);
}

/**
 * Reboots a node. A pod that it ran before must then start again and answer, and so must a new pod. No policy may
 * select the pods of the app `survivor`.
 */
export async function expectPodsAfterReboot(cluster: Cluster, node: ClusterNode): Promise<void> {
  progress(`Rebooting ${node.name}, which must then run pods`);
  const server = { command: ["httpd", "-f", "-p", String(SERVER_PORT)] };
  await cluster.apply(pod("survivor-1", node.name, server));
  await cluster.wait("condition=Ready", "pod/survivor-1");
  await cluster.reboot(node);
  await cluster.apply(pod("survivor-2", node.name));
  await cluster.wait("condition=Ready", "pod/survivor-2");
  await waitFor(
    "the new pod to reach the restarted one",
    async () => {
      const address = await cluster.kubectl("get", "pod/survivor-1", "--output=jsonpath={.status.podIP}");
      await cluster.kubectl("exec", "survivor-2", "--", "sh", "-c", `nc -w 2 ${address} ${SERVER_PORT} </dev/null`);
    },
    CLUSTER_WAIT,
  );
  await cluster.kubectl("delete", "pods", "--selector=app=survivor");
}
