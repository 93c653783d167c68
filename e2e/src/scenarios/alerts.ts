/** Causes the failures that must page an operator, and checks the chart's alerts in a real Prometheus. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { installCtl } from "../harness/bundle.ts";
import { REPOSITORY } from "../harness/paths.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { queryPrometheus, startPrometheus } from "../harness/real-cluster/health.ts";
import { REGISTRY } from "../harness/real-cluster/images.ts";
import { addNodes, skipWithoutRoot, waitForRollout } from "../harness/real-cluster/install.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { isolate, pod } from "../harness/real-cluster/workloads.ts";
import type { Scenario } from "./scenario.ts";

const CHART = join(REPOSITORY, "deploy/helm/bulrush");
/** The seconds that stand for each minute of an alert's delay. */
const SECONDS_PER_MINUTE = 9;
const WAIT = { timeoutMs: 100_000, intervalMs: 1500 };
const SYSTEM = "--namespace=kube-system";
const AGENTS = "daemonset/bulrush-agent";

async function install(cluster: Cluster): Promise<void> {
  const { controlPlane } = cluster;
  await addNodes(cluster, "ptp", 2);
  controlPlane.write("values.json", {
    image: { repository: REGISTRY },
    monitoring: { enabled: true },
    // With a replica on each node, Prometheus's static targets survive a rollout.
    typha: { replicas: 2, extraEnv: [{ name: "TYPHA_STALEAFTERSECS", value: "30" }] },
  });
  await controlPlane.run(["helm", "install", "bulrush", CHART, SYSTEM, "--values=values.json", "--wait"]);
  await waitForRollout(cluster);
  await cluster.apply(isolate("unused"), pod("web-1", "node-1"), pod("web-2", "node-2"));
  await cluster.wait("condition=Ready", "pods", "--all");
  const rules = readFileSync(join(CHART, "files/alerts.yaml"), "utf8").replaceAll(
    /for: (\d+)m/g,
    (_, minutes: string) => `for: ${Number(minutes) * SECONDS_PER_MINUTE}s`,
  );
  controlPlane.write("alerts.yaml", rules);
  await startPrometheus(cluster, join(controlPlane.directory, "alerts.yaml"));
}

async function expectHealthy(cluster: Cluster): Promise<void> {
  const check = async (): Promise<void> => {
    const replicas = await queryPrometheus(cluster, 'bulrush_typha_agents{state="connected"} == 2');
    assert.equal(replicas.length, 2, `only these replicas see both agents: ${replicas.join()}`);
    assert.deepEqual(await queryPrometheus(cluster, 'ALERTS{severity="critical"}'), []);
  };
  await waitFor("no critical alert to be pending", check, WAIT);
}

/** Waits until a critical alert fires, and `text` matches its summary and description. */
async function expectPage(cluster: Cluster, name: string, text: RegExp): Promise<void> {
  const script = 'fetch("http://127.0.0.1:9090/api/v1/alerts").then((reply) => reply.text()).then(console.log)';
  type Alert = { state: string; labels: Record<string, string>; annotations: Record<string, string> };
  const check = async (): Promise<string> => {
    const output = await cluster.controlPlane.run([process.execPath, "-e", script]);
    const { data } = JSON.parse(output) as { data: { alerts: Alert[] } };
    const lines = data.alerts.map(
      ({ state, labels, annotations }) =>
        `${labels["alertname"]} ${labels["severity"]} ${state}: ${annotations["summary"]} ${annotations["description"]}`,
    );
    const page = lines.find((line) => line.startsWith(`${name} critical firing:`) && text.test(line));
    return page ?? assert.fail(`The alerts are:\n${lines.join("\n")}`);
  };
  progress(await waitFor(`${name} to fire`, check, WAIT));
}

async function rolloutPagesNobody(cluster: Cluster): Promise<void> {
  await expectHealthy(cluster);
  await cluster.kubectl("rollout", "restart", SYSTEM, "deployment/calico-typha", AGENTS);
  await waitForRollout(cluster);
  await expectHealthy(cluster);
  const fired = await queryPrometheus(cluster, 'count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])');
  assert.deepEqual(fired, []);
}

async function nodeWithoutAgent(cluster: Cluster): Promise<void> {
  const onNode = ["--selector=k8s-app=bulrush-agent", "--field-selector=spec.nodeName=node-2"];
  const agent = await cluster.kubectl("get", "pods", SYSTEM, ...onNode, "--output=name");
  await cluster.kubectl("set", "image", SYSTEM, agent, `bulrush-agent=${REGISTRY}/missing:1`);
  try {
    await expectPage(cluster, "AgentMissing", /Node node-2 is running/);
  } finally {
    await cluster.kubectl("delete", SYSTEM, agent);
  }
}

/** An agent without IPv6 support cannot protect a dual-stack pod. */
async function unprotectedPod(cluster: Cluster): Promise<void> {
  await cluster.kubectl("set", "env", SYSTEM, AGENTS, "--containers=bulrush-agent", "FELIX_IPV6SUPPORT=false");
  try {
    await expectPage(cluster, "PodsUnprotected", /default\/web-\d is unprotected/);
  } finally {
    await cluster.kubectl("rollout", "undo", SYSTEM, AGENTS);
  }
}

/** Drops the requests of Typha's user to the API server. The outage lasts for the remaining stages. */
async function typhaWithoutApiServer(cluster: Cluster): Promise<void> {
  const rules = [
    "add table inet lab",
    "add chain inet lab output { type filter hook output priority -300; }",
    "add rule inet lab output meta skuid 10001 tcp dport { 443, 6443 } drop",
  ];
  for (const { sandbox } of cluster.nodes) await sandbox.run(["nft", rules.join("; ")]);
  await expectPage(cluster, "TyphaDatastoreUnreachable", /API server/);
}

async function statusNamesApiServer(cluster: Cluster, executable: string): Promise<void> {
  const command = ["sh", "-c", 'timeout 60 "$0" status 2>&1 | head -n 24', executable];
  const screen = await cluster.controlPlane.run(command);
  progress(screen);
  assert.match(screen, /API server/);
  assert.doesNotMatch(screen, /rbac\.md/);
}

async function noReadyTypha(cluster: Cluster): Promise<void> {
  await expectPage(cluster, "TyphaDown", /No Typha replica is ready/);
  // The replicas still answer scrapes.
  assert.equal((await queryPrometheus(cluster, "bulrush_typha_ready == 0")).length, 2);
}

export const alerts: Scenario = {
  name: "alerts",
  summary: "Prometheus pages for a missing agent, an unprotected pod and a Typha outage, and not for a rollout",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run() {
    const executable = await installCtl();
    const stages = [
      rolloutPagesNobody,
      nodeWithoutAgent,
      unprotectedPod,
      typhaWithoutApiServer,
      statusNamesApiServer,
      noReadyTypha,
    ];
    await withCluster(async (cluster) => {
      await install(cluster);
      const failures: string[] = [];
      for (const stage of stages) {
        progress(stage.name);
        await stage(cluster, executable).catch((error: unknown) => {
          failures.push(`${stage.name}: ${messageOf(error)}`);
          progress(`Failed: ${failures.at(-1)}`);
        });
      }
      assert.ok(failures.length === 0, failures.join("\n\n"));
    });
    return { stages: stages.length };
  },
};
