/** Checks the startup taint and the CNI gate, which hold pods back until a node enforces policy. */
import assert from "node:assert/strict";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { V1Node } from "@kubernetes/client-node";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { expectGate } from "../../harness/real-cluster/gate.ts";
import { isBuiltIn, type Network } from "../../harness/real-cluster/install.ts";

const NEW_NODE = { apiVersion: "v1", kind: "Node", metadata: { name: "new", labels: { "kubernetes.io/os": "linux" } } };

function hasStartupTaint({ spec }: V1Node): boolean {
  return spec?.taints?.some(({ key }) => key === STARTUP_TAINT) ?? false;
}

/** Uses a dry run, because a Node without a kubelet would keep Helm waiting for its agent. */
async function taintsNewNodes({ controlPlane }: Cluster): Promise<boolean> {
  const command = ["kubectl", "create", "--dry-run=server", "--output=json", "--filename=-"];
  const admitted = await controlPlane.run(command, JSON.stringify(NEW_NODE));
  return hasStartupTaint(JSON.parse(admitted) as V1Node);
}

/** Waits until the nodes have both guards, and none is tainted. The cluster must have a policy. */
export async function expectNodeGuards(cluster: Cluster, network: Network): Promise<void> {
  await expectGate(cluster, true);
  const expectTaints = async (): Promise<void> => {
    // Bulrush's own network needs no taint.
    assert.equal(await taintsNewNodes(cluster), !isBuiltIn(network));
    const { items } = await cluster.get<{ items: V1Node[] }>("nodes");
    const tainted = items.filter(hasStartupTaint).map(({ metadata }) => metadata?.name);
    assert.deepEqual(tainted, []);
  };
  await waitFor("the startup taint to apply only to new Nodes", expectTaints, CLUSTER_WAIT);
}
