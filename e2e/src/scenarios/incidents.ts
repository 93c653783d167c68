/**
 * Incidents as an operator meets them, with real packets. A policy that denies everything is paused and resumed: for one
 * node, for all, with every Typha down, and across a reboot. A Deployment without probes then rolls out while no agent
 * runs and while every Typha is down. Finally, the API server and every node restart.
 */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { restartApiServer } from "../harness/real-cluster/control-plane.ts";
import { CLUSTER_WAIT } from "../harness/real-cluster/deadline.ts";
import { expectGate } from "../harness/real-cluster/gate.ts";
import { addNodes, installChart, skipWithoutRoot, waitForRollout } from "../harness/real-cluster/install.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { isolate, pod, SERVER_PORT } from "../harness/real-cluster/workloads.ts";
import { bulrushctl } from "./mistakes/clients.ts";
import type { Scenario } from "./scenario.ts";

const NAMESPACE = "--namespace=kube-system";
const SERVER = { command: ["sh", "-c", `echo hello >/tmp/index.html; httpd -f -p ${SERVER_PORT} -h /tmp`] };
const SERVICE_IP = "10.96.0.81";

async function reaches(cluster: Cluster, client: string, address: string): Promise<boolean> {
  const script = `timeout 2 wget -qO- http://${address}:${SERVER_PORT} 2>/dev/null || true`;
  const page = await cluster.kubectl("exec", client, "--", "sh", "-c", script);
  return page.includes("hello");
}

/** Returns the nodes on which the client reaches the server beside it. */
async function openNodes(cluster: Cluster): Promise<string[]> {
  const open: string[] = [];
  for (const { name } of cluster.nodes) {
    const address = await cluster.kubectl("get", "pod", name.replace("node", "server"), "-ojsonpath={.status.podIP}");
    if (await reaches(cluster, name.replace("node", "client"), address)) open.push(name);
  }
  return open;
}

/** Waits until `status` names exactly these nodes as paused, and succeeds only if there are none. */
async function expectStatus(cluster: Cluster, paused: readonly string[]): Promise<void> {
  const check = async (): Promise<void> => {
    const { stdout } = await bulrushctl(cluster, "status -o json", undefined, paused.length > 0 ? 1 : 0);
    const { problems } = JSON.parse(stdout) as { problems: { kind: string; subject: string }[] };
    const named = problems.filter(({ kind }) => kind === "EnforcementPaused").map(({ subject }) => subject);
    assert.deepEqual(named.sort(), paused);
  };
  await waitFor(`status to name ${paused.length} paused nodes`, check, CLUSTER_WAIT);
}

/** The packets are probed at once, because the command reports only what the kernels have done. */
async function expectAfter(cluster: Cluster, command: string, open: readonly string[]): Promise<void> {
  progress(`Running bulrushctl ${command}`);
  await bulrushctl(cluster, command);
  assert.deepEqual(await openNodes(cluster), open, command);
}

/** Runs `action` while the pods of a workload cannot be scheduled, and waits until they are back. */
async function whileDown(cluster: Cluster, workload: string, action: () => Promise<void>): Promise<void> {
  const selector = `--selector=k8s-app=${workload.split("/")[1]}`;
  const select = (nodeSelector: object): Promise<string> =>
    cluster.kubectl(
      "patch",
      NAMESPACE,
      workload,
      "-p",
      JSON.stringify({ spec: { template: { spec: { nodeSelector } } } }),
    );
  progress(`Stopping ${workload}`);
  await select({ down: "true" });
  // A Deployment keeps its old pods until new ones are ready.
  await cluster.kubectl("delete", NAMESPACE, "replicasets", selector);
  const nodes = (): Promise<string> => cluster.kubectl("get", "pods", NAMESPACE, selector, "-ojsonpath={..nodeName}");
  await waitFor("the pods to end", async () => (await nodes()) === "", CLUSTER_WAIT);
  await action();
  await select({ down: null });
  await waitForRollout(cluster);
}

async function pauseAndResume(cluster: Cluster): Promise<void> {
  const all = cluster.nodes.map(({ name }) => name);
  await expectAfter(cluster, "pause node-1", ["node-1"]);
  await expectStatus(cluster, ["node-1"]);
  await expectAfter(cluster, "pause", all);
  await expectStatus(cluster, all);
  const { stderr } = await bulrushctl(cluster, "resume node-2", undefined, 1);
  assert.match(stderr, /node-2 is not resumed/);

  await whileDown(cluster, "deployment/calico-typha", async () => {
    await expectAfter(cluster, "resume", []);
    await expectAfter(cluster, "pause", all);
    progress("Rebooting the paused node-2");
    await cluster.reboot(cluster.node("node-2"));
    const areOpen = async (): Promise<void> => assert.deepEqual(await openNodes(cluster), all);
    await waitFor("the node to stay paused", areOpen, CLUSTER_WAIT);
  });
  await expectStatus(cluster, all);
  await expectAfter(cluster, "resume", []);
  await expectStatus(cluster, []);
}

async function deployWithoutProbes(cluster: Cluster): Promise<void> {
  const { spec } = pod("web", "node-1", SERVER) as { spec: object };
  const labels = { app: "web" };
  const metadata = { name: "web" };
  const template = { metadata: { labels }, spec };
  await cluster.apply(
    { apiVersion: "apps/v1", kind: "Deployment", metadata, spec: { selector: { matchLabels: labels }, template } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { clusterIP: SERVICE_IP, selector: labels, ports: [{ port: SERVER_PORT }] },
    },
  );
  await expectRolledOut(cluster);
}

async function expectRolledOut(cluster: Cluster): Promise<void> {
  await cluster.kubectl("rollout", "status", "deployment/web", "--timeout=3m");
  await waitFor("the Service to answer", () => reaches(cluster, "client-2", SERVICE_IP), CLUSTER_WAIT);
}

async function rollOutWhileDown(cluster: Cluster, workload: string, cause: RegExp): Promise<void> {
  await whileDown(cluster, workload, async () => {
    await cluster.kubectl("rollout", "restart", "deployment/web");
    const events = (): Promise<string> => cluster.kubectl("describe", "pods", "--selector=app=web");
    await waitFor("the new pod's event", async () => assert.match(await events(), cause), CLUSTER_WAIT);
    assert.ok(await reaches(cluster, "client-2", SERVICE_IP), "The Service does not answer");
    await cluster.wait("condition=Ready", "nodes", "--all");
  });
  await expectRolledOut(cluster);
}

async function restartEverything(cluster: Cluster): Promise<void> {
  progress("Restarting the API server and every node");
  await Promise.all([restartApiServer(cluster.controlPlane), ...cluster.nodes.map((node) => cluster.reboot(node))]);
  await cluster.kubectl("rollout", "restart", "deployment/web");
  await expectRolledOut(cluster);
  await expectStatus(cluster, []);
  assert.deepEqual(await openNodes(cluster), []);
}

export const incidents: Scenario = {
  name: "incidents",
  summary: "Enforcement is paused and resumed, and a rollout keeps its Service while the agents or Typha are down",
  outsideLab: true,
  skip: skipWithoutRoot,
  run: ({ network = "ptp" }) =>
    withCluster(async (cluster) => {
      await addNodes(cluster, network, 2);
      await installChart(cluster, network);
      for (const { name } of cluster.nodes)
        await cluster.apply(
          pod(name.replace("node", "server"), name, SERVER),
          pod(name.replace("node", "client"), name),
        );
      await cluster.apply(isolate("server"));
      await cluster.wait("condition=Ready", "pods", "--all");
      await expectGate(cluster, true);
      await expectStatus(cluster, []);
      assert.deepEqual(await openNodes(cluster), []);

      await pauseAndResume(cluster);
      await deployWithoutProbes(cluster);
      await rollOutWhileDown(cluster, "daemonset/bulrush-agent", /bulrush-agent is not running/);
      await rollOutWhileDown(cluster, "deployment/calico-typha", /bulrush-agent cannot learn of it/);
      await restartEverything(cluster);
      return {};
    }),
};
