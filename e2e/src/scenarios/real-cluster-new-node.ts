/** The stage of `real-cluster` in which nodes join beside another CNI plugin, with the chart's default values. */
import assert from "node:assert/strict";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { V1Node, V1Pod } from "@kubernetes/client-node";
import { CONTROL_PLANE } from "../harness/real-cluster/addresses.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import type { CniNetwork } from "../harness/real-cluster/cni.ts";
import { CLUSTER_WAIT } from "../harness/real-cluster/deadline.ts";
import { waitForRollout } from "../harness/real-cluster/install.ts";
import { hostPeers, isolate, pod } from "../harness/real-cluster/workloads.ts";

const NAMESPACE = "--namespace=kube-system";
const SERVER = CONTROL_PLANE[0];
const DENIED_PORT = 7201;
const ALLOWED_PORT = 7202;
const LISTEN = `for (const port of [${DENIED_PORT}, ${ALLOWED_PORT}])
  net.createServer((socket) => socket.on("error", () => {}).end()).listen(port)`;
/** Counts every packet for the denied port where it arrives, so that even a lone SYN is noticed. */
const COUNT_PACKETS = `nft -f - <<EOF
table inet newcomer {
  chain input {
    type filter hook input priority 0;
    tcp dport ${DENIED_PORT} counter
  }
}
EOF`;
/** The pod's first packet goes to the denied port. */
const CLIENT_SCRIPT = `
  try() { nc -w $2 ${SERVER} $1 </dev/null >/dev/null 2>&1 && echo open || echo closed; }
  echo "denied port $(try ${DENIED_PORT} 3), allowed port $(try ${ALLOWED_PORT} 30)"
  exec sleep 2147483647`;

const HOLD = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: "hold-bulrush" } };
/** Keeps Bulrush's new pods from being scheduled, as a slow image pull would keep them from starting. */
const HOLD_BULRUSH = [
  {
    ...HOLD,
    kind: "ValidatingAdmissionPolicy",
    spec: {
      matchConstraints: {
        resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods/binding"] }],
      },
      validations: [{ expression: "!request.name.matches('^(bulrush-|calico-typha-)')" }],
    },
  },
  {
    ...HOLD,
    kind: "ValidatingAdmissionPolicyBinding",
    spec: { policyName: "hold-bulrush", validationActions: ["Deny"] },
  },
];

/** Returns once the API server enforces the hold, which it does only some time after the policy is stored. */
async function holdBulrush(cluster: Cluster): Promise<void> {
  await cluster.apply(...HOLD_BULRUSH);
  const name = "bulrush-absent";
  const binding = { apiVersion: "v1", kind: "Binding", metadata: { name }, target: { name: "node-1" } };
  const command = ["kubectl", "create", `--raw=/api/v1/namespaces/kube-system/pods/${name}/binding`, "--filename=-"];
  const expectRefusal = (): Promise<void> =>
    assert.rejects(cluster.controlPlane.run(command, JSON.stringify(binding)), /hold-bulrush/);
  await waitFor("the hold to refuse a binding", expectRefusal, CLUSTER_WAIT);
}

async function releaseBulrush(cluster: Cluster): Promise<void> {
  await cluster.kubectl("delete", "validatingadmissionpolicybinding,validatingadmissionpolicy", "hold-bulrush");
  // The scheduler would retry these pods only after a backoff.
  await cluster.kubectl("delete", "pods", NAMESPACE, "--field-selector=spec.nodeName=");
}

/** Adds a node with a pod that already waits for it, as in a scale-up. Returns the node's name. */
async function join(cluster: Cluster, network: CniNetwork): Promise<string> {
  await cluster.addNodes(1);
  const { name } = cluster.nodes.at(-1) ?? assert.fail("The cluster has no node");
  // The node is not ready before it has a pod network.
  await cluster.apply(pod("newcomer", name, { command: ["sh", "-c", CLIENT_SCRIPT] }));
  await cluster.installCni(network);
  return name;
}

async function taintsOf(cluster: Cluster, node: string): Promise<string[]> {
  const { spec } = await cluster.get<V1Node>("node", node);
  return (spec?.taints ?? []).map(({ key }) => key);
}

function outcome(cluster: Cluster): Promise<string> {
  const read = async (): Promise<string> => {
    const log = await cluster.kubectl("logs", "newcomer");
    assert.match(log, /allowed port/);
    return log.trim();
  };
  return waitFor("the connections of the new node's pod", read, CLUSTER_WAIT);
}

async function deniedPackets(cluster: Cluster): Promise<number> {
  const table = await cluster.controlPlane.shell("nft list table inet newcomer");
  return Number(/counter packets (\d+)/.exec(table)?.[1] ?? assert.fail(table));
}

async function joinUnderDenyPolicy(cluster: Cluster, network: CniNetwork): Promise<void> {
  progress("Adding a node under a deny policy, with an agent that starts late");
  const egress = [{ to: hostPeers(CONTROL_PLANE), ports: [{ port: ALLOWED_PORT }] }];
  await cluster.apply(isolate("newcomer", { egress }));
  await holdBulrush(cluster);
  const node = await join(cluster, network);
  const expectHeldBack = async (): Promise<void> => {
    assert.deepEqual(await taintsOf(cluster, node), [STARTUP_TAINT]);
    const { status } = await cluster.get<V1Pod>("pod", "newcomer");
    assert.match(status?.conditions?.find(({ type }) => type === "PodScheduled")?.message ?? "", /untolerated taint/);
  };
  await waitFor("only the startup taint to hold the pod back", expectHeldBack, CLUSTER_WAIT);

  await releaseBulrush(cluster);
  assert.equal(await outcome(cluster), "denied port closed, allowed port open");
  assert.equal(await deniedPackets(cluster), 0);
  assert.deepEqual(await taintsOf(cluster, node), []);
  await cluster.kubectl("delete", "pod/newcomer", "networkpolicies.networking.k8s.io/newcomer");
  await cluster.removeNode(cluster.node(node));
}

/** Also the control of the other case: without the policy, the same client reaches the port, and its packets are counted. */
async function joinWhileDown(cluster: Cluster, network: CniNetwork): Promise<void> {
  progress("Adding a node without any policy, while Bulrush is down");
  await holdBulrush(cluster);
  const selector = "--selector=k8s-app in (calico-typha,bulrush-manager,bulrush-agent)";
  await cluster.kubectl("delete", "pods", NAMESPACE, selector, "--grace-period=1");
  const node = await join(cluster, network);
  assert.equal(await outcome(cluster), "denied port open, allowed port open");
  assert.ok((await deniedPackets(cluster)) > 0);
  assert.equal(
    await cluster.kubectl("get", "pods", NAMESPACE, selector, "--field-selector=status.phase=Running", "-o=name"),
    "",
  );
  await cluster.kubectl("delete", "pod/newcomer");
  await cluster.removeNode(cluster.node(node));
  await releaseBulrush(cluster);
}

/**
 * Adds a node under a deny policy, and one without any policy while Bulrush is down. Needs Bulrush with default values and
 * no policy. Removes both nodes again; their names are not reused. Replaces Bulrush's pods.
 */
export async function addNodes(cluster: Cluster, network: CniNetwork = "bridge"): Promise<void> {
  cluster.controlPlane.daemon(process.execPath, ["-e", LISTEN]);
  await cluster.controlPlane.shell(COUNT_PACKETS);
  await joinUnderDenyPolicy(cluster, network);
  await waitForRollout(cluster);
  await joinWhileDown(cluster, network);
  await waitForRollout(cluster);
  await cluster.controlPlane.shell("nft delete table inet newcomer");
}
