/** Policies that cut the nodes off: an unconfirmed deny-all, and a rule without a deadline that blocks the API server. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CONTROL_PLANE } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { calico } from "../../harness/resources.ts";
import { bulrushctl, GLOBAL_POLICY } from "./clients.ts";
import type { Outage } from "./outage-prober.ts";

const API_SERVER_PORT = 6443;
const KUBELET_PORT = 10_250;
const TYPHA_PORT = 5473;
/** Long enough for the kubelet to restart an agent. */
const CONFIRM_WITHIN = "25s";

interface Pod {
  readonly spec: { nodeName: string };
  readonly status: { containerStatuses: [{ containerID: string }] };
}

const allDirections = (order: number, action: string): object => ({
  order,
  selector: "all()",
  ingress: [{ action }],
  egress: [{ action }],
});

/** Puts the nodes under policy, with only the API server as a failsafe port. */
async function protectNodes(cluster: Cluster): Promise<void> {
  const apiServer = [{ protocol: "TCP", port: API_SERVER_PORT }];
  const settings = { failsafeInboundHostPorts: [], failsafeOutboundHostPorts: apiServer };
  const allow = [calico("GlobalNetworkPolicy", "allow-all", allDirections(100, "Allow"))];
  const endpoints = cluster.nodes.map(({ name }) => calico("HostEndpoint", name, { node: name, interfaceName: "*" }));
  await cluster.apply(calico("FelixConfiguration", "default", settings));
  for (const items of [allow, endpoints]) {
    await cluster.apply(...items);
    await bulrushctl(cluster, "wait -f -", { apiVersion: "v1", kind: "List", items });
  }
}

/**
 * Applies the deny-all, kills an agent that cannot reconnect, and lets the deadline pass. Returns the longest time from
 * the deadline until a node accepted connections again, in milliseconds.
 */
export async function revertLockout(cluster: Cluster): Promise<number> {
  await protectNodes(cluster);
  const podsOf = async (app: string): Promise<Pod[]> =>
    (await cluster.get<{ items: Pod[] }>("pods", "--namespace=kube-system", `--selector=k8s-app=${app}`)).items;
  const typhaNodes = (await podsOf("calico-typha")).map(({ spec }) => spec.nodeName);
  const agent = must(
    (await podsOf("bulrush-agent")).find(({ spec }) => !typhaNodes.includes(spec.nodeName)),
    "a node without Typha",
  );
  const targets = [
    ...cluster.nodes.map(({ addresses }) => ({ host: addresses[0], port: KUBELET_PORT })),
    ...typhaNodes.map((name) => ({ host: cluster.node(name).addresses[0], port: TYPHA_PORT })),
  ];

  progress(`Applying a global deny-all with --confirm-within ${CONFIRM_WITHIN}`);
  const denyAll = calico("GlobalNetworkPolicy", "deny-all", allDirections(1, "Deny"));
  const { stderr } = await bulrushctl(cluster, `apply -f - --confirm-within ${CONFIRM_WITHIN}`, denyAll);
  const deadlineMs = Date.parse(must(/before (\S+Z)/.exec(stderr)?.[1], `a deadline in: ${stderr}`));
  const probe = (until: "blocked" | "open"): Promise<string> =>
    cluster.controlPlane.run([
      process.execPath,
      join(import.meta.dirname, "outage-prober.ts"),
      until,
      JSON.stringify(targets),
    ]);
  await probe("blocked");
  const container = agent.status.containerStatuses[0].containerID.replace("containerd://", "");
  progress(`Every node and Typha's port are blocked. Killing the agent of ${agent.spec.nodeName}`);
  await cluster
    .node(agent.spec.nodeName)
    .sandbox.shell(`kill -9 "$(cat /run/containerd/*/k8s.io/${container}/init.pid)"`);
  const delays = (JSON.parse(await probe("open")) as Outage[]).map(({ endedAtMs }) => endedAtMs - deadlineMs);
  progress(`Connections succeeded ${delays.join(", ")} ms after the deadline`);
  assert.ok(Math.min(...delays) >= 0, "A node reverted the change before its deadline");

  const isDeleted = async (): Promise<boolean> =>
    (await cluster.kubectl("get", `${GLOBAL_POLICY}/deny-all`, "--ignore-not-found", "--output=name")) === "";
  await waitFor("the manager to delete the expired policy", isDeleted, CLUSTER_WAIT);
  await bulrushctl(cluster, "confirm", undefined, 1);
  await bulrushctl(cluster, "status --wait");
  return Math.max(...delays);
}

/**
 * Denies the nodes' connections to an API server whose port is not a failsafe port, as on a managed cluster, and deletes
 * that policy again. Needs the host endpoints that {@link revertLockout} leaves.
 */
export async function deleteLockout(cluster: Cluster): Promise<void> {
  const connect = `timeout 2 bash -c '</dev/tcp/${CONTROL_PLANE[0]}/${API_SERVER_PORT}' && echo open || echo closed`;
  const expectApiServer = (state: "open" | "closed"): Promise<unknown> => {
    const check = async (): Promise<void> => {
      const states = await Promise.all(cluster.nodes.map(({ sandbox }) => sandbox.shell(connect)));
      assert.deepEqual(new Set(states), new Set([state]));
    };
    return waitFor(`the API server's port to be ${state} on every node`, check, CLUSTER_WAIT);
  };
  const typha = [{ protocol: "TCP", port: TYPHA_PORT }];
  const settings = { failsafeInboundHostPorts: typha, failsafeOutboundHostPorts: typha };
  await cluster.apply(calico("FelixConfiguration", "default", settings));
  await expectApiServer("open");

  progress("Denying the nodes' connections to the API server, without a deadline");
  const egress = [{ action: "Deny", protocol: "TCP", destination: { ports: [API_SERVER_PORT] } }];
  const selector = "!has(projectcalico.org/namespace)";
  await cluster.apply(calico("GlobalNetworkPolicy", "no-api-server", { order: 1, selector, egress }));
  await expectApiServer("closed");
  await cluster.kubectl("delete", `${GLOBAL_POLICY}/no-api-server`);
  await expectApiServer("open");
  await bulrushctl(cluster, "status --wait");
}
