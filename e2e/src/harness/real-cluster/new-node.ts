/** The step in which a node joins a cluster that already enforces a policy. */
import assert from "node:assert/strict";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CONTROL_PLANE } from "./addresses.ts";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { addNodes, type Network } from "./install.ts";
import { isolate, pod } from "./workloads.ts";

const PORT = 8090;
const ECHO_SERVER = `net.createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(${PORT})`;
const HOLD = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: "hold-agent" } };
/** Keeps new agent pods from being scheduled, as a slow image pull would keep them from starting. */
const HOLD_AGENT = [
  {
    ...HOLD,
    kind: "ValidatingAdmissionPolicy",
    spec: {
      matchConstraints: {
        resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods/binding"] }],
      },
      validations: [{ expression: "!request.name.startsWith('bulrush-agent-')" }],
    },
  },
  {
    ...HOLD,
    kind: "ValidatingAdmissionPolicyBinding",
    spec: { policyName: "hold-agent", validationActions: ["Deny"] },
  },
];

/**
 * Adds a node beside another CNI plugin. A pod that tolerates the startup taint, and whose egress a policy denies, starts
 * there before the agent, and opens a connection. The agent must end it.
 */
export async function joinUnderDenyPolicy(cluster: Cluster, network: Network): Promise<void> {
  progress("Adding a node whose agent starts late");
  cluster.controlPlane.daemon(process.execPath, ["-e", ECHO_SERVER]);
  await cluster.apply(isolate("early"), ...HOLD_AGENT);
  await addNodes(cluster, network, 1);
  const node = cluster.nodes.at(-1) ?? assert.fail("The cluster has no node");
  const [server] = CONTROL_PLANE;
  const script = `while sleep 0.2; do echo open; done | nc ${server} ${PORT}; echo ended; sleep 1d`;
  const early = pod("early", node.name, { command: ["sh", "-c", script] }) as { spec: object };
  await cluster.apply({ ...early, spec: { ...early.spec, tolerations: [{ key: STARTUP_TAINT, operator: "Exists" }] } });
  const waitForLine = (line: string): Promise<unknown> =>
    waitFor(
      `the connection to be ${line}`,
      async () => (await cluster.kubectl("logs", "--tail=1", "early")) === line,
      CLUSTER_WAIT,
    );
  await waitForLine("open");
  await cluster.kubectl("delete", "validatingadmissionpolicybinding,validatingadmissionpolicy", "hold-agent");
  await waitForLine("ended");
  await cluster.kubectl("delete", "pod/early", "networkpolicy/early");
  const agent = ["--namespace=kube-system", "--selector=k8s-app=bulrush-agent"];
  await waitFor(
    "the agent to log the termination",
    async () => (await cluster.kubectl("logs", ...agent, "--tail=-1")).includes("Terminated connections"),
    CLUSTER_WAIT,
  );
}
