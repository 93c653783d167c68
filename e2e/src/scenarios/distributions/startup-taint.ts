/** Installs, tests and uninstalls Bulrush on a cluster whose only node has the startup taint. */
import assert from "node:assert/strict";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { V1Pod } from "@kubernetes/client-node";
import { CONTROL_PLANE } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { hostPeers, isolate, pod } from "../../harness/real-cluster/workloads.ts";
import { expectNoLeftovers, NAMESPACE } from "./checks.ts";

export const TAINTED_KUBELET: object = { registerWithTaints: [{ key: STARTUP_TAINT, effect: "NoSchedule" }] };

const SERVER = CONTROL_PLANE[0];
const DENIED_PORT = 7101;
const ALLOWED_PORT = 7102;
const LISTEN = `for (const port of [${DENIED_PORT}, ${ALLOWED_PORT}])
  net.createServer((socket) => socket.on("error", () => {}).end()).listen(port)`;
const POLICY = isolate("client", { egress: [{ to: hostPeers(CONTROL_PLANE), ports: [{ port: ALLOWED_PORT }] }] });

/** The pod's first packet goes to the denied port. Neither connection is tried twice. */
const CLIENT_SCRIPT = `
  try() { nc -w $2 ${SERVER} $1 </dev/null >/dev/null 2>&1 && echo open || echo closed; }
  echo "denied port $(try ${DENIED_PORT} 3), allowed port $(try ${ALLOWED_PORT} 30)"
  exec sleep 2147483647`;

/** Keeps the node's agent from Typha, which runs on the same node. */
const BLOCK_TYPHA = `nft -f - <<EOF
table inet hold {
  chain output {
    type filter hook output priority 0;
    tcp dport 5473 drop
  }
}
EOF`;

function client(name: string, node: ClusterNode, tolerations: readonly object[] = []): object {
  const plain = pod(name, node.name, { command: ["sh", "-c", CLIENT_SCRIPT] }) as { spec: object };
  return { ...plain, spec: { ...plain.spec, tolerations } };
}

/** Waits for a client to start, and returns the outcome of its two connections. */
function outcomeOf(cluster: Cluster, name: string): Promise<string> {
  const read = async (): Promise<string> => {
    const log = await cluster.kubectl("logs", name);
    assert.match(log, /allowed port/);
    return log.trim();
  };
  return waitFor(`the connections of ${name}`, read, CLUSTER_WAIT);
}

async function isTainted(cluster: Cluster): Promise<boolean> {
  return (await followGuide(cluster, "list-taints")).includes(STARTUP_TAINT);
}

async function expectHeldBack(cluster: Cluster, name: string): Promise<void> {
  const { spec, status } = await cluster.get<V1Pod>("pod", name);
  assert.equal(spec?.nodeName, undefined, `${name} was scheduled before its node enforced policy`);
  assert.match(status?.conditions?.find(({ type }) => type === "PodScheduled")?.message ?? "", /untolerated taint/);
  assert.ok(await isTainted(cluster));
}

/** Shows that the client can tell an unprotected node: a pod that ignores the taint reaches the denied port. */
async function expectOpenWithoutAgent(cluster: Cluster, node: ClusterNode): Promise<void> {
  cluster.controlPlane.daemon(process.execPath, ["-e", LISTEN]);
  const connect = (): Promise<string> => node.sandbox.shell(`exec 3<>/dev/tcp/${SERVER}/${ALLOWED_PORT}; echo open`);
  await waitFor("the server to listen", connect, CLUSTER_WAIT);
  await cluster.apply(POLICY, client("client-1", node, [{ key: STARTUP_TAINT, operator: "Exists" }]));
  assert.equal(await outcomeOf(cluster, "client-1"), "denied port open, allowed port open");
  await cluster.kubectl("delete", "pod/client-1");
}

/** Waits until Typha and the agent run, checks that the pod still waits, and only then lets the agent reach Typha. */
async function releaseAgent(cluster: Cluster, node: ClusterNode, waitingPod: string): Promise<void> {
  const expectRunning = async (): Promise<void> => {
    const typha = ["get", NAMESPACE, "deployment/calico-typha", "--output=jsonpath={.status.readyReplicas}"];
    assert.equal(await cluster.kubectl(...typha), "1");
    assert.match(await cluster.kubectl("logs", NAMESPACE, "daemonset/bulrush-agent"), /Starting/);
  };
  await waitFor("Typha and the agent to run on the tainted node", expectRunning, CLUSTER_WAIT);
  await expectHeldBack(cluster, waitingPod);
  progress("Letting the agent reach Typha");
  await node.sandbox.shell("nft delete table inet hold");
}

export async function installOnTaintedNode(cluster: Cluster, node: ClusterNode): Promise<void> {
  await expectOpenWithoutAgent(cluster, node);
  await cluster.apply(client("client-2", node));
  await waitFor("the scheduler to hold the pod back", () => expectHeldBack(cluster, "client-2"), CLUSTER_WAIT);

  await node.sandbox.shell(BLOCK_TYPHA);
  await Promise.all([followGuide(cluster, "install"), releaseAgent(cluster, node, "client-2")]);
  assert.equal(await outcomeOf(cluster, "client-2"), "denied port closed, allowed port open");
  await cluster.kubectl("delete", "pod/client-2", "networkpolicies.networking.k8s.io/client");

  progress("Tainting a node that enforces policy");
  await followGuide(cluster, "add-startup-taint", { node: node.name });
  await waitFor("the agent to remove the taint again", async () => !(await isTainted(cluster)), CLUSTER_WAIT);

  progress("Tainting a node whose agent may not remove the taint");
  await followGuide(cluster, "disable-startup-taint");
  await followGuide(cluster, "add-startup-taint", { node: node.name });
  const expectReason = async (): Promise<void> =>
    assert.match(await followGuide(cluster, "explain-startup-taint"), /StartupTaintKept: .* not configured to remove/);
  await waitFor("status to explain the taint", expectReason, CLUSTER_WAIT);
  await followGuide(cluster, "verify");
  await followGuide(cluster, "uninstall");
  await expectNoLeftovers(cluster, node);
  assert.ok(await isTainted(cluster), "The uninstall removed a taint that the operator set");
  await followGuide(cluster, "remove-startup-taint", { node: node.name });
  assert.ok(!(await isTainted(cluster)));
}
