/** Checks that a healthy install is quiet: no warning, no restart, no alert. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { BULRUSH_PODS } from "./install.ts";
import { REPOSITORY } from "../paths.ts";

/** Fails if a current Typha, manager or agent pod has restarted or has logged anything but an info line. */
export async function expectQuietLogs(cluster: Cluster): Promise<void> {
  const lines = (await cluster.kubectl("logs", ...BULRUSH_PODS, "--tail=-1", "--prefix")).split("\n");
  const warnings = lines.filter((line) => !line.includes('"level":"info"'));
  assert(warnings.length === 0, `A healthy install logged:\n${warnings.join("\n")}`);
  const restarts = await cluster.kubectl("get", "pods", ...BULRUSH_PODS, "--output=jsonpath={..restartCount}");
  assert.match(restarts, /^0( 0)*$/, `Bulrush containers restarted: ${restarts}`);
}

/**
 * Asserts that Typha and the manager have no capabilities, and the agent only NET_ADMIN, and DAC_OVERRIDE to
 * install CNI plugins.
 */
export async function expectMinimalCapabilities(cluster: Cluster): Promise<void> {
  // Bit numbers from linux/capability.h.
  const agent = (1 << 12) | (1 << 1);
  const masks = { "deployment/calico-typha": 0, "deployment/bulrush-manager": 0, "daemonset/bulrush-agent": agent };
  for (const [workload, mask] of Object.entries(masks)) {
    const status = await cluster.kubectl("exec", "--namespace=kube-system", workload, "--", "cat", "/proc/1/status");
    for (const set of ["CapEff", "CapBnd"]) assert.match(status, new RegExp(`^${set}:\\s0*${mask.toString(16)}$`, "m"));
  }
}

/** Asserts that the admin API and the sync port accept bulrushctl only with a matching token. */
export async function expectAuthentication(cluster: Cluster): Promise<void> {
  const exec = (workload: string, command: string): Promise<string> =>
    cluster.kubectl("exec", "--namespace=kube-system", workload, "--", "sh", "-c", `${command} 2>&1 || true`);
  assert.match(await exec("deployment/calico-typha", "bulrushctl status --clients"), /felix/);
  assert.match(await exec("deployment/calico-typha", "bulrushctl status --clients --token-file /dev/null"), /HTTP 401/);
  const typha = await cluster.kubectl(
    "get",
    "pods",
    "--namespace=kube-system",
    "--selector=k8s-app=calico-typha",
    "--output=jsonpath={.items[0].status.podIP}",
  );
  const watch = `bulrushctl debug watch --syncer felix --once --addr ${typha}:5473`;
  assert.match(await exec("daemonset/bulrush-agent", watch), /\/bulrush\/v1\/scope/);
  assert.match(await exec("daemonset/bulrush-agent", `${watch} --hostname other --timeout 10`), /hostname must be/);
}

/** Starts Prometheus with the chart's alert rules. It scrapes the current endpoints of the chart's metrics Services. */
export async function startPrometheus(
  cluster: Cluster,
  ruleFile: string = join(REPOSITORY, "deploy/helm/bulrush/files/alerts.yaml"),
): Promise<void> {
  // Debian builds Prometheus without Kubernetes service discovery.
  const jobs = ["calico-typha", "bulrush-manager", "bulrush-agent"].map(async (job) => {
    const { items } = await cluster.get<{
      items: { ports: [{ port: number }]; endpoints: { addresses: [string] }[] }[];
    }>("endpointslices", "--namespace=kube-system", `--selector=kubernetes.io/service-name=${job}-metrics`);
    const targets = items.flatMap(({ ports, endpoints }) =>
      endpoints.map(({ addresses }) => `${addresses[0]}:${ports[0].port}`),
    );
    return { job_name: job, static_configs: [{ targets }] };
  });
  cluster.controlPlane.write("prometheus.yaml", {
    global: { scrape_interval: "2s", evaluation_interval: "2s" },
    rule_files: [ruleFile],
    scrape_configs: await Promise.all(jobs),
  });
  cluster.controlPlane.daemon("prometheus", ["--config.file=prometheus.yaml", "--storage.tsdb.path=prometheus"]);
}

/** Returns one line per series of an instant query. */
export async function queryPrometheus(cluster: Cluster, expression: string): Promise<string[]> {
  const output = await cluster.controlPlane.run(["promtool", "query", "instant", "http://127.0.0.1:9090", expression]);
  return output.split("\n").filter((line) => line !== "");
}

/**
 * Waits for a 20-second window in which every pod was scraped and no alert was pending. Fails if any alert has fired.
 */
export async function expectNoAlerts(cluster: Cluster): Promise<void> {
  progress("Checking Prometheus for alerts");
  const query = (expression: string): Promise<string[]> => queryPrometheus(cluster, expression);
  await waitFor(
    "Prometheus to scrape every pod with no pending alert",
    async () => {
      const selector = "--selector=k8s-app in (calico-typha,bulrush-manager,bulrush-agent)";
      const names = await cluster.kubectl("get", "pods", "--namespace=kube-system", selector, "--output=name");
      const pods = names.split("\n");
      const scraped = await query("min_over_time(up[20s]) == 1 and up offset 20s");
      assert.equal(scraped.length, pods.length, `only these targets are up: ${scraped.join()}`);
      assert.deepEqual(await query("count_over_time(ALERTS[20s])"), []);
    },
    CLUSTER_WAIT,
  );
  assert.deepEqual(await query('count_over_time(ALERTS{alertstate="firing"}[1h])'), []);
}
