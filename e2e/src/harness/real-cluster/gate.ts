/** Test steps for the CNI gate with the real container runtime. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { REPOSITORY } from "../paths.ts";
import { progress } from "./cache.ts";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { waitForRollout } from "./install.ts";
import { pod } from "./workloads.ts";

const NAMESPACE = "--namespace=kube-system";

/** Waits until the readiness probe of node-1's agent returns text that matches `pattern`. */
export async function expectReadiness(cluster: Cluster, pattern: RegExp): Promise<void> {
  const script = 'fetch("http://localhost:9099/readiness").then((response) => response.text()).then(console.log)';
  await waitFor(
    `the agent's readiness to match ${pattern}`,
    async () => assert.match(await cluster.node("node-1").sandbox.run([process.execPath, "-e", script]), pattern),
    CLUSTER_WAIT,
  );
}

/**
 * Enables the gate with a `cni.binDir` that has all the plugins but that containerd does not use. A new pod must start,
 * and the agent must name the directory. Needs another CNI, on nodes that never had the gate. Rolls the release back.
 */
export async function survivesWrongPluginDirectory(cluster: Cluster): Promise<void> {
  progress("Enabling the CNI gate with a wrong plugin directory");
  const helm = (...args: string[]) => cluster.controlPlane.run(["helm", NAMESPACE, ...args]);
  for (const node of cluster.nodes) await node.sandbox.shell("cp -a /opt/cni/bin /var/lib/unused");
  const values = "--set=cniGate.enabled=true,cni.binDir=/var/lib/unused";
  await helm("upgrade", "bulrush", join(REPOSITORY, "deploy/helm/bulrush"), "--reset-then-reuse-values", values);
  await waitForRollout(cluster);
  await expectReadiness(cluster, /no pod has started since/);
  await cluster.apply(pod("gate-probe", "node-1"));
  await expectReadiness(cluster, /NOT READY.*did not call the gate.*\/var\/lib\/unused/);
  await cluster.wait("condition=Ready", "pod/gate-probe");
  await cluster.kubectl("delete", "pod/gate-probe");
  await helm("rollback", "bulrush");
  await waitForRollout(cluster);
}
